package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestErrorsOfRates(t *testing.T) {
	fixed := func(r policy.Rate) policy.Limit { return policy.Limit{Algorithm: policy.FixedWindow, Rate: r} }
	for want, l := range map[string]policy.Limit{
		`rate.timeZone: "Berlin" is not a time zone: use a name`: fixed(policy.Rate{Requests: 1, Per: "Day", TimeZone: "Berlin"}),
		"rate: timeZone and startDay belong to a rate per Day":   fixed(policy.Rate{Requests: 1, Per: "24h", TimeZone: "UTC"}),
		"rate: startDay is 8: use 1 to 7 with per: Week":         fixed(policy.Rate{Requests: 1, Per: "Week", StartDay: 8}),
		"rate: startDay belongs to a rate per Week or Month":     fixed(policy.Rate{Requests: 1, Per: "Year", StartDay: 2}),
		"rate: requests is 1000000000000001: use 1 to":           fixed(policy.Rate{Requests: 1e15 + 1, Per: "1h"}),
		"inFlight: requests is 1000000001: use 1 to":             {InFlight: &policy.InFlight{Requests: 1e9 + 1, Timeout: "1m"}},
		"strict: strict belongs to a rate with algorithm":        {Algorithm: policy.TokenBucket, Strict: true, Rate: policy.Rate{Requests: 1, Per: "1s"}},
	} {
		p := plain()
		l.Name = "l"
		p.Limits[0] = l
		if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), "spec.limits[0]."+want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestOverridesAreStrictTooAndHaveTheirOwnCalendar(t *testing.T) {
	p := plain()
	p.Limits = append(p.Limits, p.Limits[0])
	logins, spend := &p.Limits[0], &p.Limits[1]
	logins.Algorithm = policy.SlidingWindow
	logins.Strict = true
	logins.Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 5, Per: "1m"}}}
	spend.Name = "spend"
	spend.Algorithm = policy.FixedWindow
	spend.Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 1e15, Per: "Month", TimeZone: "Asia/Kolkata", StartDay: 15}}}
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{p}})
	if err != nil {
		t.Fatal(err)
	}
	if own, override := s.Meters[0].Params, s.Meters[1].Params; own.Algorithm() != decide.Strict || override.Algorithm() != decide.Strict {
		t.Errorf("the algorithms are %d and %d, want Strict", own.Algorithm(), override.Algorithm())
	}
	if got := s.Meters[3].Params; got.Requests() != 1e15 || got.Zone().Name() != "Asia/Kolkata" || got.StartDay() != 15 {
		t.Errorf("the override has %d tokens from day %d in %q", got.Requests(), got.StartDay(), got.Zone().Name())
	}
}
