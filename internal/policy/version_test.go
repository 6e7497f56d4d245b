package policy_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestWhatNeedsVersion17(t *testing.T) {
	computed := func(per string) policy.Rate {
		return policy.Rate{Requests: 10, Per: per, From: policy.RateFrom{Requests: "5"}}
	}
	for _, c := range []struct {
		version int
		part    string
		change  func(*policy.Policy, *policy.Limit)
	}{
		{16, "the policy", func(_ *policy.Policy, l *policy.Limit) { l.Rate.Per = "1m" }},
		{16, "the policy", func(_ *policy.Policy, l *policy.Limit) { l.Rate = computed("61s") }},
		{16, "the policy", func(_ *policy.Policy, l *policy.Limit) { l.Rate = computed("Month") }},
		{17, "spec.usage.prices", func(p *policy.Policy, _ *policy.Limit) { p.Prices = []policy.Price{{Model: "*"}} }},
		{17, "spec.limits[0].credits", func(_ *policy.Policy, l *policy.Limit) { l.Credits = &policy.Credits{Bought: "5"} }},
		{17, "spec.limits[0].rate.from with a period of a minute", func(_ *policy.Policy, l *policy.Limit) { l.Rate = computed("1m") }},
		{17, "spec.limits[0].overrides[1].rate.from with a period of a minute", func(_ *policy.Policy, l *policy.Limit) {
			l.Overrides = []policy.Override{{Deny: true}, {Rate: new(computed("60s"))}}
		}},
	} {
		p := plain()
		c.change(&p, &p.Limits[0])
		version, part := p.Needs()
		if written := policy.New("default", []policy.Policy{p}).Version; version != c.version || written != c.version || part != c.part {
			t.Errorf("%s needs version %d, and the document has %d; want %s and %d", part, version, written, c.part, c.version)
		}
	}
}
