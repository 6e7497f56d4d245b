package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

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
	c := proxyconfig.Config{Site: proxyconfig.Site{Listen: at.V4, App: at.App}, Limits: proxyconfig.Limits{Domain: domain, Wait: maxWait}}
	for _, e := range at.Enforcers {
		c.Enforcers = append(c.Enforcers, e.HTTP)
	}
	server, err := proxyconfig.Nginx.Write("nginx.conf", c)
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
