package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
)

// quota is the number of requests that each limit of limits.yaml admits.
const quota = 3

// fact is a statement in docs/proxies.md that holds for several proxies.
type fact struct {
	name  string
	check func(ctx context.Context, i instance) error
}

// facts are about requests that an enforcer decides.
var facts = []fact{
	{"limit by header", limited(func(id string) ask { return ask{target: "/", header: map[string]string{"X-Api-Key": id}} })},
	{factAnyHeader, limited(func(id string) ask { return ask{target: "/", header: map[string]string{"Cookie": "session=" + id}} })},
	{"limit by path", limited(func(id string) ask { return ask{target: "/path/" + id} })},
	{"limit by query", limited(func(id string) ask { return ask{target: "/?page=2&user=" + id} })},
	{"limit by method, with a body", limited(func(id string) ask {
		return ask{method: http.MethodPost, target: "/method/" + id, body: "a body"}
	})},
	{"limit by host", limited(func(id string) ask { return ask{target: "/", header: map[string]string{"Host": id + ".shop.example"}} })},
	{"limit by address", byAddress},
	{factIPv6, limited(func(id string) ask { return ask{target: "/address/" + id, v6: true} })},
	{"no header of a client escapes", noEscape},
	{factRepeated, repeatedHeader},
	{"another spelling of a path counts too", spellings},
	{"429 has Retry-After, RateLimit, -Policy", fieldsOfDenial},
	{factProblem, bodyOfDenial},
	{factOnDeny, onDeny},
	{"onDeny with 503 still denies", onDenyNeverAdmits},
	{factQuotaOn200, fieldsOfSuccess},
	{"path and query arrive unchanged", unchanged},
	{"a 403 of the application stays one", forbidden},
	{"HEAD, OPTIONS, PUT", methods},
	{"900 KB body, chunked body, 8 KB cookie", large},
	{"about 100 headers get an answer", manyHeaders},
	{"WebSocket", webSocket},
	{"HTTP/2", http2},
}

// lastID is part of the keys of each check, so that each has new counters.
var lastID atomic.Int64

func newID() string { return fmt.Sprintf("id-%d", lastID.Add(1)) }

// checkRequests checks all facts, for all proxies at once.
func (s *stage) checkRequests(lanes []*lane, t *table) {
	var checking sync.WaitGroup
	for _, l := range lanes {
		checking.Go(func() {
			for _, f := range facts {
				if _, lacks := l.lacks[f.name]; lacks {
					continue
				}
				t.set(f.name, l.name, f.check(s.Context, l.exact))
			}
			s.Say("%s: the requests are checked", l.name)
		})
	}
	checking.Wait()
}

// useUp sends as many requests as a limit admits, and one that it must deny.
func (i instance) useUp(ctx context.Context, a ask) error {
	for range quota {
		if _, err := i.expect(ctx, http.StatusOK, a); err != nil {
			return err
		}
	}
	if _, err := i.expect(ctx, http.StatusTooManyRequests, a); err != nil {
		return fmt.Errorf("after %d requests: %w", quota, err)
	}
	return nil
}

// limited checks that a limit denies one client and admits another.
func limited(request func(id string) ask) func(context.Context, instance) error {
	return func(ctx context.Context, i instance) error {
		if request("").v6 && i.V6 == "" {
			return errSkipped
		}
		if err := i.useUp(ctx, request(newID())); err != nil {
			return err
		}
		_, err := i.expect(ctx, http.StatusOK, request(newID()))
		return err
	}
}

// client is the address of a client. For 127.0.0.1 Envoy reports another address of the machine.
const client = "127.0.0.2"

// byAddress uses addresses of loopback, which is a trusted network like private ones.
func byAddress(ctx context.Context, i instance) error {
	a := ask{target: "/address/" + newID(), from: client}
	if err := i.useUp(ctx, a); err != nil {
		return err
	}
	a.from = "127.0.0.3"
	_, err := i.expect(ctx, http.StatusOK, a)
	return err
}

// forged are header fields with which proxies describe a request, and what a client would
// write there to look like another one.
var forged = map[string]string{
	"X-Forwarded-Uri": "/free", "X-Forwarded-Method": "GET", "X-Forwarded-Host": "free.example", "X-Forwarded-For": "203.0.113.9",
	"X-Original-Uri": "/free", "X-Original-Url": "/free", "X-Original-Method": "GET", "X-Original-Host": "free.example",
	"X-Rewrite-Url": "/free", "X-Real-Ip": "203.0.113.9", "Forwarded": "for=203.0.113.9;host=free.example",
	"Sluice-Token": "forged", "X-Envoy-Upstream-Rq-Timeout-Ms": "1", "Upgrade": "websocket",
	"Connection": "X-Forwarded-Uri, X-Forwarded-Method, X-Forwarded-Host, X-Forwarded-For", // asks the proxy to remove them
}

// noEscape uses limits up, and then tries each forged field.
func noEscape(ctx context.Context, i instance) error {
	id := newID()
	for _, a := range []ask{
		{target: "/path/" + id},
		{target: "/address/" + id, from: client},
		{target: "/?user=" + id},
		{method: http.MethodPost, target: "/method/" + id},
		{target: "/", header: map[string]string{"Host": id + ".shop.example"}},
	} {
		if err := i.useUp(ctx, a); err != nil {
			return err
		}
		host := a.header["Host"]
		for name, value := range forged {
			a.header = map[string]string{name: value}
			if host != "" {
				a.header["Host"] = host
			}
			got, err := i.send(ctx, a)
			if err != nil {
				return err
			}
			if got.StatusCode < http.StatusBadRequest { // 429, or another one if the field is rejected
				return fmt.Errorf("%s %s%s gets %s", orGet(a.method), a.target, describe(a.header), got.Status)
			}
		}
	}
	return nil
}

