package httpcheck

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// proxyTimeout is assumed for forward auth, on top of a declared wait, because proxies do not send their timeout. The
// shortest one in config/proxies is 150 ms. Larger: a proxy may give up first, and admit the request unchecked. Smaller:
// more requests are denied while the pool hands over counters.
const proxyTimeout = 100 * limit.Millisecond

// readAuth reads the request that a proxy asks about. Most proxies report it in header fields.
// Envoy and Istio instead use the client's method and host for the call, and append the client's
// path to its path. If the peer is not a trusted proxy, its fields are ignored, and the call
// itself is the request.
func (h *handler) readAuth(r *http.Request, s *scratch) error {
	wait, err := declaredWait(r, s.path)
	if err != nil {
		return err
	}
	s.allowWait(wait)
	s.req.Patience = min(cmp.Or(s.req.Patience, limit.Forever), proxyTimeout+s.req.MaxWait)
	peer, _ := canonical.Address(r.RemoteAddr)
	listed := h.trusted(peer)
	trusted := listed || h.trustsAnyNetwork && placesItsClient(r, s.path)
	s.req.UntrustedProxy = !trusted && reports(r.Header)
	if s.req.UntrustedProxy {
		h.report(UntrustedProxy, peer)
	}
	s.req.ForwardAuth = true
	s.req.SourceIsProxy = trusted && last(r.Header["X-Forwarded-For"]) == "" || s.req.UntrustedProxy
	received := canonical.Received{Method: r.Method, Host: r.Host, Target: s.path, Client: r.RemoteAddr}
	s.denial = http.StatusTooManyRequests
	if s.path != "" {
		switch {
		case listed && !h.trustsAnyNetwork: // the default list would take a private client for a proxy, and believe what it wrote
			received.Client = h.client(r, reading{hops: h.options.TrustedHops})
		case trusted:
			received.Client = h.client(r, reading{hops: max(1, h.options.TrustedHops)})
		}
		err := s.describe(&received, r)
		s.query = canonical.Query(r.URL.RawQuery)
		return err
	}
	set, err := h.settingsOf(r)
	if err != nil {
		return err
	}
	s.denial = set.denial
	if trusted {
		received, err = h.reported(r, set)
		if err != nil {
			h.report(HeadersDisagree, peer)
			return err
		}
		h.reportMissing(r, &received, peer)
	}
	if received.Target == "" {
		received.Target = "/"
	}
	return s.describe(&received, r)
}

// placesItsClient reports whether a call says which entry of X-Forwarded-For is the client, so that no list of networks is
// needed. With an appended path the query is the visitor's, and the entry is the last one.
//
// A parameter hops counts even if the visitor's query has it too. Otherwise a visitor could hide the path from the limits by
// repeating it. Method reported refuses such a call if the parameter would change the request.
func placesItsClient(r *http.Request, path string) bool {
	if path != "" {
		return true
	}
	hops, err := strconv.Atoi(canonical.Query(r.URL.RawQuery).Get("hops"))
	return err == nil && hops >= 1
}

// reportMissing reports each part of the request that a trusted proxy leaves out.
func (h *handler) reportMissing(r *http.Request, received *canonical.Received, proxy netip.Addr) {
	if received.Target == "" {
		h.report(NoPath, proxy)
	}
	if last(r.Header["X-Forwarded-For"]) == "" {
		h.report(NoClient, proxy)
	}
}

// describe fills in the request for the limits.
func (s *scratch) describe(received *canonical.Received, r *http.Request) (err error) {
	s.query, err = received.Describe(&s.http)
	if err != nil {
		return fmt.Errorf("the proxy reports the path %q: %w", s.http.RawPath, err)
	}
	if !strings.HasPrefix(s.http.RawPath, "/") && s.http.RawPath != "*" {
		return fmt.Errorf("the proxy reports the path %q: begin it with '/'", s.http.RawPath)
	}
	s.headers = fields{r.Header, received.Authority(), s.keys}
	s.http.Headers = &s.headers
	s.http.Query = &s.query
	return nil
}

// client returns the client's address from X-Forwarded-For. Each proxy appends the address that
// called it, so the client's is the last one that isProxy rejects. The search also ends at an
// unreadable entry. Without any address, client returns that of the peer.
func (h *handler) client(r *http.Request, how reading) string {
	client := r.RemoteAddr
	list := strings.Join(r.Header["X-Forwarded-For"], ",")
	for entries := 1; list != ""; entries++ {
		rest, entry, addr, ok := canonical.CutForwarded(list)
		if !ok {
			break
		}
		client = entry
		list = rest
		if !h.isProxy(addr, entries, how) {
			break
		}
	}
	return client
}

// maxBalancers is the most balancers in a row. It bounds the work for a call whose two lists both come from a client.
const maxBalancers = 8

// isProxy reports whether the nth address from the end of X-Forwarded-For is that of a proxy.
func (h *handler) isProxy(a netip.Addr, n int, how reading) bool {
	switch {
	case how.balancers != "":
		return n <= maxBalancers && how.balancers.contain(a)
	case how.hops > 0:
		return n < how.hops
	}
	return h.trusted(a)
}

func (h *handler) trusted(a netip.Addr) bool {
	for _, p := range h.options.TrustedProxies {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// fields finds header fields by their lower-case names.
type fields struct {
	header http.Header
	host   string // Go removes it from the header
	keys   headerKeys
}

// headerKeys caches the keys under which an http.Header has some names.
type headerKeys map[string]string

// These bound headerKeys, because an expression can compute a name from the request.
const maxHeaderKeys, maxHeaderKey = 64, 64

func (k headerKeys) of(name string) string {
	key, ok := k[name]
	if !ok {
		key = http.CanonicalHeaderKey(name)
		if len(k) < maxHeaderKeys && len(name) <= maxHeaderKey {
			k[strings.Clone(name)] = strings.Clone(key)
		}
	}
	return key
}

// Get returns the first value of a field. For cookies it joins all, so that a second line cannot hide one.
func (f *fields) Get(name string) string {
	if name == "host" {
		return f.host
	}
	switch values := f.header[f.keys.of(name)]; {
	case len(values) == 0:
		return ""
	case name == "cookie":
		return strings.Join(values, "; ")
	default:
		return values[0]
	}
}

// Conflicts implements request.Repeater.
func (f *fields) Conflicts() []string { return headers.Conflicts(f.header) }

// Respelled implements headers.Speller.
func (f *fields) Respelled(s *headers.Spellings) (names []string) {
	for name, values := range f.header {
		if !s.MayHave(name) {
			continue
		}
		for _, value := range values {
			names = s.Append(names, name, value, f)
		}
	}
	return names
}

// All implements request.Lister.
func (f *fields) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for name := range f.header {
			if !yield(strings.ToLower(name), f.header.Get(name)) {
				return
			}
		}
	}
}
