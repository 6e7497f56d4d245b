package engine_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// calls counts the requests of a policy, or of its trials.
type calls struct{ Admitted, Limited int64 }

// callsOf sums the calls over the limits of each policy. Trials have names of their own.
func callsOf(e *engine.Engine) map[string]calls {
	out := map[string]calls{}
	usage := e.Inspector().Report().Usage
	for _, p := range e.Snapshot().Document.Policies {
		for _, l := range p.Limits {
			name := group(p.Name, l.Mode == policy.Shadow)
			u := usage[policy.LimitID(&p, &l)]
			c := out[name]
			out[name] = calls{c.Admitted + u.AdmittedCalls, c.Limited + u.LimitedCalls}
		}
	}
	return out
}

const trial = " trial"

func group(policy string, shadow bool) string {
	if shadow {
		return policy + trial
	}
	return policy
}

func TestACallWithThreeLimitsCountsOnce(t *testing.T) {
	shadow := total("shadow", 2, "1h")
	shadow.Mode = policy.Shadow
	e := newEngine(t, compile(t, perClient("client", 100, "1h", 100), total("all", 100, "1h"), total("few", 15, "1h"), shadow))
	admitted(e, start, client("a"), 20)
	if diff := cmp.Diff(map[string]calls{"web": {15, 5}, "web trial": {2, 18}}, callsOf(e)); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

// A policy counts a request once, for any number of limits: as limited if one of its limits denied,
// and as admitted if the request was.
func TestEachPolicyCountsACallOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var policies []policy.Policy
		for i := range rapid.IntRange(1, 3).Draw(t, "policies") {
			p := policy.Policy{Namespace: "shop", Name: fmt.Sprint("p", i), Domain: "web"}
			for j := range rapid.IntRange(1, 4).Draw(t, "limits") {
				l := policy.Limit{
					Name: fmt.Sprint("l", j), Key: []string{"request.headers['x-api-key']"}, Algorithm: policy.FixedWindow,
					Rate:      policy.Rate{Requests: rapid.Int64Range(1, 20).Draw(t, "requests"), Per: "1h"},
					Mode:      rapid.SampledFrom([]string{policy.Enforce, policy.Shadow}).Draw(t, "mode"),
					Sharing:   rapid.SampledFrom([]policy.Sharing{policy.Gossip, policy.Exact, policy.Local}).Draw(t, "sharing").String(),
					Overrides: []policy.Override{{Key: []string{"friend"}, Unlimited: true}, {Key: []string{"banned"}, Deny: true}},
				}
				l.Overrides = l.Overrides[:rapid.IntRange(0, 2).Draw(t, "overrides")]
				if rapid.Bool().Draw(t, "per descriptor") {
					l.Key = []string{"descriptor['user']"}
				}
				p.Limits = append(p.Limits, l)
			}
			policies = append(policies, p)
		}
		snapshot, err := policy.Compile(policy.New("default", policies))
		if err != nil {
			t.Fatal(err)
		}
		e, err := engine.New(engine.Options{Node: "node", Seed: match.Seed{1}, Born: start})
		if err != nil {
			t.Fatal(err)
		}
		e.Driver().SetView(start, gossip.View{}) // without peers, so it owns the counters with exact sharing
		e.Driver().SetPolicy(start, snapshot)
		want := callsOf(e)
		for range 30 {
			name := rapid.SampledFrom([]string{"a", "friend", "banned"}).Draw(t, "client")
			cost := limit.Amount(rapid.IntRange(0, 3).Draw(t, "cost"))
			req := client(name)
			req.Cost = cost
			for i := range rapid.IntRange(0, 3).Draw(t, "descriptors") {
				req.Descriptors = append(req.Descriptors, request.Descriptor{Entries: []request.Entry{{Key: "user", Value: fmt.Sprint(name, i/2)}}})
			}
			countCalls(want, ask(e, start, req), cost)
		}
		if diff := cmp.Diff(want, callsOf(e)); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

// countCalls adds a request with a certain answer.
func countCalls(all map[string]calls, ans *request.Answer, cost limit.Amount) {
	denied := map[string]bool{}
	for _, v := range ans.Applied {
		name := group(v.Quota.Policy, v.Quota.Shadow)
		denied[name] = denied[name] || v.Denied
	}
	for name, denied := range denied {
		c := all[name]
		switch {
		case denied:
			c.Limited++
		case cost > 0 && ans.Outcome != request.Denied:
			c.Admitted++
		}
		all[name] = c
	}
}
