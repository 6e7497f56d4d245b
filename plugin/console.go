package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Console serves the console of a pool on this machine, until it is stopped. A browser cannot send
// the token that a protected pool needs.
type Console struct {
	Port int // on 127.0.0.1; 0 selects a free one
}

func (c Console) run(ctx context.Context, o *Options) error {
	where, err := o.connect()
	if err != nil {
		return err
	}
	relay := &consoleRelay{pools: where}
	first, err := relay.get(ctx, "/v1/figures") // a missing permission belongs in the terminal
	if err != nil {
		return err
	}
	_ = first.Body.Close()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port)))
	if err != nil {
		return fmt.Errorf("--port %d: %w", c.Port, err)
	}
	mux := http.NewServeMux()
	for _, host := range []string{"127.0.0.1", "localhost"} { // a web page could point its own name at this port
		for _, path := range []string{"/{$}", "/console/{file}", "/v1/figures"} {
			mux.Handle("GET "+host+path, relay)
		}
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	fmt.Fprintf(o.Out, "Open http://%s in a browser. Ctrl-C stops the console.\n", listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// consoleRelay passes the requests of a browser to an enforcer.
type consoleRelay struct {
	pools pools

	mu      sync.Mutex
	current *enforcer // the last one that answered; rates need two questions to the same enforcer
}

// get asks the current enforcer. If that fails, it looks up the enforcers again.
func (c *consoleRelay) get(ctx context.Context, path string) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		if resp, err := c.current.send(ctx, http.MethodGet, path, nil); err == nil {
			return resp, nil
		}
	}
	enforcers, err := c.pools.pool(ctx, false)
	for _, e := range enforcers {
		var resp *http.Response
		if resp, err = e.send(ctx, http.MethodGet, path, nil); err == nil {
			c.current = &e
			return resp, nil
		}
		err = fmt.Errorf("enforcer %s: %w", e.name, err)
	}
	return nil, err
}

// ServeHTTP implements http.Handler.
func (c *consoleRelay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.ContainsAny(r.PathValue("file"), `/\%`) { // an escaped slash could leave the console's folder
		http.NotFound(w, r)
		return
	}
	resp, err := c.get(r.Context(), r.URL.EscapedPath())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer resp.Body.Close()
	for _, name := range []string{"Content-Type", "Content-Security-Policy", "X-Content-Type-Options", "Referrer-Policy", "Cache-Control"} {
		w.Header()[name] = resp.Header[name]
	}
	_, _ = io.Copy(w, io.LimitReader(resp.Body, maxAnswer)) // the page asks again
}
