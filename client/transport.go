package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
)

// Transport returns an http.RoundTripper that repeats requests. Use it as http.Client.Transport. A
// nil base means http.DefaultTransport.
//
// A request that the service denies was not processed, so it may be repeated. A denial has the status
// 429, or 403 with a time to wait. Other errors are repeated only for the methods GET, HEAD, OPTIONS,
// TRACE, PUT and DELETE, and for requests with an Idempotency-Key. The headers Stripe-Should-Retry and
// X-Should-Retry override these rules. A request with a body needs GetBody, which http.NewRequest sets
// for the usual types.
func (r *Retrier) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &transport{r, base}
}

type transport struct {
	retrier *Retrier
	base    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	var resp *http.Response
	sent := false
	last, err := t.retrier.do(req.Context(), func() *attempt {
		next := req
		if sent && req.Body != nil && req.Body != http.NoBody {
			body, err := req.GetBody()
			if err != nil {
				resp = nil // it is discarded
				return &attempt{err: err, discard: func() {}}
			}
			next = req.Clone(req.Context())
			next.Body = body
		}
		sent = true
		var a *attempt
		resp, a = send(t.base, next) //nolint:bodyclose // the caller or discard closes it
		return a
	})
	if !sent && req.Body != nil {
		_ = req.Body.Close() // a RoundTripper must
	}
	if err != nil {
		return nil, err
	}
	return resp, last.err
}

// send makes one attempt.
func send(base http.RoundTripper, req *http.Request) (*http.Response, *attempt) {
	resp, err := base.RoundTrip(req)
	replayable := req.Body == nil || req.Body == http.NoBody || req.GetBody != nil
	if err != nil {
		left := errors.Is(err, context.Canceled)
		return resp, &attempt{err: err, failed: !left, repeatable: !left && replayable && idempotent(req), discard: func() {}}
	}
	a := &attempt{discard: func() {
		_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection can be used again
		_ = resp.Body.Close()
	}}
	if resp.StatusCode < 400 {
		return resp, a
	}
	a.after, a.coarse = waitOf(resp)
	switch code := resp.StatusCode; {
	case code == http.StatusTooManyRequests, code == http.StatusForbidden && a.after > 0:
		a.repeatable = true
	case code == http.StatusServiceUnavailable && a.after > 0: // overloaded, but it works
		a.repeatable = idempotent(req)
	case code >= 500 && code != http.StatusNotImplemented:
		a.failed = true
		a.repeatable = idempotent(req)
	}
	switch cmp.Or(resp.Header.Get("Stripe-Should-Retry"), resp.Header.Get("X-Should-Retry")) {
	case "true":
		a.repeatable = true
	case "false":
		a.repeatable = false
	}
	a.repeatable = a.repeatable && replayable
	return resp, a
}

// idempotent reports whether a request has the same effect when a service receives it twice.
func idempotent(req *http.Request) bool {
	switch req.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return req.Header.Get("Idempotency-Key") != "" || req.Header.Get("X-Idempotency-Key") != ""
}
