package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

var steadyLink = sim.Link{Min: limit.Millisecond, Max: limit.Millisecond}

// newQuotaPool returns three nodes with the given limit, which must be named "client".
func newQuotaPool(t *testing.T, l policy.Limit, others ...policy.Limit) *exactQuota {
	q := &exactQuota{pool: newPool(t, 1, 3, steadyLink, compile(t, append(others, l)...))}
	q.Run(4 * limit.Second)
	return q
}

// answerTo sends a request with a cost, and returns as soon as it is decided.
func (p *pool) answerTo(node int, req *request.Request, cost limit.Amount) (got *request.Answer) {
	req.Cost = cost
	p.askAndWait(node, req, func(ans *request.Answer, _ limit.Span) { got = ans })
	for got == nil {
		p.Run(limit.Millisecond)
	}
	return got
}

func (p *pool) mustAdmit(node int, req *request.Request, cost limit.Amount) {
	p.t.Helper()
	if ans := p.answerTo(node, req, cost); ans.Outcome != request.Admitted {
		p.t.Fatalf("node %d denies a cost of %d: %+v", node, cost, ans.Verdict)
	}
}

// expectTotals lets the pool calm down, and checks the client's usage and its bill.
func (q *exactQuota) expectTotals(used, billed limit.Amount) {
	q.t.Helper()
	q.Run(5 * limit.Second)
	e := q.nodes[0]
	key, _ := accountOf(e, "client").Record()
	e.Records().Fetch(q.Now(), key, nil)
	q.Run(limit.Second)
	if got := e.Balance(q.Now(), accountOf(e, "client")).Used; got != used || q.billed() != billed {
		q.t.Errorf("%d tokens are used and %d billed, want %d and %d", got, q.billed(), used, billed)
	}
}

// forEachPair runs a test for both kinds of sharing, and for each choice of a node that charges and one that refunds.
func forEachPair(t *testing.T, test func(t *testing.T, sharing string, charges, refunds int)) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		for i := range 9 {
			t.Run(fmt.Sprintf("%s at %d and %d", sharing, i/3, i%3), func(t *testing.T) { test(t, sharing, i/3, i%3) })
		}
	}
}

func TestAConfirmedRefundCountsOnceIfItsNodeIsCutOff(t *testing.T) {
	forEachPair(t, func(t *testing.T, sharing string, charges, refunds int) {
		q := newQuotaPool(t, yearly("client", 1_000_000, sharing))
		q.mustAdmit(charges, client("a"), 100)
		q.Run(2 * limit.Second)
		owner, _ := q.roles()
		q.Split([]string{q.addrs[refunds]})
		q.mustAdmit(refunds, client("a"), -30)
		for i := range q.nodes {
			q.setView(i, owner)
		}
		q.Run(8 * limit.Second)
		q.Heal()
		q.expectTotals(70, 70)
	})
}

func TestExactRefundsAtSeveralNodesReturnOnlyWhatWasUsed(t *testing.T) {
	q := newQuotaPool(t, yearly("client", 1000, "Exact"))
	q.mustAdmit(0, client("a"), 100)
	for i := range 15 {
		q.Run(3 * limit.Millisecond)
		q.mustAdmit(i%3, client("a"), -10)
	}
	q.Run(10 * limit.Millisecond)
	q.mustAdmit(1, client("a"), 400)
	q.expectTotals(400, 350)
}

func TestTheNextRequestCanUseAnExactRefund(t *testing.T) {
	for i := range 9 {
		q := newQuotaPool(t, yearly("client", 100, "Exact"), yearly("other", 100, "Exact"), yearly("third", 100, "Exact"))
		q.mustAdmit(i/3, client("a"), 100)
		q.Run(limit.Second)
		began := q.Now()
		left := q.answerTo(i%3, client("a"), -30).Verdict.Remaining
		if took := q.Now().Sub(began); left != 30 || took > 5*limit.Millisecond {
			t.Errorf("the refund leaves %d tokens after %v, want 30 after one round trip", left, took.Duration())
		}
		q.mustAdmit(i%3, client("a"), 30)
		q.expectTotals(100, 300)
	}
}

// suspendable returns a quota that is 0 or denied if the header x-state says so.
func suspendable(sharing string) policy.Limit {
	l := yearly("client", 100, sharing)
	l.Rate.From.Requests = "request.headers['x-state'] == 'zero' ? 0 : 1000000"
	l.Overrides = []policy.Override{
		{When: []string{"request.headers['x-state'] == 'denied'"}, Deny: true},
		{When: []string{"request.headers['x-state'] == 'unlimited'"}, Unlimited: true},
	}
	return l
}

func TestASuspendedClientGetsItsRefund(t *testing.T) {
	forEachPair(t, func(t *testing.T, sharing string, charges, refunds int) {
		q := newQuotaPool(t, suspendable(sharing))
		q.mustAdmit(charges, client("a"), 900)
		q.Run(2 * limit.Second)
		for _, state := range []string{"zero", "denied"} {
			q.mustAdmit(refunds, sending("a", "x-state", state), -100)
			for _, cost := range []limit.Amount{0, 1} {
				if q.answerTo(refunds, sending("a", "x-state", state), cost).Outcome != request.Denied {
					t.Errorf("%s: a cost of %d is admitted", state, cost)
				}
			}
		}
		q.expectTotals(700, 700)
	})
}

func TestARefundThatReachesNoBillIsNotConfirmed(t *testing.T) {
	refusing := suspendable("Exact")
	refusing.Refunds = "Deny"
	computed := suspendable("Exact")
	computed.Cost = "-5"
	for name, c := range map[string]struct {
		policy policy.Policy
		req    *request.Request
	}{
		"an unknown client":                 {withTable("shop", suspendable("Exact")), sending("", "x-state", "denied")},
		"a cost from an expression":         {withTable("shop", computed), sending("a", "x-state", "denied")},
		"no refunds for a denied client":    {withTable("shop", refusing), sending("a", "x-state", "denied")},
		"no refunds for an unlimited one":   {withTable("shop", refusing), sending("a", "x-state", "unlimited")},
		"the table of customers is missing": {withTable("shop", largePerOrganisation()), client("a")},
	} {
		p := newPool(t, 1, 1, steadyLink, compileAll(t, c.policy))
		if ans := p.answerTo(0, c.req, -5); ans.Outcome != request.Denied || p.billed() != 0 {
			t.Errorf("%s: the outcome is %v, and %d tokens are billed", name, ans.Outcome, p.billed())
		}
	}
}

// largePerOrganisation is large enough for a node to admit some requests without the table.
func largePerOrganisation() policy.Limit {
	l := perOrganisation("Exact")
	l.Rate.Requests = 10_000
	return l
}
