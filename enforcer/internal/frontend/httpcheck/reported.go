package httpcheck

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// reported returns the request that a trusted proxy reports. If the method or host is missing, it
// is that of the call.
func (h *handler) reported(r *http.Request, set settings) (canonical.Received, error) {
	received, err := h.read(r, set.reading)
	if err != nil || !set.doubtful {
		return received, err
	}
	certain := reading{family: h.options.Headers, hops: h.options.TrustedHops}
	if !forwarded(r, "balancers") { // or an honest client would get 400 for ?hops=1
		certain.balancers = set.balancers
	}
	other, err := h.read(r, certain)
	if err != nil || differ(&received, &other) != nil || (received.Target == "") != (other.Target == "") {
		return received, errDoubtful
	}
	return received, nil
}

// read combines the fields of one or both families. A proxy sets one family, and may forward the
// other from its client. So if they describe different requests, it is unknown which is the real
// one. The same applies to X-Original-Url, which ingress-nginx sets, and X-Original-Uri.
func (h *handler) read(r *http.Request, how reading) (all canonical.Received, err error) {
	header := r.Header
	if how.family != XOriginal {
		all = canonical.Received{
			Method: last(header["X-Forwarded-Method"]), Host: last(header["X-Forwarded-Host"]), Target: last(header["X-Forwarded-Uri"]),
		}
	}
	if how.family != XForwarded && !onlyHost(header, &all) {
		err = join(&all, &canonical.Received{
			Method: last(header["X-Original-Method"]), Host: last(header["X-Original-Host"]), Target: last(header["X-Original-Uri"]),
		})
		if err == nil {
			err = join(&all, &canonical.Received{Target: last(header["X-Original-Url"])})
		}
	}
	all.Method, all.Host = cmp.Or(all.Method, r.Method), cmp.Or(all.Authority(), r.Host)
	all.Client = h.client(r, how)
	return all, err
}

// onlyHost reports whether the X-Original family has just a host, beside complete X-Forwarded
// fields. Balancers such as Azure Application Gateway add X-Original-Host when they replace the
// host, and Traefik or Caddy behind them report the request.
func onlyHost(header http.Header, forwarded *canonical.Received) bool {
	complete := forwarded.Method != "" && forwarded.Host != "" && forwarded.Target != ""
	return complete && last(header["X-Original-Method"]) == "" && last(header["X-Original-Uri"]) == "" && last(header["X-Original-Url"]) == ""
}

// join adds the parts of b that a does not have. It returns an error if they describe different
// requests.
func join(a, b *canonical.Received) error {
	if *b == (canonical.Received{}) {
		return nil
	}
	if *a != (canonical.Received{}) {
		if err := differ(a, b); err != nil {
			return err
		}
	}
	a.Method = cmp.Or(a.Method, b.Method)
	a.Host = cmp.Or(a.Authority(), b.Authority())
	a.Target = cmp.Or(a.Target, b.Target)
	return nil
}

// differ returns an error if a part of a and b differs. It ignores parts that only one has.
func differ(a, b *canonical.Received) error {
	var x, y request.HTTP
	xQuery, _ := a.Describe(&x) // a malformed path is reported later
	yQuery, _ := b.Describe(&y)
	for _, c := range [...]struct{ what, a, b string }{
		{"methods", x.Method, y.Method}, {"hosts", x.Host, y.Host}, {"paths", x.Path, y.Path}, {"clients", x.Source, y.Source},
	} {
		if c.a != c.b && c.a != "" && c.b != "" {
			return disagree(c.what, c.a, c.b)
		}
	}
	if a.Target != "" && b.Target != "" && !xQuery.Equal(yQuery) {
		return disagree("queries", string(xQuery), string(yQuery))
	}
	return nil
}

func disagree(what, a, b string) error {
	return fmt.Errorf("X-Forwarded-* and X-Original-* report two %s, %q and %q: have the proxy remove the fields that it does not set, "+
		"or name those that it sets with ?headers=%s or ?headers=%s", what, a, b, XForwarded, XOriginal)
}

// reports reports whether a header has a field that a trusted proxy may set.
func reports(header http.Header) bool {
	for _, name := range [...]string{
		"X-Forwarded-For", "X-Forwarded-Method", "X-Forwarded-Host", "X-Forwarded-Uri",
		"X-Original-Method", "X-Original-Host", "X-Original-Uri", "X-Original-Url",
	} {
		if len(header[name]) > 0 {
			return true
		}
	}
	return false
}

// last returns the value that the nearest proxy appended.
func last(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}
