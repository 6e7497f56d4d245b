package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// A node reports 300 tokens to the old owner, and its registration with the new owner is lost. The
// level that the old owner handed over contains these tokens, so the new owner must not charge them
// again.
func TestUsageIsChargedOnceIfARegistrationIsLost(t *testing.T) {
	n := newNode(hourly, 3)
	for range 300 {
		n.request(start, 1)
	}
	n.counter().Report(start)
	n.counter().Register(start) // lost
	n.request(start, 1)
	next := newOwner(hourly, 3, start.Add(25*limit.Millisecond))
	next.apply(start, 2, 1, estimate.Report{Level: 700, HandOver: true, Register: true})
	next.apply(start, 1, 2, n.counter().Report(start))
	near(t, "the new owner's level", next.level(start), 700, 2)
}

// The new owner has an older estimate of its own, in which more tokens are left.
func TestAHandOverReplacesTheNewOwnersEstimate(t *testing.T) {
	n := newNode(hourly, 3)
	n.receive(start, estimate.Update{Level: 900})
	next := newOwner(hourly, 3, start.Add(25*limit.Millisecond))
	next.apply(start, 1, 1, estimate.Report{Level: 600, HandOver: true, Register: true})
	next.Seed(&next.params, &next.rule, n.estimate, n.state, start)
	near(t, "the level", next.level(start), 600, 1e-9)
}

func TestALedgerIsIdleWhenTheCounterIsFullAgain(t *testing.T) {
	o := newOwner(bucket(10, limit.Second, 100), 3, start)
	o.apply(start, 1, 1, estimate.Report{Used: 50, Level: 50, Age: 7 * limit.Millisecond, Generation: 1, Fresh: true})
	if o.Idle(&o.params, &o.rule, start.Add(4*limit.Second)) {
		t.Error("the ledger is idle after 4 s, with 90 of 100 tokens left")
	}
	if at := start.Add(limit.Minute); !o.Idle(&o.params, &o.rule, at) {
		t.Errorf("the ledger is not idle after a minute, with %v of 100 tokens left", o.level(at))
	}
}

// Without an answer the node goes on registering, and a later owner charges all its usage since then again.
func TestAnOwnerAnswersTheRegistrationOfAQuietNode(t *testing.T) {
	o := newOwner(hourly, 3, start)
	o.apply(start, 1, 1, estimate.Report{Used: 10, Level: 990, Generation: 1, Register: true})
	o.check(start.Add(limit.Millisecond), 0, 2)
	if !o.sent[1].KnowsNode {
		t.Errorf("the node gets %+v, want an update that knows it", o.sent[1])
	}
}
