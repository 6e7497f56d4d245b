package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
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
	if _, err := relay.get(ctx, "/v1/figures", ""); err != nil { // a missing permission belongs in the terminal
		return err
	}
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

// consolePatience is how long the relay waits for its enforcer before it turns to another one. The page waits 5 s.
const consolePatience = 3 * time.Second

// consoleRelay passes the requests of a browser to an enforcer.
type consoleRelay struct {
	pools pools

	mu      sync.Mutex
	current *enforcer // the last one that answered; rates need two questions to the same enforcer
}

// consoleFile is an enforcer's answer.
type consoleFile struct {
	header http.Header
	body   []byte
}

// get asks the current enforcer. If that fails, it looks up the enforcers again. The text of a search is percent-encoded.
func (c *consoleRelay) get(ctx context.Context, path, search string) (*consoleFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	failed := ""
	if c.current != nil {
		patient, cancel := context.WithTimeout(ctx, consolePatience)
		defer cancel()
		file, err := c.current.getConsoleFile(patient, path, search)
		if code, _ := rejected(err); err == nil || ctx.Err() != nil || code == http.StatusBadRequest {
			return file, err
		}
		failed = c.current.name
		ctx = context.WithoutCancel(ctx) // the page may give up meanwhile, and its next request must find the new enforcer
	}
	enforcers, err := c.pools.pool(ctx, false)
	last := slices.IndexFunc(enforcers, func(e enforcer) bool { return e.name == failed })
	for _, e := range slices.Concat(enforcers[last+1:], enforcers[:last+1]) {
		var file *consoleFile
		if file, err = e.getConsoleFile(ctx, path, search); err == nil {
			c.current = &e
			return file, nil
		}
		err = fmt.Errorf("enforcer %s: %w", e.name, err)
	}
	return nil, err
}

func (e enforcer) getConsoleFile(ctx context.Context, path, search string) (*consoleFile, error) {
	e.search = search
	resp, err := e.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, incomplete(err)
	}
	return &consoleFile{resp.Header, body}, nil
}

// ServeHTTP implements http.Handler.
func (c *consoleRelay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.ContainsAny(r.PathValue("file"), `/\%`) { // an escaped slash could leave the console's folder
		http.NotFound(w, r)
		return
	}
	file, err := c.get(r.Context(), r.URL.EscapedPath(), r.Header.Get(inspect.SearchHeader))
	if err != nil {
		jsonhttp.Problem(w, http.StatusBadGateway, err.Error())
		return
	}
	for _, name := range []string{"Content-Type", "Content-Security-Policy", "X-Content-Type-Options", "Referrer-Policy", "Cache-Control"} {
		w.Header()[name] = file.header[name]
	}
	_, _ = w.Write(file.body) // the page asks again
}
