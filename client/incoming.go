package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

const (
	// maxIncomingBytes and maxIncomingHeaders limit what the caller of a server can make it send to the pool. Headers
	// that no limit reads do not count. The HTTP port of an enforcer accepts as many bytes.
	maxIncomingBytes   = 64 << 10
	maxIncomingHeaders = 1000

	// maxSends is how often a request is sent while the enforcers disagree about the headers that limits read.
	maxSends = 3
)

var errTooLarge = fmt.Errorf("the request is too large to check its rate limits: send at most %d bytes in its URL and headers, and at most %d headers",
	maxIncomingBytes, maxIncomingHeaders)

// incoming is a request to a server with Handler or an interceptor. Its caller has chosen all its values.
type incoming struct {
	Request                      // without Headers
	headers  map[string][]string // an http.Header or a metadata.MD
	withHTTP bool                // ask for the headers and the body of the answer
}

// admit decides an incoming request. Release the hold, which may be nil, when the request has ended.
func (c *Client) admit(ctx context.Context, in *incoming) (Decision, *Hold, error) {
	for sends := range maxSends {
		q, err := c.queryOf(ctx, in, sends == 0)
		if err != nil {
			return Decision{}, nil, err
		}
		if d, slots, err := c.check(ctx, q, 1); !errors.Is(err, errOutdated) {
			return d, slots, err
		}
	}
	return Decision{Unavailable: true, RetryAfter: time.Second}, nil, nil
}

// queryOf returns the query for an incoming request. Usually it has only the headers that limits read. If that knowledge
// is in doubt, it has all headers, as long as they are few.
func (c *Client) queryOf(ctx context.Context, in *incoming, first bool) (query, error) {
	known := c.descriptions.get(in.Domain)
	if known == nil || !first {
		if m := in.messageFor(nil); m != nil {
			return c.newQuery(m, known), nil
		}
	}
	if known != nil {
		if m := in.messageFor(known); m != nil {
			return c.newQuery(m, known), nil
		}
	}
	// The description is missing, or an outdated one may list a large header that no limit reads any more.
	if latest := c.describe(ctx, in.Domain); latest != known {
		if m := in.messageFor(latest); m != nil {
			return c.newQuery(m, latest), nil
		}
	}
	return query{}, errTooLarge
}

// describe asks for the description of a domain, and returns the latest one, or nil. Its request costs nothing.
func (c *Client) describe(ctx context.Context, domain string) *description {
	m := &limitsv1.Request{Domain: valid(domain), Cost: new(int64), KnownDescription: new(uint64), OmitsHeaders: true}
	if answer, err := c.enforcer.Check(ctx, m); err == nil && answer.GetDescription() != nil {
		return c.descriptions.set(domain, answer.GetDescription())
	}
	return c.descriptions.get(domain)
}

// messageFor returns the request with the headers that a description lists, or with all for nil. It returns nil if the
// result is too large.
func (in *incoming) messageFor(d *description) *limitsv1.Request {
	m := in.message()
	m.TakeSlots = true
	m.ReportsResponse = true
	m.WithHttp = in.withHTTP
	m.Headers = map[string]string{}
	total := sizeOf(m)
	for name, values := range in.headers {
		lower, read := d.header(name)
		if !read || len(values) == 0 {
			m.OmitsHeaders = m.GetOmitsHeaders() || !read
			continue
		}
		value := valid(values[0])
		if lower == "cookie" { // HTTP/2 sends each cookie in a line of its own
			value = valid(strings.Join(values, "; "))
		}
		other, respelled := m.GetHeaders()[lower]
		if headers.Conflicting(lower, values) || respelled && headers.Conflicting(lower, []string{other, value}) {
			m.ConflictingHeaders = append(m.ConflictingHeaders, lower)
		}
		m.Headers[lower] = value
		total.add(lower, value)
		if total.values > maxIncomingHeaders || total.bytes > maxIncomingBytes {
			return nil
		}
	}
	if total.bytes > maxIncomingBytes {
		return nil
	}
	m.Headers["host"] = m.GetHost() // servers remove it from the headers
	return m
}

// sourceOf returns the address of a request's client. Each proxy appends the address that called it to X-Forwarded-For.
// So with n hops, the client's is the nth from the end. A shorter list gives its first address, and none gives the peer.
func sourceOf(peer string, forwardedFor []string, hops int) string {
	source := peer
	for _, list := range slices.Backward(forwardedFor) {
		for more := true; more; hops-- {
			i := strings.LastIndexByte(list, ',')
			entry := strings.TrimSpace(list[i+1:])
			if hops == 0 || !isAddress(entry) {
				return source
			}
			source = entry
			list = list[:max(i, 0)]
			more = i >= 0
		}
	}
	return source
}

// isAddress reports whether a text is an IP address, with or without brackets and a port.
func isAddress(text string) bool {
	_, err := netip.ParseAddr(strings.Trim(withoutPort(text), "[]"))
	return err == nil
}
