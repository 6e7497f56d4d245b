package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// haproxyText begins the configuration of HAProxy. Each scenario adds a backend, and so gets its own queue.
const haproxyText = `global
  maxconn 2000
defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  timeout queue %v
frontend all
  bind %s
  monitor-uri /ready
  use_backend %%[path,field(2,/)]
`

// haproxy is one HAProxy, and the server behind it. It serves requests in the order of their arrival.
type haproxy struct {
	address string
	backend *backend
}

// startHAProxy starts HAProxy and its backend.
func startHAProxy(stage *program.Stage, path string, env []string, chosen []scenario) (*haproxy, error) {
	app, err := startBackend(stage.Context)
	if err != nil {
		return nil, err
	}
	h := &haproxy{backend: app}
	if h.address, err = stage.Ports.Free(stage.Context); err != nil {
		return nil, err
	}
	text := fmt.Appendf(nil, haproxyText, maxWait, h.address)
	for i := range chosen {
		text = fmt.Appendf(text, "backend %s\n  server workers %s maxconn %d\n", chosen[i].name, app.address, workers)
	}
	file := filepath.Join(stage.Dir, "haproxy.cfg")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return nil, err
	}
	p, err := stage.Start("haproxy", env, path, "-db", "-f", file)
	if err != nil {
		return nil, err
	}
	return h, stage.Eventually("HAProxy to be ready", func() error { return p.Ready("http://" + h.address + "/ready") })
}

func (h *haproxy) gateOf(s *scenario) gate {
	return proxied{backend: h.backend, address: h.address, scenario: s.name, denial: http.StatusServiceUnavailable}
}
