package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// Envoy returns a slot after each request, even after a denial.
func TestReturningASlotChangesNoRate(t *testing.T) {
	for name, change := range map[string]func(*policy.Limit){
		"Gossip":            func(*policy.Limit) {},
		"Exact":             func(l *policy.Limit) { l.Sharing = policy.Exact.String() },
		"a cost expression": func(l *policy.Limit) { l.Cost = "1" },
	} {
		rate := perClient("hourly", 10, "1h", 10)
		change(&rate)
		e := newEngine(t, compile(t, exports(), rate))
		served := 0
		now := start.Add(limit.Second)
		e.Driver().Tick(now, nil)
		for i := range 40 {
			served += admitted(e, now, identified(fmt.Sprint(i), 1), 1)
			if got := ask(e, now, identified(fmt.Sprint(i), -1)); got.Outcome != request.Admitted || got.Applied[0].Remaining != slots {
				t.Fatalf("%s: return %d is %v: %+v", name, i, got.Outcome, got.Applied)
			}
		}
		if served != 10 {
			t.Errorf("%s: %d requests are served, want 10", name, served)
		}
	}
}

// Envoy sends the cost of a response and the return of its slot in one call.
func TestACostBesideAReturnedSlotCounts(t *testing.T) {
	parallel := exports()
	tokens := tokenBudget(policy.Gossip)
	parallel.Key = nil
	parallel.InFlight.Slot = "descriptor['id']"
	tokens.Key = []string{"descriptor['user']"}
	e := newEngine(t, compile(t, parallel, tokens))
	user := request.Entry{Key: "user", Value: "a"}
	id := request.Entry{Key: "id", Value: "1"}
	slot := request.Descriptor{Entries: []request.Entry{user, id}, Cost: -1, HasCost: true}
	cost := request.Descriptor{Entries: []request.Entry{user}}
	ans := ask(e, start, &request.Request{Domain: "web", Cost: 500, Descriptors: []request.Descriptor{slot, cost}})
	if got := ans.Descriptors[1].Remaining; got != budget-500 {
		t.Errorf("%d tokens are left, want %d", got, budget-500)
	}
	ans = ask(e, start, &request.Request{Domain: "web", Cost: -200, Descriptors: []request.Descriptor{cost}})
	if got := ans.Verdict.Remaining; got != budget-300 {
		t.Errorf("%d tokens are left after a refund without a slot, want %d", got, budget-300)
	}
}

func TestADeniedCheckKeepsNoShadowSlot(t *testing.T) {
	trial := exports()
	trial.Mode = policy.Shadow
	e := newEngine(t, compile(t, trial, perClient("hourly", 1, "1h", 1)))
	for i := range 5 {
		ask(e, start, identified(fmt.Sprint(i), 1))
	}
	if got := ask(e, start, client("a")).Applied[0].Remaining; got != slots-1 {
		t.Errorf("%d slots are free after one admitted request, want %d", got, slots-1)
	}
}
