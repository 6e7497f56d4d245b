package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// These paths are relative to the root of the repository.
const (
	recipeFile = "config/cookbook/workers.yaml"
	guideFile  = "docs/abandoned.md"
	python     = "bin/packages/venv/bin/python"
)

// sites starts a server and proxies for each scenario. They share one pool, in which each scenario has its own domain.
type sites struct {
	stage        *program.Stage
	envoy, nginx string
	pool         program.Pool
	gunicorns    []*program.Program
}

func (s *sites) startAll() (all []*run, err error) {
	if err := s.startPool(); err != nil {
		return nil, err
	}
	for i := range scenarios {
		r, err := s.start(&scenarios[i])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", scenarios[i].name, err)
		}
		all = append(all, r)
	}
	return all, nil
}

// stopServers ends the workers of gunicorn, which would outlive a killed master.
func (s *sites) stopServers() { program.Stop(s.gunicorns...) }

func (s *sites) startPool() (err error) {
	folder := filepath.Join(s.stage.Dir, "policies")
	for _, c := range scenarios {
		edits := []string{": workers\n", ": " + c.name + "\n"}
		if c.withoutField {
			edits = append(edits, ", keepAbandoned: 30s", "")
		}
		if err := copyFile(recipeFile, filepath.Join(folder, c.name+".yaml"), edits...); err != nil {
			return err
		}
	}
	s.pool, err = s.stage.StartPool(program.PoolOptions{Size: 3, Binary: "bin/enforcer", Flags: []string{"--policies", folder}})
	return err
}

// start starts the programs of a scenario, each in front of the last one.
func (s *sites) start(c *scenario) (*run, error) {
	s.stage.Say("starting %s", c.name)
	at := proxytest.Site{Dir: filepath.Join(s.stage.Dir, c.name), Enforcers: s.pool}
	r := &run{scenario: c, ledger: filepath.Join(at.Dir, "ledger")}
	layers := []func(*run, proxytest.Site) error{s.startServer}
	if c.setup != holdInside {
		layers = append(layers, s.startEnvoy)
	}
	if c.setup == nginxFirst {
		layers = append(layers, s.startNginx)
	}
	for _, start := range layers {
		address, err := s.stage.Ports.Free(s.stage.Context)
		if err != nil {
			return nil, err
		}
		at.App = r.address
		at.V4 = address
		r.address = address
		if err := start(r, at); err != nil {
			return nil, err
		}
	}
	return r, s.stage.Eventually("an answer", func() error { return r.send(s.stage.Context, "job", "probe", 0, modestTimeout) })
}

func (s *sites) startServer(r *run, at proxytest.Site) error {
	guide, err := os.ReadFile(guideFile)
	if err != nil {
		return err
	}
	_, example, _ := strings.Cut(string(guide), "```python\n")
	example, _, _ = strings.Cut(example, "```")
	if err := writeFile(filepath.Join(at.Dir, "guide.py"), strings.ReplaceAll(example, `"workers"`, `"`+r.name+`"`)); err != nil {
		return err
	}
	url := ""
	if r.setup == holdInside {
		url = "http://" + s.pool[0].HTTP
	}
	env := []string{
		"HOME=" + at.Dir, "LEDGER=" + r.ledger, "SLUICE_URL=" + url,
		"PYTHONPATH=hack/queue/servers:packages/python/src:" + at.Dir, "PYTHONPYCACHEPREFIX=bin/packages/cache",
	}
	if !r.gunicorn {
		host, port, _ := net.SplitHostPort(at.V4) // uvicorn rejects a wrong one
		_, err := s.stage.Start(r.name, env, python, "-m", "uvicorn", "--host", host, "--port", port, "--no-access-log", "--factory", "application:asgi")
		return err
	}
	p, err := s.stage.Start(r.name, env, python, "-m", "gunicorn", "--bind", at.V4, "--workers", fmt.Sprint(capacity), "--preload", "--graceful-timeout", "0", "application:wsgi")
	if err == nil {
		s.gunicorns = append(s.gunicorns, p)
	}
	return err
}

func (s *sites) startEnvoy(r *run, at proxytest.Site) error {
	file := filepath.Join(at.Dir, "envoy.yaml")
	if err := writeEnvoy(r, at, file); err != nil {
		return err
	}
	env := []string{"ENVOY_DYNAMIC_MODULES_SEARCH_PATH=bin/module/" + runtime.GOARCH}
	_, err := s.stage.Start(r.name+"-envoy", env, s.envoy, proxytest.EnvoyCommand(at, file)...)
	return err
}

func writeEnvoy(r *run, at proxytest.Site, file string) error {
	if r.setup == module {
		edits := []string{"domain: shop", "domain: " + r.name, "onFailure: Admit", "onFailure: Deny"} // so that an answer means that it is ready
		return copyFile("config/proxies/envoy-module.yaml", file, append(edits, proxytest.PlaceEnvoy(at)...)...)
	}
	c := proxyconfig.Config{
		Site:   proxyconfig.Site{Listen: at.V4, App: at.App},
		Limits: proxyconfig.Limits{Domain: r.name, Wait: 3 * time.Second, LongRequests: r.flood != beyondEnvoy},
	}
	for _, e := range at.Enforcers {
		c.Enforcers = append(c.Enforcers, e.RLS)
	}
	if r.setup == nginxFirst {
		c.Balancer = []string{"127.0.0.1"}
	}
	text, err := proxyconfig.Envoy.Write("envoy-ext-proc.yaml", c)
	return errors.Join(err, writeFile(file, text))
}

func (s *sites) startNginx(r *run, at proxytest.Site) error {
	serverFile, mainFile := filepath.Join(at.Dir, "server.conf"), filepath.Join(at.Dir, "nginx.conf")
	if err := copyFile("config/proxies/nginx-before-envoy.conf", serverFile, append(proxytest.PlaceNginx(at), "envoy:80", at.App)...); err != nil {
		return err
	}
	main, err := proxytest.NginxMain(at, serverFile)
	if err := errors.Join(err, writeFile(mainFile, main)); err != nil {
		return err
	}
	args := append(proxytest.NginxCommand(at, mainFile), "-g", "master_process off;") // a worker would outlive its killed master
	_, err = s.stage.Start(r.name+"-nginx", at.Environment(s.nginx), s.nginx, args...)
	return err
}

// copyFile copies a shipped file. Edits has pairs of old and new text.
func copyFile(from, to string, edits ...string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return writeFile(to, strings.NewReplacer(edits...).Replace(string(text)))
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
