package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/test/frontends"
)

const (
	modelPath   = "/model/v1/chat/completions"
	streamsPath = "/streams/v1/chat/completions"
)

func newHookClient() *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: transport, Timeout: 5 * time.Minute}
}

// user returns the headers of a new client, with more names and values.
func user(more ...string) http.Header {
	h := http.Header{"X-User": {newID()}}
	return with(h, more...)
}

// with returns a copy of headers, with more names and values.
func with(h http.Header, more ...string) http.Header {
	h = h.Clone()
	for i := 0; i < len(more); i += 2 {
		h.Set(more[i], more[i+1])
	}
	return h
}

// reply is a response whose first line has arrived.
type reply struct {
	status int
	header http.Header
	rest   *bufio.Reader
	io.Closer
}

// open sends a request that asks a model for a stream, whatever the path is.
func (g *gateway) open(address, path string, header http.Header) (*reply, error) {
	body := `{"model":"small","stream":true,"messages":[{"role":"user","content":"Hi"}]}`
	req, err := http.NewRequestWithContext(g.Context, http.MethodPost, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = with(header, "Content-Type", "application/json")
	resp, err := g.client.Do(req) //nolint:bodyclose // the caller closes the reply
	if err != nil {
		return nil, err
	}
	r := &reply{resp.StatusCode, resp.Header, bufio.NewReader(resp.Body), resp.Body}
	if _, err := r.rest.ReadString('\n'); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// finish reads the rest of the body.
func (r *reply) finish() (rest string, err error) {
	text, err := io.ReadAll(r.rest)
	return string(text), errors.Join(err, r.Close())
}

// expect sends one request after the other, and compares their statuses.
func (g *gateway) expect(path string, header http.Header, statuses ...int) error {
	for i, want := range statuses {
		r, err := g.open(g.exact, path, header)
		if err != nil {
			return err
		}
		if _, err := r.finish(); err != nil || r.status != want {
			return errors.Join(err, fmt.Errorf("request %d for %s gets %d with RateLimit %s, want %v", i+1, path, r.status, r.header.Get("Ratelimit"), statuses))
		}
	}
	return nil
}

func (g *gateway) checkUser() error {
	ann, bob := user("Authorization", tokenOf(newID())), user("Authorization", tokenOf(newID()))
	forged := with(ann, "Authorization", ann.Get("Authorization")+"A")
	return errors.Join(
		g.expect("/cart/checkout", user(), 401, 401, 401, 401),
		g.expect("/cart/checkout", forged, 401, 401, 401, 401),
		g.expect("/cart/checkout", with(ann, blockedHeader, "yes"), 403, 403, 403, 403),
		g.expect("/cart/checkout", ann, 200, 200, 200, 429),
		g.expect("/cart/checkout", bob, 200),
		g.expect("/cart/items", ann, 200, 200, 200, 200), // another rule of the route
		g.expect("/nowhere", ann, 404),
		g.expect("/cart/checkout", user(), 401),
	)
}

func (g *gateway) checkLogins() error {
	ann := user()
	return errors.Join(
		g.expect("/login/right", ann, 200, 200, 200, 200, 200),
		g.expect("/login/wrong", ann, 401, 401, 429),
		g.expect("/login/right", ann, 429),
	)
}

// checkOutage checks responses that Envoy writes itself.
func (g *gateway) checkOutage() error { return g.expect("/down", user(), 503, 503, 503, 503) }

func (g *gateway) checkTokens() error {
	ann := user("Accept-Encoding", "gzip, br")
	r, err := g.open(g.exact, modelPath, ann)
	if err != nil {
		return err
	}
	if rest, err := r.finish(); err != nil || r.status != http.StatusOK || !strings.HasSuffix(rest, lastEvent) || r.header.Get("Ratelimit") == "" {
		return errors.Join(err, fmt.Errorf("a stream has the status %d, the headers %v and the end %q", r.status, r.header, rest))
	}
	return g.expect(modelPath, ann, 200, 200, 429)
}

// checkAbort leaves each stream before its usage, until the budget is used up.
func (g *gateway) checkAbort() error {
	const budget = 100 // each abort costs at least one token
	ann := user(holdHeader, "never")
	for range budget + 1 {
		var r *reply
		err := g.Eventually("the last request to return its reservation", func() (err error) {
			if r, err = g.open(g.exact, modelPath, ann); err == nil && r.header.Get("Retry-After") == "1" {
				return errors.Join(errors.New("the budget is reserved"), r.Close())
			}
			return err
		})
		if err != nil {
			return err
		}
		if err := r.Close(); err != nil || r.status == http.StatusTooManyRequests {
			return errors.Join(err, g.expect(modelPath, with(ann, holdHeader, ""), 429))
		}
	}
	return fmt.Errorf("%d aborted streams did not use up %d tokens", budget+1, budget)
}

func (g *gateway) checkSlot() error {
	ann := user()
	r, err := g.open(g.exact, "/export", with(ann, holdHeader, "export"))
	if err != nil {
		return err
	}
	err = g.expect("/export", ann, 429, 429, 429)
	close(g.app.event("export"))
	_, unfinished := r.finish()
	return errors.Join(err, unfinished, g.Eventually("the slot to return", func() error { return g.expect("/export", ann, 200) }))
}

func (g *gateway) checkTrailers() error {
	ann := user()
	call := frontends.CallUnary(g.exact)
	for i, step := range []struct {
		method string
		want   int
	}{{"Fail", 400}, {"Fail", 400}, {"Fail", 400}, {"Fail", 400}, {"Succeed", 200}, {"Succeed", 200}, {"Succeed", 429}} {
		if got, err := call(g.Context, callsPrefix+step.method, ann); err != nil || got != step.want {
			return errors.Join(err, fmt.Errorf("call %d gets %d, want %d", i+1, got, step.want))
		}
	}
	return nil
}

func (g *gateway) checkTable() error {
	f := &frontends.Frontend{Application: g.app.table, Address: g.exact, Call: frontends.CallHTTP(g.exact), CallGRPC: frontends.CallUnary(g.exact)}
	var errs []error
	for behaviour, err := range f.Check(g.Context, frontends.ExtProc) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", behaviour, err))
		}
	}
	return errors.Join(errs...)
}

func (g *gateway) checkQuotaHeaders() error {
	for address, want := range map[string]bool{g.admit: false, g.deny: true} {
		r, err := g.open(address, "/cart/checkout", user("Authorization", tokenOf(newID())))
		if err != nil {
			return err
		}
		if _, err := r.finish(); err != nil || r.status != http.StatusOK || (r.header.Get("Ratelimit") != "") != want {
			return errors.Join(err, fmt.Errorf("with quotaHeaders %t, the status is %d and the headers are %v", want, r.status, r.header))
		}
	}
	return nil
}
