package httpcheck

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// settings are the query parameters of a call, which the configuration of the proxy sets:
// /v1/auth/DOMAIN?deny=403&headers=x-original&hops=1.
type settings struct {
	reading
	denial int // deny: the status for a denial

	// doubtful means that the client may have sent the parameters.
	doubtful bool
}

// reading defines how to read the fields of a proxy. It overrides the options of the handler.
type reading struct {
	family    Headers  // headers
	hops      int      // hops
	balancers networks // balancers; they replace hops
}

// networks is a list with commas. It stays text, so that a reading is comparable and needs no allocation.
type networks string

// check returns an error unless each element is a network.
func (list networks) check() error {
	for text := range strings.SplitSeq(string(list), ",") {
		if _, err := netip.ParsePrefix(text); err != nil {
			return fmt.Errorf("balancers has %.100q: write networks with commas between them, such as 10.0.0.0/24,192.0.2.1/32", text)
		}
	}
	return nil
}

func (list networks) contain(a netip.Addr) bool {
	for text := range strings.SplitSeq(string(list), ",") {
		if network, err := netip.ParsePrefix(text); err == nil && network.Contains(a) {
			return true
		}
	}
	return false
}

// errDoubtful is the error for parameters that a client may have sent to avoid a limit.
var errDoubtful = errors.New("headers, hops or balancers in the query of this call may come from the client: " +
	"if the proxy forwards the client's query, as Caddy does, end the URL of the call with a '?'")

// settingsOf returns the settings of a call. Caddy forwards the client's query unless the
// configured URL has one. So a parameter that is also in the reported request may come from the
// client. Then an invalid value is ignored.
func (h *handler) settingsOf(r *http.Request) (settings, error) {
	set := settings{reading{family: h.options.Headers, hops: h.options.TrustedHops}, http.StatusTooManyRequests, false}
	if r.URL.RawQuery == "" {
		return set, nil
	}
	options := set.reading
	err := set.parse(canonical.Query(r.URL.RawQuery))
	if err == nil && set.reading == options {
		return set, nil
	}
	set.doubtful = forwarded(r, "deny", "headers", "hops", "balancers")
	if set.doubtful {
		err = nil
	}
	return set, err
}

// parse reads the valid parameters of a query, and returns the last error. A value of deny other
// than 403 means 429, because earlier releases accept such calls.
func (s *settings) parse(query canonical.Query) (err error) {
	if query.Get("deny") == "403" { // nginx treats any other status as an error
		s.denial = http.StatusForbidden
	}
	switch family := Headers(query.Get("headers")); family {
	case "":
	case XForwarded, XOriginal:
		s.family = family
	default:
		err = fmt.Errorf("headers=%s: use %s or %s, or leave it out for both", family, XForwarded, XOriginal)
	}
	if hops := query.Get("hops"); hops != "" {
		n, bad := strconv.Atoi(hops)
		if bad != nil || n < 0 {
			return fmt.Errorf("hops=%s: write the number of proxies between clients and the enforcer, such as 1", hops)
		}
		s.hops = n
	}
	if list := networks(query.Get("balancers")); list != "" {
		if bad := list.check(); bad != nil {
			return bad
		}
		s.balancers = list
	}
	return err
}

// declaredWait returns the parameter wait of a call. Path is the client's, if the proxy has appended it.
//
// A client that could set the parameter would outlast the proxy's timeout, and pass unchecked. So it counts only if the
// proxy reports the client's query, and that query does not have the same value.
func declaredWait(r *http.Request, path string) (time.Duration, error) {
	text := canonical.Query(r.URL.RawQuery).Get("wait")
	if text == "" || path != "" || forwarded(r, "wait") ||
		!slices.ContainsFunc(targetFields, func(field string) bool { return last(r.Header[field]) != "" }) {
		return 0, nil
	}
	return maxwait.Parse("the parameter wait", text)
}

// targetFields are the headers in which proxies report the path and the query of a request.
var targetFields = []string{"X-Forwarded-Uri", "X-Original-Uri", "X-Original-Url"}

// forwarded reports whether one of some parameters of the call is also in the reported request.
func forwarded(r *http.Request, names ...string) bool {
	if strings.HasPrefix(r.URL.Path, "/v1/route/") { // that address always has a query of its own
		return false
	}
	call := canonical.Query(r.URL.RawQuery)
	for _, field := range targetFields {
		_, query, _ := strings.Cut(last(r.Header[field]), "?")
		for _, name := range names {
			if value := canonical.Query(query).Get(name); value != "" && value == call.Get(name) {
				return true
			}
		}
	}
	return false
}
