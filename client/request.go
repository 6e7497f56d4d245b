package client

import (
	"fmt"
	"strings"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Request describes a request to limit. The limits of its domain read it. Set what they read.
type Request struct {
	// Domain is the spec.domain of the RateLimitPolicies.
	Domain string

	// Descriptor has what expressions read as descriptor['name'].
	Descriptor Descriptor

	// Method, Path, Host, Headers and Source are what expressions read as request.method,
	// request.path, request.host, request.headers['name'] and source.address.
	Method, Path, Host string
	Headers            map[string]string
	Source             string

	// KeepEstimate makes Reserve and Acquire leave their tokens charged if the hold expires, for example
	// because this process has crashed. Otherwise the tokens return.
	KeepEstimate bool

	// Usage is what a language model is expected to use. In Reserve and Acquire, a limit whose cost reads usage.* reserves
	// its price. With nil, such a limit reserves at least the cost.
	Usage *Usage
}

// Descriptor has names and values.
type Descriptor map[string]string

// Never is the RetryAfter of a request that the limit would never admit.
const Never = time.Duration(1<<63 - 1)

// Decision is the answer to a request.
type Decision struct {
	Admitted bool

	// Limit is the limit that decided, as policy/limit. It is "" if no limit applies.
	Limit string

	// Remaining is how many tokens the client of the request has left. ResetAfter is the time until
	// its quota resets.
	Remaining  int64
	ResetAfter time.Duration

	// RetryAfter is the time after which the same request would be admitted. It is 0 for admitted
	// requests, and it may be Never.
	RetryAfter time.Duration

	// Unavailable means that the request is not admitted because a limit could not be checked. The
	// client may well have quota left, and Remaining and ResetAfter are unknown.
	Unavailable bool

	// Alone means that no enforcer answered in time, and Cause says why. A remembered denial or Options.Fallback has
	// decided.
	Alone bool
	Cause error

	slots  bool // the limit is on requests in flight
	answer *limitsv1.HTTPAnswer

	excessiveCost, burst int64 // 0 unless the cost can never fit
}

// DeniedError is the error of functions that cannot continue without tokens.
type DeniedError struct{ Decision }

// Error names the limit, and says when to try again.
func (e *DeniedError) Error() string {
	text := "the limit " + e.Limit + " denies the request"
	switch {
	case e.Limit != "" && e.Unavailable:
		text = "the limit " + e.Limit + " cannot be checked now"
	case e.Unavailable && !e.Alone:
		text = "the rate limit cannot be checked now"
	case e.Limit == "":
		text = "the request is denied, because no enforcer answers"
	}
	if e.excessiveCost > 0 {
		return fmt.Sprintf("%s, and always will: it costs %d, but the burst is %d", text, e.excessiveCost, e.burst)
	}
	switch e.RetryAfter {
	case 0:
		return text
	case Never:
		return text + ", and always will"
	}
	return text + ": try again after " + e.RetryAfter.Round(time.Millisecond).String()
}

// message returns the request for an enforcer, without a cost.
func (r *Request) message() *limitsv1.Request {
	m := &limitsv1.Request{
		Domain: valid(r.Domain), Method: valid(r.Method), Path: valid(r.Path), Host: valid(r.Host), SourceAddress: valid(r.Source),
	}
	if r.Headers != nil {
		m.Headers = make(map[string]string, len(r.Headers))
		for name, value := range r.Headers {
			m.Headers[valid(name)] = valid(value)
		}
	}
	if len(r.Descriptor) > 0 {
		d := &limitsv1.Descriptor{Entries: make([]*limitsv1.Entry, 0, len(r.Descriptor))}
		for key, value := range r.Descriptor {
			d.Entries = append(d.Entries, &limitsv1.Entry{Key: valid(key), Value: valid(value)})
		}
		m.Descriptors = []*limitsv1.Descriptor{d}
	}
	return m
}

// valid returns a text without bytes that protobuf rejects. One of them would spoil the whole batch.
func valid(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// decisionOf returns the decision in a message.
func decisionOf(m *limitsv1.Decision) Decision {
	d := Decision{
		Admitted: m.GetAdmitted(), Unavailable: m.GetUnavailable(), Limit: m.GetLimit(), Remaining: m.GetRemaining(),
		ResetAfter: time.Duration(m.GetResetAfterUs()) * time.Microsecond, slots: m.GetInFlight(), answer: m.GetHttp(),
	}
	if m.GetExcessiveCost() > 0 {
		d.excessiveCost = m.GetExcessiveCost()
		d.burst = m.GetRate().GetBurst()
	}
	if !d.Admitted {
		d.RetryAfter = Never
		if m.RetryAfterUs != nil {
			d.RetryAfter = time.Duration(m.GetRetryAfterUs()) * time.Microsecond
		}
	}
	return d
}
