package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A client reserves its whole quota, uses all that returns meanwhile, and cancels the hold.
func TestARefundHasOnlyTokensThatStillCount(t *testing.T) {
	for _, c := range []struct {
		algorithm string
		after     limit.Span
		want      limit.Amount
	}{
		{policy.FixedWindow, 59 * limit.Second, 1200},
		{policy.FixedWindow, 60 * limit.Second, 0},
		{policy.SlidingWindow, 59 * limit.Second, 1200},
		{policy.SlidingWindow, 70 * limit.Second, 600},
		{policy.SlidingWindow, 80 * limit.Second, 0},
		{policy.TokenBucket, 15 * limit.Second, 900},
		{policy.TokenBucket, 60 * limit.Second, 0},
	} {
		for _, sharing := range sharings {
			l := perClient("tokens", 1200, "1m", 0)
			l.Algorithm = c.algorithm
			l.Sharing = sharing.String()
			e := newLone(t, l)
			id, _ := e.reserve(costing(1200))
			e.wait(c.after)
			ask(e.Engine, e.now, costing(e.left()))
			e.settle(id, 0)
			if e.left() != c.want {
				t.Errorf("%s, %v, after %v: %d tokens return, want %d", c.algorithm, sharing, c.after.Duration(), e.left(), c.want)
			}
		}
	}
}

// The refill went to the client's other requests, so it has not replaced the small estimate.
func TestABusyBucketRefundsAWholeEstimate(t *testing.T) {
	e := newLone(t, perClient("tokens", 1200, "1m", 200))
	id, _ := e.reserve(costing(100))
	for range 30 {
		e.wait(limit.Second)
		ask(e.Engine, e.now, costing(e.left()))
	}
	e.settle(id, 10)
	if e.left() != 90 {
		t.Errorf("%d tokens return, want 90", e.left())
	}
}

// plans returns a limit with an override of 5,000 a month for each client. Its own rate forgets usage at once.
func plans(sharing policy.Sharing, clients ...string) policy.Limit {
	l := perClient("tokens", 1000, "1s", 0)
	l.Algorithm = policy.FixedWindow
	l.Sharing = sharing.String()
	for _, name := range clients {
		rate := &policy.Rate{Requests: 5000 + int64(len(name)-1), Per: "Month"} // equal rates would share a meter
		l.Overrides = append(l.Overrides, policy.Override{Key: []string{name}, Rate: rate})
	}
	return l
}

func TestASettlementCountsAfterOverridesHaveMoved(t *testing.T) {
	for _, sharing := range sharings {
		for _, after := range [][]string{{"a"}, {"a", "former"}} {
			e := newLone(t, plans(sharing, "former", "a"))
			ask(e.Engine, e.now, costing(4000))
			id, _ := e.reserve(costing(500))
			e.Driver().SetPolicy(e.now, compile(t, plans(sharing, after...)))
			e.settle(id, 900)
			e.wait(5 * limit.Second)
			if e.left() != 100 {
				t.Errorf("%v, overrides %v: %d tokens are left, want 100", sharing, after, e.left())
			}
		}
	}
}

func TestStoredTokensCountAfterOverridesHaveMoved(t *testing.T) {
	before, err := engine.New(engine.Options{Node: "node", MaxKeys: 1000, Seed: match.Seed{15: 1}, Born: start, KeepOwn: true})
	if err != nil {
		t.Fatal(err)
	}
	before.Driver().SetView(start, gossip.View{})
	before.Driver().SetPolicy(start, compile(t, plans(policy.Gossip, "former", "a")))
	ask(before, start, costing(4900))
	var id estimate.ID
	before.Storage().TakeOwn(func(o *account.Own) { id = estimate.ID{Key: o.Key, Limit: o.Limit, Variant: o.Variant} })
	for _, sharing := range sharings {
		for _, after := range [][]string{{"a"}, {"a", "former"}} {
			e := newLone(t, plans(sharing, after...))
			e.Storage().ChargeAgain(e.now, id, func(*decide.Params) limit.Amount { return 4900 }, false)
			e.wait(5 * limit.Second)
			if e.left() != 100 {
				t.Errorf("%v, overrides %v: %d tokens are left, want 100", sharing, after, e.left())
			}
		}
	}
}
