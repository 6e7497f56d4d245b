package observe

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

const byUser = "request.json['user']"

func TestTheWarningAboutBodiesThatEnvoyDoesNotSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := shopPolicy("p", byUser, "")
		o := observed(t, p)
		note := func(proxy string, sent bool, streams int) {
			for range streams {
				o.NoteBody(netip.MustParseAddr(proxy), policy.LimitID(&p, &p.Limits[0]), sent)
			}
		}
		expect := func(when string, want int) {
			t.Helper()
			if got := warningsOf(o); strings.Count(got, "allow_mode_override") != want {
				t.Errorf("%s, the warnings are %q, want %d", when, got, want)
			}
		}
		note("10.0.0.1", false, manyUnsent-1)
		expect("after a few aborts", 0)
		note("10.0.0.1", true, 1)
		note("10.0.0.1", false, 1000)
		expect("after many aborts at a correct proxy", 0)
		note("10.0.0.2", false, manyUnsent)
		note("10.0.0.3", false, manyUnsent)
		expect("with two wrong proxies", 1)
		note("10.0.0.2", true, 1)
		note("10.0.0.3", true, 1)
		expect("after their correction", 0)
		note("10.0.0.4", false, manyUnsent)
		time.Sleep(suppliedFor.Duration()) // in virtual time
		expect("without traffic", 0)
		note("10.0.0.4", false, manyUnsent)
		load(t, o, policy.New("default", nil))
		expect("without the policy", 0)
	})
}

func TestOnlyABodyThatHasArrivedShowsAWrongName(t *testing.T) {
	keyed := shopPolicy("p", byUser, "")
	conditional := shopPolicy("p", byUser, "")
	conditional.Limits[0].When = []string{byUser + " != ''"}
	for name, c := range map[string]struct {
		policy policy.Policy
		body   string
		want   string
	}{
		"another field":      {keyed, `{"name": "ann"}`, "correct the name"},
		"no body":            {keyed, "", ""},
		"no body for a when": {conditional, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := observed(t, c.policy)
			f := frontend(o, "extproc")
			for range 2400 {
				req := &request.Request{Domain: "p", Cost: 1, Body: request.BodyFollows, HTTP: &request.HTTP{Method: "POST", Path: "/", Headers: &canonical.Headers{}}}
				x := f.Open(req, &request.Answer{})
				if c.body != "" {
					x.Bodies().Request([]byte(c.body), true)
				}
				x.Bodies().BeginResponse(200, &canonical.Headers{})
				x.Bodies().Decide()
				x.End(&request.Response{Status: 200})
				time.Sleep(47 * time.Millisecond) // in virtual time
			}
			if got := warningsOf(o); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("%s: the warnings are %q, want %q", name, got, c.want)
			}
		})
	}
}
