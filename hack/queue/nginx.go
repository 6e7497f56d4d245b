package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// nginxFile is the shipped configuration, relative to the root of the repository.
const nginxFile = "config/proxies/nginx.conf"

// nginxEdits returns pairs of old and new text for nginxFile: the domain, and the documented changes for waiting.
func nginxEdits(domain string) []string {
	return []string{
		"/v1/auth/shop?", "/v1/auth/" + domain + "?",
		"&hops=1;", fmt.Sprintf("&hops=1&wait=%v;", maxWait),
		"proxy_read_timeout 150ms;", fmt.Sprintf("proxy_read_timeout %v;", maxWait+time.Second),
		"proxy_next_upstream_tries 2;", "proxy_next_upstream_tries 6;",
	}
}

// editNginx returns the text of nginxFile for a site and a domain.
func editNginx(text string, at proxytest.Site, domain string) (string, error) {
	for pair := range slices.Chunk(append(proxytest.PlaceNginx(at), nginxEdits(domain)...), 2) {
		if !strings.Contains(text, pair[0]) {
			return "", fmt.Errorf("%s lacks the text %q: adapt nginxEdits in hack/queue/nginx.go, or proxytest.PlaceNginx", nginxFile, pair[0])
		}
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	return text, nil
}

// startNginx starts an nginx that asks the pool about the requests of a scenario, and a backend behind it.
func startNginx(stage *program.Stage, opts options, pool program.Pool, s *scenario) (gate, error) {
	path, env := findProxy("nginx", opts.nginx, opts.bin)
	if path == "" {
		return nil, errors.New("nginx is missing: install it, run hack/proxies/install.sh nginx on Debian, or select other scenarios with --only")
	}
	app, err := startBackend(stage.Context)
	if err != nil {
		return nil, err
	}
	address, err := stage.Ports.Free(stage.Context)
	if err != nil {
		return nil, err
	}
	at := proxytest.Site{Dir: stage.Dir, V4: address, App: app.address, Enforcers: pool}
	file, err := writeNginx(at, domainOf(s, true))
	if err != nil {
		return nil, err
	}
	args := append(proxytest.NginxCommand(at, file), "-g", "master_process off;") // a worker would outlive its killed master
	p, err := stage.Start("nginx", env, path, args...)
	if err != nil {
		return nil, err
	}
	err = stage.Eventually("nginx to be ready", func() error {
		if err := p.Failed(); err != nil {
			return err
		}
		_, _, err := post(stage.Context, "http://"+address+"/_sluice", "", "") // internal, so nginx answers without using a token
		return err
	})
	return proxied{backend: app, address: address, scenario: s.name, denial: http.StatusTooManyRequests}, err
}

// writeNginx writes the files of nginx, and returns the path of the main one.
func writeNginx(at proxytest.Site, domain string) (string, error) {
	shipped, err := os.ReadFile(nginxFile)
	if err != nil {
		return "", fmt.Errorf("%w: run this command in the root of the repository", err)
	}
	server, err := editNginx(string(shipped), at, domain)
	if err != nil {
		return "", err
	}
	serverFile, mainFile := filepath.Join(at.Dir, "nginx.conf"), filepath.Join(at.Dir, "nginx-main.conf")
	main, err := proxytest.NginxMain(at, serverFile)
	if err != nil {
		return "", err
	}
	return mainFile, errors.Join(os.WriteFile(serverFile, []byte(server), 0o644), os.WriteFile(mainFile, []byte(main), 0o644))
}
