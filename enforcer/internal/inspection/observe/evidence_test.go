package observe

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestTheFirstCallShowsWhatAFrontEndLacks(t *testing.T) {
	rate := policy.Limit{Name: "l", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1000, Per: "1s"}}
	with := func(change func(*policy.Limit)) policy.Limit {
		l := rate
		change(&l)
		return l
	}
	keyed := func(key string) policy.Limit { return with(func(l *policy.Limit) { l.Key = []string{key} }) }
	slots := policy.Limit{Name: "l", InFlight: &policy.InFlight{Requests: 4, Timeout: "1h"}}
	waits := with(func(l *policy.Limit) { l.Wait = &policy.Wait{UpTo: "1s"} })
	ofPaths := keyed("request.path")
	ofPaths.Name = "other"

	auth := request.Request{ForwardAuth: true, HTTP: &request.HTTP{}}
	anonymous := request.Request{ForwardAuth: true, SourceIsProxy: true, HTTP: &request.HTTP{}}
	described := request.Request{Descriptors: []request.Descriptor{{Entries: []request.Entry{{Key: "user", Value: "a"}}}}}
	for name, tc := range map[string]struct {
		label  string
		req    request.Request
		limits []policy.Limit
		want   string // in the only warning; "" for none
	}{
		"slots with forward auth":    {"http", auth, []policy.Limit{slots}, "has inFlight, but its calls through forward auth"},
		"slots with the protocol":    {"rls", described, []policy.Limit{slots}, "has inFlight, but its calls through the rate limit protocol"},
		"claims":                     {"http", auth, []policy.Limit{keyed("jwt['sub']")}, "reads jwt"},
		"no address":                 {"http", anonymous, []policy.Limit{keyed("source.address")}, "lack the client's address"},
		"an address":                 {"http", auth, []policy.Limit{keyed("source.address")}, ""},
		"no address, and no need":    {"http", anonymous, []policy.Limit{keyed("request.path")}, ""},
		"a wait with the protocol":   {"rls", described, []policy.Limit{waits}, "cannot wait"},
		"a wait with forward auth":   {"http", auth, []policy.Limit{waits}, ""},
		"only limits for requests":   {"rls", described, []policy.Limit{keyed("jwt['sub']")}, "have only descriptors"},
		"only limits for descriptor": {"http", auth, []policy.Limit{keyed("descriptor['user']")}, "have no descriptors"},
		"limits for both kinds":      {"rls", described, []policy.Limit{keyed("descriptor['user']"), ofPaths}, ""},
	} {
		var log strings.Builder
		o := observed(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: tc.limits})
		o.log = slog.New(slog.NewTextHandler(&log, nil))
		tc.req.Domain = "web"
		tc.req.Cost = 1
		for _, when := range []string{"after one call", "after two"} {
			frontend(o, tc.label).Decide(&tc.req, &request.Answer{})
			got := o.Unsupplied()
			want := min(1, len(tc.want))
			if len(got) != want || strings.Count(log.String(), "\n") != want || want > 0 && !strings.Contains(got[0].Message, tc.want) {
				t.Errorf("%s, %s: the warnings are %v, and the log has %q; want %q", name, when, got, &log, tc.want)
			}
		}
	}
}

func TestARareLimitAmongManyCallsIsNoticed(t *testing.T) {
	inVirtualTime(t, "so that the sample stays used up", func(t *testing.T) {
		p := slotPolicy()
		p.Limits[0].When = []string{"request.path == '/rare'"}
		p.Limits = append(p.Limits, shopPolicy("web", "request.path", "").Limits[0])
		p.Limits[1].Name = "all"
		o := observed(t, p)
		for _, path := range append(slices.Repeat([]string{"/common"}, 200), "/rare") {
			req := slotRequest(path)
			req.ForwardAuth = true
			frontend(o, "http").Decide(req, &request.Answer{})
		}
		if !warnsAboutSlots(o) {
			t.Errorf("the warnings are %v", o.Unsupplied())
		}
	})
}

func TestAClientThatAsksWhetherThePoolIsReadyCausesNoWarning(t *testing.T) {
	o := observed(t, slotPolicy())
	frontend(o, "client").Decide(&request.Request{}, &request.Answer{})
	if got := o.Warnings(); len(got) > 0 {
		t.Errorf("the warnings are %q", got)
	}
}
