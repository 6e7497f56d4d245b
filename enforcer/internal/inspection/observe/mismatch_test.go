package observe

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// client returns the request with a number: its address, and its headers as pairs.
type client func(n int) (source string, headers []string)

// send sends 20 requests a second for two minutes to the route cart, and returns the warnings.
func send(o watched, throughGateway bool, c client) string {
	f := frontend(o, "extproc")
	for n := range 2400 {
		req := &request.Request{Domain: "p", Cost: 1, HTTP: &request.HTTP{}}
		if throughGateway {
			req = routed("edge/public", "cart", "")
		}
		source, pairs := c(n)
		var headers canonical.Headers
		for i := 0; i < len(pairs); i += 2 {
			headers = append(headers, canonical.Header{Name: pairs[i], Value: pairs[i+1]})
		}
		req.HTTP.Source = source
		req.HTTP.Headers = &headers
		f.Decide(req, &request.Answer{})
		time.Sleep(47 * time.Millisecond)
	}
	return warningsOf(o)
}

func warningsOf(o watched) (text string) {
	for _, u := range o.Unsupplied() {
		text += u.Message
	}
	return text
}

func keyedBy(key ...string) policy.Policy {
	p := shopPolicy("p", "", "", policy.Target{Kind: request.HTTPRoute, Name: "cart"})
	p.Limits[0].Key = key
	p.Limits[0].Rate.Requests = 1
	return p
}

func public(n int) string { return fmt.Sprint("203.0.113.", n%200) }

// withKey returns clients of which a part in ten has an API key.
func withKey(tenths int) client {
	return func(n int) (string, []string) {
		if n%10 < tenths {
			return public(n), []string{"x-key", fmt.Sprint(n)}
		}
		return public(n), nil
	}
}

func TestTrafficThatContradictsAKey(t *testing.T) {
	const header, address, empty, proxy = "request.headers['x-key']", "source.address.network(64)", "empty key for most", "address of a proxy"
	at := func(source string, headers ...string) client {
		return func(int) (string, []string) { return source, headers }
	}
	exempt := keyedBy(header)
	exempt.Limits[0].Overrides = []policy.Override{{Key: []string{""}, Unlimited: true}}
	numbered := keyedBy("source.address")
	numbered.Limits[0].Algorithm = policy.FixedWindow
	numbered.Limits[0].Rate = policy.Rate{Requests: 1, Per: "Day", From: policy.RateFrom{Requests: "int(" + header + ")"}}
	for name, c := range map[string]struct {
		policy  policy.Policy
		gateway bool
		clients client
		want    string
	}{
		"most lack the key":              {keyedBy(header), false, withKey(2), empty},
		"some lack it, and are denied":   {keyedBy(header), false, withKey(6), ""},
		"an override has them":           {exempt, false, withKey(0), ""},
		"all lack a part":                {keyedBy(address, header), false, withKey(0), "no value for key[1]"},
		"most lack a part":               {keyedBy(address, header), false, withKey(3), ""},
		"some lack their number":         {numbered, false, withKey(8), "no valid value of \"int("},
		"all have their number":          {numbered, false, withKey(10), ""},
		"many addresses":                 {keyedBy(address), true, withKey(0), ""},
		"a CDN names its clients":        {keyedBy(address), false, at("198.51.100.1", "x-forwarded-for", "203.0.113.9, 198.51.100.1"), proxy},
		"the proxy has found the client": {keyedBy(address), true, at("203.0.113.9", "x-forwarded-for", "203.0.113.9, 10.0.0.1"), ""},
		"a Gateway has one peer":         {keyedBy(address), true, at("10.0.0.1"), proxy},
		"a service has one caller":       {keyedBy(address), false, at("10.0.0.1"), ""},
		"many browsers at one address":   {keyedBy(address), false, func(n int) (string, []string) { return "10.0.0.1", []string{"user-agent", fmt.Sprint(n % 53)} }, proxy},
		"a proxy, but another key":       {keyedBy(header), true, at("10.0.0.1", "x-key", "a", "x-forwarded-for", "203.0.113.9"), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := send(observed(t, c.policy), c.gateway, c.clients); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("%s: the warnings are %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestAWarningAboutTrafficEndsByItself(t *testing.T) {
	for name, end := range map[string]func(*testing.T, watched){
		"other traffic": func(_ *testing.T, o watched) { send(o, false, withKey(9)) },
		"no traffic":    func(*testing.T, watched) { time.Sleep(suppliedFor.Duration()) },
		"another key": func(t *testing.T, o watched) {
			load(t, o, policy.New("default", []policy.Policy{keyedBy("request.path")}))
		},
		"no policy": func(t *testing.T, o watched) { load(t, o, policy.New("default", nil)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			o := observed(t, keyedBy("request.headers['x-key']"))
			before := send(o, false, withKey(0))
			end(t, o)
			if before == "" || warningsOf(o) != "" {
				t.Errorf("%s: the warnings were %q, and are %q", name, before, warningsOf(o))
			}
		})
	}
}
