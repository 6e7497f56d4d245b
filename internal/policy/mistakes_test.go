package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestWarnings(t *testing.T) {
	key := func(parts ...string) func(*policy.Policy) { return func(p *policy.Policy) { p.Limits[0].Key = parts } }
	when := func(all ...string) func(*policy.Policy) { return func(p *policy.Policy) { p.Limits[0].When = all } }
	overrides := func(patterns ...string) func(*policy.Policy) {
		return func(p *policy.Policy) {
			for _, pattern := range patterns {
				p.Limits[0].Overrides = append(p.Limits[0].Overrides, policy.Override{Key: []string{pattern}, Deny: true, Networks: policy.IsNetwork(pattern)})
			}
		}
	}
	const notFound = "response.status == 404 ? 1 : 0"
	cost := func(source string, targets ...policy.Target) func(*policy.Policy) {
		return func(p *policy.Policy) {
			p.Limits[0].When = nil
			p.Limits[0].Cost = source
			p.Targets = targets
		}
	}
	for i, c := range []struct {
		change func(*policy.Policy)
		want   string
	}{
		{when("true", "request.path == '/a'", "request.method == 'POST'"), ""},
		{when("request.method == 'post'"), ".when[0]: 1:16: 'post' never matches"},
		{when("request.method in ['HEAD', 'DELETE']"), ".when[0]: a form that is posted with _method=DELETE avoids"},
		{when("request.method == 'GET'"), ".when[0]: a form that is posted with _method=GET avoids"},
		{when("request.method in ['POST', 'DELETE']"), ""},
		{when("request.method == 'PUT' || '_method' in request.query"), ""},
		{when("request.path == '/a'", "request.path == '/b'"), ".when[1]: the limit never applies"},
		{when("'request.method' == 'POST'"), ".when[0]: the condition reads nothing"},
		{cost(notFound), ".when: each open request reserves a token"},
		{cost(notFound, policy.Target{Kind: "Gateway", Name: "public"}), ".when: each open request"},
		{cost("response.status == 401 && request.path == '/login' ? 1 : 0"), ".when: each open request"},
		{cost("request.path == '/login' && " + notFound), ""},
		{cost(notFound, policy.Target{Kind: "HTTPRoute", Name: "login"}), ""},
		{cost("response.status == 200 ? 1 : 0"), ""},
		{func(p *policy.Policy) {
			overrides("a")(p)
			p.Limits[0].Mode = policy.Shadow
		}, ".overrides[0]: this block has no effect"},
		{key("'v2'", "source.address"), ""},
		{key("'all'"), ".key: the key is constant"},
		{key("request.path", "'source.address'"), ".key[1]: 1:1: 'source.address' is a constant text"},
		{func(p *policy.Policy) { p.Limits[0].Cost = "10" }, ""},
		{func(p *policy.Policy) { p.Limits[0].Cost = "11" }, ".cost: a request costs 11 tokens"},
		{func(p *policy.Policy) {
			p.Limits[0].Key = []string{"descriptor['a']"}
			p.Targets = []policy.Target{{Kind: "Gateway", Name: "public"}}
		}, ": the limit reads descriptor"},
		{overrides("ab", "ab*", "a*", "10.1.0.0/16", "10.0.0.0/8", "/a/1", "*"), ""},
		{overrides("a*", "ab"), ".overrides[1]: it never applies, because overrides[0]"},
		{overrides("10.0.0.0/8", "10.1.2.3"), ".overrides[1]: it never applies"},
		{overrides("10.0.0.0/33"), `.overrides[0]: "10.0.0.0/33" is no network`},
	} {
		p := plain()
		c.change(&p)
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		size, _ := new(policy.Measurer).Measure(&p)
		switch got := s.Warnings(); {
		case c.want == "" && len(got) == 0 && size.Warnings == "":
		case c.want == "" || len(got) != 1 || got[0] != "shop/web: "+size.Warnings || !strings.HasPrefix(size.Warnings, "spec.limits[0]"+c.want):
			t.Errorf("row %d has the warnings %q and %q, want %q", i, got, size.Warnings, c.want)
		}
	}
}

