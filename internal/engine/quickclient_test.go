package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// These clients of an Exact quota send their next call before the nodes have told each other about the last one.

func newUnusedQuota(t *testing.T) *slowQuota {
	q := &slowQuota{exactQuota: newExactQuota(t, 1, 3, lossless)}
	q.Run(limit.Second)
	return q
}

// Its demand is so high that one node could lease the whole rest of the quota.
func TestAQuickClientGetsItsWholeQuotaAtAllNodes(t *testing.T) {
	for _, calls := range []limit.Amount{40, 100, 200} {
		for first := range 3 {
			q := newUnusedQuota(t)
			for i := range int(calls) {
				node := (first + max(0, i-10)) % 3 // it begins at one node
				if admitted, _ := q.spend(node, dailyQuota/calls); !admitted {
					t.Fatalf("call %d of %d is denied at node %d", i+1, calls, node)
				}
			}
			q.wantUsedUp()
		}
	}
}

func TestACallThatCostsTooMuchDeniesNoCheapOne(t *testing.T) {
	for node := range 3 {
		for gap := limit.Span(0); gap < limit.Millisecond; gap += limit.Millisecond / 5 {
			q := newUnusedQuota(t)
			q.spend(node, dailyQuota/5)
			q.Run(10 * limit.Second)
			expensive := client("a")
			expensive.Cost = dailyQuota - 1
			q.askAndWait(node, expensive, func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome == request.Admitted {
					t.Error("the expensive call is admitted")
				}
			})
			q.Run(gap)
			for call := range 100 {
				if admitted, _ := q.spend(node, 1); !admitted {
					t.Fatalf("node %d, gap %v: cheap call %d is denied", node, gap.Duration(), call)
				}
				q.Run(limit.Millisecond)
			}
			q.finish()
		}
	}
}

func TestARefundMayOvertakeItsCharge(t *testing.T) {
	for charging := range 3 {
		for refunding := range 3 {
			q := newUnusedQuota(t)
			q.spend(charging, 100)
			q.spend(refunding, -300)
			q.Run(100 * limit.Millisecond)
			q.admitted = 0 // the excess of the refund pays for no later call
			if admitted, _ := q.spend(charging, dailyQuota); !admitted {
				t.Fatalf("charged at node %d, and the refund at node %d is lost", charging, refunding)
			}
			q.Run(2 * limit.Second)
			q.wantUsedUp()
		}
	}
}

// The owner sees only the sum of the waiting costs, and the lowest one.
func TestACallThatCostsTooMuchLeavesTokensForOtherNodes(t *testing.T) {
	q := newUnusedQuota(t)
	q.spend(0, dailyQuota/5)
	q.Run(10 * limit.Second)
	owner, others := q.roles()
	expensive := client("a")
	expensive.Cost = dailyQuota - 1
	q.askAndWait(others[0], expensive, func(*request.Answer, limit.Span) {})
	for _, node := range []int{others[0], others[1], owner} {
		if admitted, _ := q.spend(node, 1); !admitted {
			t.Errorf("a cheap call is denied at node %d", node)
		}
	}
	q.finish()
}
