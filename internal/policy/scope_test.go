package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

// global returns a valid policy with a Global limit of 6,000 an hour.
func global() policy.Policy {
	p := plain()
	p.Limits[0].Scope = policy.ScopeGlobal
	p.Limits[0].Rate = policy.Rate{Requests: 6000, Per: "1h"}
	return p
}

func TestWhichLimitsCanBeGlobal(t *testing.T) {
	const short = "[0].rate: this rate refills in 1m0s, but scope Global needs more than a minute"
	for name, c := range map[string]struct {
		change func(*policy.Limit)
		want   string // a part of the only error
	}{
		"Exact":              {func(l *policy.Limit) { l.Sharing = "Exact" }, ""},
		"just over a minute": {func(l *policy.Limit) { l.Burst = 101 }, ""},
		"a large burst": {func(l *policy.Limit) {
			l.Rate.Per = "1s"
			l.Burst = 600_000
		}, ""},
		"a small burst": {func(l *policy.Limit) { l.Burst = 100 }, short},
		"a short window": {func(l *policy.Limit) {
			l.Algorithm = policy.SlidingWindow
			l.Strict = true
			l.Rate.Per = "1m"
		}, short},
		"a short budget": {func(l *policy.Limit) {
			l.Charge = policy.Always
			l.Rate.Per = "1m"
		}, short},
		"a long ban": {func(l *policy.Limit) {
			l.Ban = "1h"
			l.Rate.Per = "1m"
		}, short},
		"a short override": {
			func(l *policy.Limit) {
				l.Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 1, Per: "1m"}}}
			},
			"overrides" + short,
		},
		"an invalid rate": {func(l *policy.Limit) { l.Rate.Per = "soon" }, "rate.per"},
		"inFlight": {
			func(l *policy.Limit) {
				l.Rate = policy.Rate{}
				l.InFlight = &policy.InFlight{Requests: 1, Timeout: "1s"}
			},
			"scope: pools do not share the slots",
		},
		"FairShare": {func(l *policy.Limit) {
			l.Algorithm = policy.FairShare
			l.Rate.Per = "1s"
		}, "scope: algorithm FairShare divides"},
		"Local":                 {func(l *policy.Limit) { l.Sharing = "Local" }, "scope: with sharing Local"},
		"an unknown scope":      {func(l *policy.Limit) { l.Scope = "World" }, `scope: "World": use Pool or Global`},
		"an unknown visibility": {func(l *policy.Limit) { l.KeyVisibility = "Text" }, `keyVisibility: "Text": use Hash or Plain`},
	} {
		p := global()
		c.change(&p.Limits[0])
		switch err := policy.CompilePolicy(&p); {
		case err == nil && c.want == "":
		case c.want == "" || len(policy.Errors(err)) != 1 || !strings.Contains(err.Error(), c.want):
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
}

func TestOverridesHaveTheScopeOfTheirLimit(t *testing.T) {
	p := global()
	p.Limits[0].KeyVisibility = policy.KeyPlain
	p.Limits[0].Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 1, Per: "2h"}}}
	s, err := policy.Compile(policy.New("default", []policy.Policy{p}))
	if err != nil || len(s.Meters) != 2 {
		t.Fatal(s, err)
	}
	for _, m := range s.Meters {
		if !m.Global || !m.PlainKey {
			t.Errorf("variant %d: Global is %v and PlainKey %v, want both", m.Variant, m.Global, m.PlainKey)
		}
	}
}
