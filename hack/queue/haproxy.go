package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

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
	sent    atomic.Int64
	work    sync.Map // func(), by the path of its request
}

// findHAProxy returns the path of HAProxy and its environment, or "" if there is none.
func findHAProxy(opts options) (path string, env []string) {
	if opts.haproxy != "" {
		return opts.haproxy, nil
	}
	for _, name := range []string{"haproxy", "/usr/sbin/haproxy"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	unpacked := filepath.Join(opts.bin, "proxies/debian/usr") // by hack/proxies/install.sh
	path, _ = exec.LookPath(filepath.Join(unpacked, "sbin/haproxy"))
	libraries, _ := filepath.Glob(filepath.Join(unpacked, "lib/*-linux-gnu"))
	return path, []string{"LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
}

// startHAProxy starts HAProxy, and a server that runs until the process ends.
func startHAProxy(stage *program.Stage, path string, env []string, chosen []scenario) (*haproxy, error) {
	listener, err := new(net.ListenConfig).Listen(stage.Context, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	h := &haproxy{}
	go func() { _ = (&http.Server{Handler: h, ReadHeaderTimeout: time.Minute}).Serve(listener) }()
	if h.address, err = stage.Ports.Free(stage.Context); err != nil {
		return nil, err
	}
	text := fmt.Appendf(nil, haproxyText, maxWait, h.address)
	for i := range chosen {
		text = fmt.Appendf(text, "backend %s\n  server workers %s maxconn %d\n", chosen[i].name, listener.Addr(), workers)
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

// ServeHTTP does the work of a request that HAProxy has admitted.
func (h *haproxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if work, ok := h.work.LoadAndDelete(r.URL.Path); ok {
		work.(func())()
		return
	}
	http.NotFound(w, r)
}

func (h *haproxy) gateOf(s *scenario) gate { return haproxyBackend{h, s.name} }

// haproxyBackend is the gate of one scenario.
type haproxyBackend struct {
	*haproxy
	name string
}

func (b haproxyBackend) pass(ctx context.Context, _ string, _ int, work func()) (bool, error) {
	path := fmt.Sprintf("/%s/%d", b.name, b.sent.Add(1))
	b.work.Store(path, work)
	defer b.work.Delete(path)
	status, body, err := post(ctx, "http://"+b.address+path, "")
	if err == nil && status != http.StatusOK && status != http.StatusServiceUnavailable {
		err = fmt.Errorf("a request got %d: %s", status, body)
	}
	return status == http.StatusOK, err
}
