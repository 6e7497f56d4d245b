package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestWhichLimitsAskTheirOwner(t *testing.T) {
	override := func(requests int64) []policy.Override {
		return []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: requests, Per: "1s"}}}
	}
	for name, tc := range map[string]struct {
		change func(*policy.Limit)
		asks   bool
		text   string
	}{
		"the largest small limit":  {func(l *policy.Limit) { l.Burst = 100 }, true, "like a single limiter"},
		"a ban":                    {func(l *policy.Limit) { l.Ban = "1m" }, true, "like a single limiter"},
		"a cost from the response": {func(l *policy.Limit) { l.Cost = "response.status == 401 ? 1 : 0" }, true, "like a single limiter"},
		"a larger burst":           {func(l *policy.Limit) { l.Burst = 101 }, false, "more than 100 at once"},
		"a higher rate":            {func(l *policy.Limit) { l.Rate.Requests = 21 }, false, "or 20 a second"},
		"Gossip":                   {func(l *policy.Limit) { l.Sharing = "Gossip" }, false, "it has sharing Gossip"},
		"Exact":                    {func(l *policy.Limit) { l.Sharing = "Exact" }, false, "exactly"},
		"Local":                    {func(l *policy.Limit) { l.Sharing = "Local" }, false, "separately"},
		"Shadow":                   {func(l *policy.Limit) { l.Mode = policy.Shadow }, false, "Shadow"},
		"wait":                     {func(l *policy.Limit) { l.Wait = &policy.Wait{UpTo: "1s"} }, true, "it is small"},
		"FairShare":                {func(l *policy.Limit) { l.Algorithm = policy.FairShare }, false, "FairShare"},
		"firstBurst":               {func(l *policy.Limit) { l.FirstBurst = policy.Share }, false, "firstBurst"},
		"charge":                   {func(l *policy.Limit) { l.Charge = policy.Always }, false, "charge Always"},
		"a large override":         {func(l *policy.Limit) { l.Overrides = override(50) }, true, "but overrides[0] approximately"},
		"a small override": {func(l *policy.Limit) {
			l.Rate.Requests = 50
			l.Overrides = override(5)
		}, true, "but overrides[0] like a single limiter"},
	} {
		l := policy.Limit{Name: "l", Key: []string{"source.address"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 20, Per: "1s"}}
		tc.change(&l)
		_, all, err := new(policy.Measurer).Describe(&document(l).Policies[0])
		if err != nil || all[0].AsksOwner != tc.asks || !strings.Contains(all[0].Text, tc.text) {
			t.Errorf("%s: %+v, error %v; want %t and %q", name, all, err, tc.asks, tc.text)
		}
	}
}

func TestExactIsAdvisedIfARequestMayLoseAllItsTurns(t *testing.T) {
	for _, c := range []struct {
		per, upTo, sharing, cost string
		burst                    int64
		want                     bool
	}{
		{"1s", "10s", "", "", 2, true},
		{"1s", "10s", "Exact", "", 2, false},
		{"1s", "10s", "Gossip", "", 2, false},
		{"1s", "30s", "", "", 2, false},
		{"1s", "30s", "", "", 1, false},
		{"1s", "30s", "", "request.method == 'GET' ? 1 : 2", 2, true},
		{"1m", "10s", "", "", 1, false},
	} {
		l := policy.Limit{
			Name: "l", Algorithm: policy.TokenBucket, Sharing: c.sharing, Cost: c.cost, Burst: c.burst,
			Rate: policy.Rate{Requests: 1, Per: c.per}, Wait: &policy.Wait{UpTo: c.upTo},
		}
		s, err := policy.Compile(document(l))
		if err != nil {
			t.Fatal(err)
		}
		advice := s.Meters[0].Advice()
		if strings.Contains(advice, "sharing: Exact") != c.want {
			t.Errorf("%+v: the advice is %q", c, advice)
		}
	}
}
