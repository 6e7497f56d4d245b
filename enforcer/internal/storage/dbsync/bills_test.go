package dbsync

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// reserve returns the handle of an admitted reservation.
func (n *node) reserve(l policy.Limit, client string, estimate limit.Amount) string {
	n.t.Helper()
	op := call.Reserve{
		Check:       call.Check{Engine: n.engine, Request: &request.Request{Domain: l.Name, Cost: estimate, HTTP: &request.HTTP{Path: client}}, Answer: &request.Answer{}},
		Reservation: engine.Reservation{Hold: hold.ID{Hi: rand.Uint64(), Lo: rand.Uint64()}, Timeout: limit.Minute},
	}
	if _, err := op.Step(n.now(), nil); err != nil || op.Handle() == "" {
		n.t.Fatalf("the reservation gets %+v and %v", op.Answer, err)
	}
	return op.Handle()
}

func (n *node) settle(handle string, s request.Settlement) error {
	op, err := call.NewItemized(n.now(), n.engine, handle, &s, rand.Uint64())
	if err != nil {
		return err
	}
	return op.Expire(n.now())
}

func (n *node) mustSettle(handle string, s request.Settlement) {
	n.t.Helper()
	if err := n.settle(handle, s); err != nil {
		n.t.Fatal(err)
	}
}

func costing(cost limit.Amount) request.Settlement { return request.Settlement{Cost: &cost} }

func TestRefundsAreBilledInFull(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for _, sharing := range []string{"Gossip", "Exact"} {
		url := pgtest.Database(t)
		l := perPool
		l.Sharing = sharing
		eu := start(t, url, "eu")
		eu.setLimits(l)
		eu.spend(l, "a", 10)
		eu.spend(l, "a", -100)
		eu.spend(l, "a", 30)
		awaitBill(t, url, "eu pool a -60")
		eu.stop()
		restarted := prepare(t, url, "eu")
		restarted.setLimits(l)
		restarted.expectUsed(l, "a", 30)
	}
}

func TestADeniedSwarmLeavesNoRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for _, sharing := range []string{"Gossip", "Exact"} {
		url := pgtest.Database(t)
		l := perPool
		l.Sharing = sharing
		capOnAll := policy.Limit{Name: "cap", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 10, Per: "1s"}}
		eu := prepare(t, url, "eu")
		eu.setPolicies(policy.Policy{Namespace: "shop", Name: l.Name, Domain: l.Name, Generation: 1, Limits: []policy.Limit{l, capOnAll}})
		eu.spend(l, "customer", 10)
		for i := range 500 {
			eu.spend(l, fmt.Sprint("crawler-", i), 11) // more than the cap ever has
		}
		eu.run().awaitSync()
		awaitBill(t, url, "eu pool customer 10")
		var records, names int
		err := connect(t, url).QueryRow(t.Context(), "SELECT (SELECT count(*) FROM sluice.records), (SELECT count(*) FROM sluice.clients)").Scan(&records, &names)
		if records != 1 || names != 1 {
			t.Errorf("%s: the database has %d records and %d names (error %v), want 1 each", sharing, records, names, err)
		}
	}
}

// withOverrides returns a limit under which the client "gold" is unlimited, and "fast" has a short rate.
func withOverrides(l policy.Limit) policy.Limit {
	l.Overrides = []policy.Override{{Key: []string{"gold"}, Unlimited: true}, {Key: []string{"fast"}, Rate: &policy.Rate{Requests: 10 * quota, Per: "1s"}}}
	return l
}

func TestOverridesAreBilled(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for _, sharing := range []string{"Gossip", "Exact"} {
		url := pgtest.Database(t)
		l := perPool
		l.Sharing = sharing
		eu := start(t, url, "eu")
		eu.setLimits(l)
		eu.spend(l, "gold", 100)
		eu.setLimits(withOverrides(l))
		for _, client := range []string{"gold", "fast"} {
			eu.spend(l, client, 5000)
			eu.spend(l, client, -400)
			handle := eu.reserve(l, client, 500)
			eu.mustSettle(handle, costing(20))
			eu.mustSettle(handle, costing(70))
			eu.reserve(l, client, 900)
		}
		eu.spend(l, "fast", 11*quota) // denied
		awaitBill(t, url, "eu pool fast 4620, eu pool gold 4720")
		var periods int
		if err := connect(t, url).QueryRow(t.Context(), "SELECT count(*) FROM sluice.usage WHERE period_end - period_start > '360 days'").Scan(&periods); periods != 2 {
			t.Errorf("%d rows have the limit's own period (error %v), want 2", periods, err)
		}
		eu.setLimits(l)
		eu.expectUsed(l, "gold", 100)
	}
}

func TestResponseCostsUnderOverridesAreBilled(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	l := withOverrides(perPool)
	l.Cost = "usage.output"
	eu := start(t, url, "eu")
	eu.setLimits(l)
	for _, client := range []string{"gold", "fast"} {
		response := &request.Response{Status: 200, Usage: request.Usage{Output: 42, Seen: true, Final: true}}
		eu.mustSettle(eu.reserve(l, client, 1), request.Settlement{Response: response})
	}
	awaitBill(t, url, "eu pool fast 42, eu pool gold 42")
}

func TestALimitThatRefusesRefundsBillsNone(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	l := withOverrides(perPool)
	l.Refunds = policy.RefundsDeny
	eu := start(t, url, "eu")
	eu.setLimits(l)
	for _, client := range []string{"gold", "fast", "plain"} {
		eu.spend(l, client, -4)
		eu.spend(l, client, 10)
	}
	awaitBill(t, url, "eu pool fast 10, eu pool gold 10, eu pool plain 10")
}

func TestOnlyGlobalHoldsSettleAtAnotherPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu, us := start(t, url, "eu"), start(t, url, "us")
	handle := eu.reserve(perPool, "a", 100)
	if err := us.settle(handle, costing(900)); !errors.Is(err, call.ErrHoldUnknown) {
		t.Errorf("the other pool answers %v", err)
	}
	eu.mustSettle(handle, costing(5))
	us.mustSettle(eu.reserve(global, "a", 100), costing(40))

	unmarked := "0123456789ab" + eu.reserve(perPool, "old", 100)[12:] // as from release 0.3
	eu.mustSettle(unmarked, costing(7))
	awaitBill(t, url, "eu pool a 5, eu pool old 7, * global a 40")
}

func TestTheFirstSettlementInAnyPoolIsBilled(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu, us := start(t, url, "eu"), start(t, url, "us")
	wait.For(t, "the other pool", func() error { return unless(len(eu.report().Database.Pools) == 2, "eu does not see us") })
	handle := eu.reserve(global, "a", 100)
	us.mustSettle(handle, costing(40))
	eu.mustSettle(handle, costing(70))
	eu.awaitUsed(global, "a", 40)
	awaitBill(t, url, "* global a 40")
}