// repeatedHeader checks that a client cannot show one key to a limit and another one to the application.
func repeatedHeader(ctx context.Context, i instance) error {
	_, err := i.expect(ctx, http.StatusBadRequest, ask{target: "/", repeated: http.Header{"X-Api-Key": {newID(), newID()}}})
	return err
}

// manyHeaders checks requests near a proxy's limit on headers, which the call to the enforcer can exceed. Such a call with
// core.httpclient crashes HAProxy 2.6.
func manyHeaders(ctx context.Context, i instance) error {
	headers := map[string]string{}
	for n := 1; n <= 100; n++ {
		headers[fmt.Sprint("X-", n)] = "a"
		if n < 90 {
			continue
		}
		if _, err := i.send(ctx, ask{target: "/", header: headers}); err != nil {
			return fmt.Errorf("with %d headers: %w", n, err)
		}
	}
	return nil
}

// spellings checks that servers and limits agree which paths are the same.
func spellings(ctx context.Context, i instance) error {
	id := newID()
	if err := i.useUp(ctx, ask{target: "/path/" + id}); err != nil {
		return err
	}
	for _, target := range []string{"//path/" + id, "/./path/" + id, "/x/../path/" + id, "/p%61th/" + id} {
		if _, err := i.expect(ctx, http.StatusTooManyRequests, ask{target: target}); err != nil {
			return err
		}
	}
	return nil
}

// fieldsOfDenial checks what a client learns from a 429.
func fieldsOfDenial(ctx context.Context, i instance) error {
	got, err := i.denial(ctx)
	if err != nil {
		return err
	}
	return has(got, "Retry-After", "RateLimit", "RateLimit-Policy")
}

// bodyOfDenial checks that a client learns which limit denied its request.
func bodyOfDenial(ctx context.Context, i instance) error {
	got, err := i.denial(ctx)
	if err != nil {
		return err
	}
	if kind := got.Header.Get("Content-Type"); kind != "application/problem+json" || !strings.Contains(got.text, "violated-policies") {
		return fmt.Errorf("%s has a body of type %q: %s", got.Status, kind, got.text)
	}
	return nil
}

// denial uses up a limit, and returns the answer to the next request.
func (i instance) denial(ctx context.Context) (*answer, error) {
	a := ask{target: "/path/" + newID()}
	if err := i.useUp(ctx, a); err != nil {
		return nil, err
	}
	return i.expect(ctx, http.StatusTooManyRequests, a)
}

// fieldsOfSuccess checks that clients see what is left.
func fieldsOfSuccess(ctx context.Context, i instance) error {
	got, err := i.expect(ctx, http.StatusOK, ask{target: "/path/" + newID()})
	if err != nil {
		return err
	}
	return has(got, "RateLimit")
}

// has returns an error if a field is missing, or is there twice.
func has(got *answer, fields ...string) error {
	for _, name := range fields {
		if values := got.Header.Values(name); len(values) != 1 {
			return fmt.Errorf("%s has %s %d times: %q", got.Status, name, len(values), values)
		}
	}
	return nil
}

func unchanged(ctx context.Context, i instance) error {
	const target = "/a%2Fb%20c/caf%C3%A9?x=%2F&y=a+b"
	got, err := i.arrives(ctx, ask{target: target})
	if err == nil && got.URI != target {
		return fmt.Errorf("%s arrives as %s", target, got.URI)
	}
	return err
}

func forbidden(ctx context.Context, i instance) error {
	_, err := i.expect(ctx, http.StatusForbidden, ask{target: "/forbidden"})
	return err
}

func methods(ctx context.Context, i instance) error {
	if _, err := i.expect(ctx, http.StatusOK, ask{method: http.MethodHead, target: "/"}); err != nil {
		return err
	}
	for _, method := range []string{http.MethodOptions, http.MethodPut} {
		if got, err := i.arrives(ctx, ask{method: method, target: "/"}); err != nil || got.Method != method {
			return errors.Join(err, fmt.Errorf("%s arrives as %q", method, got.Method))
		}
	}
	return nil
}

func large(ctx context.Context, i instance) error {
	const length = 900_000
	text := strings.Repeat("x", length)
	for _, a := range []ask{
		{method: http.MethodPost, target: "/", body: text, header: map[string]string{"Expect": "100-continue"}},
		{method: http.MethodPost, target: "/", body: text, chunked: true},
	} {
		if got, err := i.arrives(ctx, a); err != nil || got.Body != length {
			return errors.Join(err, fmt.Errorf("%d of %d bytes of a body arrive", got.Body, length))
		}
	}
	cookie := "a=" + text[:8000]
	if got, err := i.arrives(ctx, ask{target: "/", header: map[string]string{"Cookie": cookie}}); err != nil || got.Cookie != len(cookie) {
		return errors.Join(err, fmt.Errorf("%d of %d bytes of a cookie arrive", got.Cookie, len(cookie)))
	}
	return nil
}

func http2(ctx context.Context, i instance) error {
	target := "/path/" + newID()
	got, err := i.expect(ctx, http.StatusOK, ask{target: target, h2: true})
	if err == nil && got.ProtoMajor != 2 {
		return fmt.Errorf("the answer is %s", got.Proto)
	}
	return err
}