func TestAnOverrideWithoutItsLimitsCalendarGetsAWarning(t *testing.T) {
	const zone = "America/New_York"
	type rate = policy.Rate
	fromHeader := policy.RateFrom{StartDay: "int(request.headers['x-day'])"}
	for _, c := range []struct {
		own, override rate
		want          string
	}{
		{rate{TimeZone: zone}, rate{Per: "Day"}, "write timeZone: " + zone},
		{rate{TimeZone: zone}, rate{Per: "Day", TimeZone: "UTC"}, ""},
		{rate{TimeZone: zone}, rate{Per: "1h"}, ""},
		{rate{TimeZone: "UTC", StartDay: 1}, rate{Per: "Month"}, ""},
		{rate{StartDay: 15}, rate{Per: "Month"}, "write startDay: 15"},
		{rate{StartDay: 15}, rate{Per: "Month", StartDay: 1}, ""},
		{rate{StartDay: 15}, rate{Per: "Week"}, ""},
		{rate{From: fromHeader}, rate{Per: "Month"}, "repeat from.startDay"},
		{rate{From: fromHeader}, rate{Per: "Month", From: fromHeader}, ""},
	} {
		c.own.Requests = 10
		c.own.Per = "Month"
		c.override.Requests = 100
		p := plain()
		p.Limits[0].Algorithm = policy.FixedWindow
		p.Limits[0].Rate = c.own
		p.Limits[0].Overrides = []policy.Override{{Key: []string{"pro"}, Rate: &c.override}}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.Warnings(), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v has the warnings %q", c, got)
		}
	}
}

func TestARaiseThatLowersTheBurstGetsAWarning(t *testing.T) {
	for burst, want := range map[int64]int{0: 1, 200: 0} {
		p := plain()
		p.Limits[0].Rate = policy.Rate{Requests: 2, Per: "1m"}
		p.Limits[0].Burst = 40
		p.Limits[0].Overrides = []policy.Override{{Key: []string{"bob"}, Rate: &policy.Rate{Requests: 10, Per: "1m"}, Burst: burst, Until: "2100-01-01T00:00:00Z"}}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Warnings()) != want {
			t.Errorf("with a burst of %d, the warnings are %q", burst, s.Warnings())
		}
	}
}

func TestARaiseForAllMustKeepEachClientsQuota(t *testing.T) {
	const quota = "int(request.headers['x-quota'])"
	for requests, want := range map[string]int{"": 1, "2 * " + quota: 0} {
		p := plain()
		l := &p.Limits[0]
		l.Algorithm = policy.FixedWindow
		l.Burst = 0
		l.Rate = policy.Rate{Requests: 100, Per: "Month", From: policy.RateFrom{Requests: quota}}
		raised := policy.Rate{Requests: 200, Per: "Month", From: policy.RateFrom{Requests: requests}}
		l.Overrides = []policy.Override{{When: []string{"true"}, Rate: &raised, Until: "2100-01-01T00:00:00Z"}}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Warnings(); len(got) != want {
			t.Errorf("from.requests %q: the warnings are %q, want %d", requests, got, want)
		}
	}
}

func TestALastingRaiseMustNotCopyTheQuota(t *testing.T) {
	from := policy.RateFrom{Requests: "int(request.headers['x-quota'])"}
	raised := policy.Rate{Requests: 200, Per: "Month", From: from}
	plan := policy.Override{When: []string{"request.headers['x-plan'] == 'pro'"}, Rate: &raised} // it has a fallback of its own
	raise := policy.Override{Key: []string{"bob"}, Rate: &raised}
	for want, override := range []policy.Override{plan, raise} {
		p := plain()
		l := &p.Limits[0]
		l.Algorithm = policy.FixedWindow
		l.Burst = 0
		l.Rate = policy.Rate{Requests: 100, Per: "Month", From: from}
		l.Overrides = []policy.Override{override}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Warnings(); len(got) != want {
			t.Errorf("the warnings are %q, want %d", got, want)
		}
	}
}

func TestARaiseForAllMustNotHideABlock(t *testing.T) {
	p := plain()
	l := &p.Limits[0]
	raise := policy.Override{When: []string{"true"}, Unlimited: true, Until: "2100-01-01T00:00:00Z"}
	block := policy.Override{Key: []string{"mallory"}, Deny: true}
	for want, overrides := range [][]policy.Override{{block, raise}, {raise, block}} {
		l.Overrides = overrides
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Warnings(); len(got) != want {
			t.Errorf("the warnings are %q, want %d", got, want)
		}
	}
}

func TestARaiseOfAPaidQuotaGetsAWarningUnlessItWorks(t *testing.T) {
	from := policy.RateFrom{Requests: "int(request.headers['x-quota'])"}
	for want, rate := range map[string]policy.Rate{
		"":                     {Requests: 200, Per: "Month"},
		"write per: Month":     {Requests: 200, Per: "24h"},
		"remove from.requests": {Requests: 200, Per: "Month", From: from},
	} {
		p := plain()
		p.Limits[0].Algorithm = policy.FixedWindow
		p.Limits[0].Burst = 0
		p.Limits[0].Rate = policy.Rate{Requests: 100, Per: "Month", From: from}
		p.Limits[0].Overrides = []policy.Override{{Key: []string{"bob"}, Rate: &rate, Until: "2100-01-01T00:00:00Z"}}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.Warnings(), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%+v: the warnings are %q, want %q", rate, got, want)
		}
	}
}
