package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// backend is the server behind a proxy. It does the work of the requests that the proxy admits.
type backend struct {
	address string
	sent    atomic.Int64
	work    sync.Map // func(), by the path of its request
}

// startBackend starts a server that runs until the process ends.
func startBackend(ctx context.Context) (*backend, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &backend{address: listener.Addr().String()}
	go func() { _ = (&http.Server{Handler: b, ReadHeaderTimeout: time.Minute}).Serve(listener) }()
	return b, nil
}

// ServeHTTP does the work of a request.
func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if work, ok := b.work.LoadAndDelete(r.URL.Path); ok {
		work.(func())()
		return
	}
	http.NotFound(w, r)
}

// proxied is a gate that sends each request through a proxy to a backend. Its path begins with the scenario.
type proxied struct {
	backend  *backend
	address  string // of the proxy
	scenario string
	denial   int // the status with which the proxy denies a request
}

func (p proxied) pass(ctx context.Context, client string, _ int, work func()) (bool, error) {
	path := fmt.Sprintf("/%s/%d", p.scenario, p.backend.sent.Add(1))
	p.backend.work.Store(path, work)
	defer p.backend.work.Delete(path)
	status, body, err := post(ctx, "http://"+p.address+path, client, "")
	if err == nil && status != http.StatusOK && status != p.denial {
		err = fmt.Errorf("a request got %d: %s", status, body)
	}
	return status == http.StatusOK, err
}

// findProxy returns the path of a proxy and its environment, or "" if it is not installed. A given path is not checked.
func findProxy(name, given, bin string) (path string, env []string) {
	if given != "" {
		return given, nil
	}
	for _, name := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	unpacked := filepath.Join(bin, "proxies/debian/usr") // by hack/proxies/install.sh
	path, _ = exec.LookPath(filepath.Join(unpacked, "sbin", name))
	libraries, _ := filepath.Glob(filepath.Join(unpacked, "lib/*-linux-gnu"))
	return path, []string{"LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
}
