// Package apiserver reports whether an enforcer can watch the API server. Without a watch the
// enforcer gets no changes of policies and peers, and client-go only tries again.
package apiserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"github.com/sluice-dev/sluice/internal/process/kubeclient"
)

// Connection observes the calls of a client to the API server. It logs one warning when the
// client loses a watch, and one line when all watches work again. Make one with New.
type Connection struct {
	log *slog.Logger

	mu       sync.Mutex
	watching bool              // a watch has begun
	problems map[string]string // why a watch cannot begin, by its path
}

// New returns a Connection without calls.
func New(log *slog.Logger) *Connection {
	return &Connection{log: log, problems: map[string]string{}}
}

// Problem returns why the client cannot watch the API server, or "" if it can.
func (c *Connection) Problem() string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.watching && len(c.problems) == 0 {
		return "it has not answered yet"
	}
	return strings.Join(slices.Compact(slices.Sorted(maps.Values(c.problems))), "; ")
}

// Wrap returns a transport that also reports each call to c. Use it as rest.Config.WrapTransport.
func (c *Connection) Wrap(next http.RoundTripper) http.RoundTripper { return observed{next, c} }

type observed struct {
	next       http.RoundTripper
	connection *Connection
}

// RoundTrip implements http.RoundTripper.
func (o observed) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := o.next.RoundTrip(r)
	switch {
	case errors.Is(r.Context().Err(), context.Canceled): // the enforcer stops
	case err != nil:
		o.connection.failed(r.URL.Path, err.Error())
	case resp.StatusCode == http.StatusGone || resp.StatusCode == http.StatusUnprocessableEntity:
		// client-go tries again at once, with other parameters.
	case resp.StatusCode >= http.StatusBadRequest:
		o.connection.failed(r.URL.Path, message(resp))
	case r.URL.Query().Get("watch") != "": // a list alone brings no changes
		o.connection.began(r.URL.Path)
	}
	return resp, err
}

// message returns the error in an answer. The answer can still be read afterwards.
func message(resp *http.Response) string {
	const enough = 64 << 10
	text, _ := io.ReadAll(io.LimitReader(resp.Body, enough)) // the caller gets the error too
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(text), resp.Body), resp.Body}
	object, _, err := kubeclient.Codecs().UniversalDeserializer().Decode(text, nil, nil)
	if status, ok := object.(*metav1.Status); ok && err == nil && status.Message != "" {
		return status.Message
	}
	return resp.Status
}

func (c *Connection) failed(path, reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.problems) == 0 {
		c.log.Warn("cannot watch the API server, so changes of policies and peers wait; trying again", "reason", reason)
	}
	c.problems[path] = reason
}

func (c *Connection) began(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watching = true
	if _, failed := c.problems[path]; !failed {
		return
	}
	delete(c.problems, path)
	if len(c.problems) == 0 {
		c.log.Info("watching the API server again")
	}
}

// Quiet returns a context in which client-go logs at level debug. It would repeat an error at
// each attempt.
func Quiet(ctx context.Context, log *slog.Logger) context.Context {
	return klog.NewContext(ctx, logr.FromSlogHandler(debug{log.Handler()}))
}

// debug is a slog.Handler that lowers the level of all messages to debug.
type debug struct{ slog.Handler }

func (d debug) Enabled(ctx context.Context, _ slog.Level) bool {
	return d.Handler.Enabled(ctx, slog.LevelDebug)
}

func (d debug) Handle(ctx context.Context, r slog.Record) error {
	if !d.Enabled(ctx, r.Level) { // logr does not ask before an error
		return nil
	}
	r.Level = slog.LevelDebug
	return d.Handler.Handle(ctx, r)
}

func (d debug) WithAttrs(attrs []slog.Attr) slog.Handler { return debug{d.Handler.WithAttrs(attrs)} }
func (d debug) WithGroup(name string) slog.Handler       { return debug{d.Handler.WithGroup(name)} }
