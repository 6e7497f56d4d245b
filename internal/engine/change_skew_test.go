package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// In these tests, one node gets a new policy before the others.

// forEachNode runs a test with each node of three, so that one of them is the owner.
func forEachNode(t *testing.T, test func(t *testing.T, node int)) {
	for node := range 3 {
		t.Run(fmt.Sprint("node ", node), func(t *testing.T) { test(t, node) })
	}
}

func (p *pool) setLimitAt(node int, l policy.Limit) {
	p.nodes[node].Driver().SetPolicy(p.Now(), compile(p.t, l))
}

func (p *pool) setLimitEverywhere(l policy.Limit) {
	for node := range p.nodes {
		p.setLimitAt(node, l)
	}
}

func overrideFor(key string, requests int64, per string) policy.Override {
	return policy.Override{Key: []string{key}, Rate: &policy.Rate{Requests: requests, Per: per}}
}

// The runbook puts a raise or a block first, which moves all other overrides.
func TestClientsKeepTheirExactQuotasWhenOverridesMove(t *testing.T) {
	plans := yearly("client", 1000, "Exact")
	plans.Overrides = []policy.Override{overrideFor("free", 5, "8760h"), overrideFor("paid", 100, "8760h"), overrideFor("trial", 3, "1s")}
	moved := plans
	moved.Overrides = slices.Insert(slices.Clone(plans.Overrides), 0, policy.Override{Key: []string{"abuser"}, Deny: true})
	for name, versions := range map[string][2]policy.Limit{"added": {plans, moved}, "removed": {moved, plans}} {
		t.Run(name, func(t *testing.T) {
			forEachNode(t, func(t *testing.T, early int) {
				q := newQuotaPool(t, versions[0])
				q.mustAdmit(0, client("free"), 5)
				q.mustAdmit(0, client("paid"), 90)
				q.Run(2 * limit.Second)

				q.setLimitAt(early, versions[1])
				got := []int{q.passes(client("free"), 3), q.passes(client("paid"), 6), q.passes(client("trial"), 3)}
				if want := []int{0, 6, 3}; !slices.Equal(got, want) {
					t.Errorf("during the change, the three clients get %v requests, want %v", got, want)
				}
				q.setLimitEverywhere(versions[1])
				q.Run(2 * limit.Second)
				if rest := q.passes(client("paid"), 9); rest != 4 {
					t.Errorf("afterwards, the paying client gets %d requests, want 4", rest)
				}
			})
		})
	}
}

func TestAnOwnerAnswersBeforeItKnowsARaise(t *testing.T) {
	for _, per := range []string{"1m", "8760h"} {
		forEachNode(t, func(t *testing.T, early int) {
			l := perClient("client", 10, per, 0)
			l.Sharing = "Exact"
			q := newQuotaPool(t, l)
			l.Overrides = []policy.Override{overrideFor("a", 20, per)}
			q.setLimitAt(early, l)
			if got := q.passes(client("a"), 6); got != 6 {
				t.Errorf("per %s: %d of 6 requests pass", per, got)
			}
		})
	}
}

func TestALoweredQuotaEndsTheLeasesAboveIt(t *testing.T) {
	for used, want := range map[limit.Amount]bool{100: true, 1000: false} {
		q := newQuotaPool(t, yearly("client", 1_000_000, "Exact"))
		q.mustAdmit(0, client("a"), used)
		q.Run(limit.Second)
		_, others := q.roles()
		lowered := yearly("client", 1000, "Exact")
		q.setLimitAt(others[0], lowered)
		for range 40 { // the node gets a lease under the old quota
			q.answerTo(others[0], client("a"), 10)
			q.Run(5 * limit.Millisecond)
		}
		q.setLimitEverywhere(lowered)
		passes := false
		for range 10 {
			passes = q.answerTo(others[0], client("a"), 1).Outcome == request.Admitted
			q.Run(20 * limit.Millisecond)
		}
		if passes != want {
			t.Errorf("after %d tokens, the last request passes: %t, want %t", used, passes, want)
		}
	}
}
