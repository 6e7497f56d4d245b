package engine_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// lone is an engine without peers, and its clock.
type lone struct {
	*engine.Engine
	t     *testing.T
	now   limit.Instant
	holds uint64
}

// newLone returns an engine whose clock is at the beginning of a minute.
func newLone(t *testing.T, limits ...policy.Limit) *lone {
	e := &lone{Engine: newEngine(t, compile(t, limits...)), t: t, now: start}
	e.wait(limit.Minute - limit.Span(start)%limit.Minute)
	return e
}

func (e *lone) wait(d limit.Span) {
	for end := e.now.Add(d); e.now < end; {
		e.now = min(end, e.now.Add(100*limit.Millisecond))
		e.Driver().Tick(e.now, nil)
	}
}

// reserve makes a hold that lasts five minutes.
func (e *lone) reserve(req *request.Request) (hold.ID, *request.Answer) {
	e.t.Helper()
	e.holds++
	r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: e.holds << 8}, Timeout: 5 * limit.Minute}
	ans := new(request.Answer)
	if _, err := e.Reserve(e.now, req, ans, r, nil); err != nil {
		e.t.Fatal(err)
	}
	return r.Hold, ans
}

func (e *lone) settle(id hold.ID, cost limit.Amount) {
	e.t.Helper()
	if got := e.AskHold(e.now, hold.Ask{Op: hold.Settle, Hold: id, Number: id.Lo | 7, Cost: cost}, nil); got != hold.Done {
		e.t.Fatalf("settled: %v, want Done", got)
	}
}

// left returns the tokens that the client of costing has left.
func (e *lone) left() limit.Amount { return ask(e.Engine, e.now, costing(0)).Verdict.Remaining }

var sharings = []policy.Sharing{policy.Gossip, policy.Exact}

func TestAReservationOfZeroCountsItsCost(t *testing.T) {
	for _, sharing := range sharings {
		e := newLone(t, tokenBudget(sharing))
		id, _ := e.reserve(costing(0))
		e.settle(id, 900)
		if e.left() != budget-900 {
			t.Errorf("%v: %d tokens are left, want %d", sharing, e.left(), budget-900)
		}
	}
}

func TestAnUnknownCostFitsTheQuotaOfItsClient(t *testing.T) {
	l := tokenBudget(policy.Gossip)
	l.Overrides = []policy.Override{{Key: []string{"small"}, Rate: &policy.Rate{Requests: 1000, Per: "1h"}}}
	e := newLone(t, l)
	id, _ := e.reserve(costing(1))
	e.settle(id, 20_000)
	req := client("small")
	req.UnknownCost = true
	if _, ans := e.reserve(req); ans.Outcome != request.Admitted {
		t.Errorf("the first request of a client is %v", ans.Outcome)
	}
}

func TestCostsInDescriptors(t *testing.T) {
	const none = -1
	input, output := perClient("input", 10_000, "1h", 10_000), perClient("output", 10_000, "1h", 10_000)
	input.Key = []string{"descriptor['input']"}
	output.Key = []string{"descriptor['output']"}
	costs := func(all, in, out limit.Amount) *request.Request {
		return &request.Request{Domain: "web", Cost: max(0, all), UnknownCost: all == none, Descriptors: []request.Descriptor{
			{Entries: []request.Entry{{Key: "input", Value: "a"}}, Cost: in, HasCost: in != none},
			{Entries: []request.Entry{{Key: "output", Value: "a"}}, Cost: out, HasCost: out != none},
		}}
	}
	used := func(ans *request.Answer) []limit.Amount {
		return []limit.Amount{10_000 - ans.Applied[0].Remaining, 10_000 - ans.Applied[1].Remaining}
	}
	for name, c := range map[string]struct {
		req               *request.Request
		reserved, settled []limit.Amount
	}{
		"different costs":         {costs(none, 5000, 1000), []limit.Amount{5000, 1000}, []limit.Amount{5000, 1000}},
		"a cost and an estimate":  {costs(1000, 5000, none), []limit.Amount{5000, 1000}, []limit.Amount{5000, 300}},
		"the same by coincidence": {costs(1000, 1000, none), []limit.Amount{1000, 1000}, []limit.Amount{1000, 300}},
		"a cost and no estimate":  {costs(none, 5000, none), []limit.Amount{5000, 1}, []limit.Amount{5000, 300}},
		"the same cost in both":   {costs(none, 2000, 2000), []limit.Amount{2000, 2000}, []limit.Amount{300, 300}},
	} {
		e := newLone(t, input, output)
		id, ans := e.reserve(c.req)
		if got := used(ans); !slices.Equal(got, c.reserved) {
			t.Errorf("%s: %v are reserved, want %v", name, got, c.reserved)
		}
		e.settle(id, 300)
		if got := used(ask(e.Engine, e.now, costs(0, none, none))); !slices.Equal(got, c.settled) {
			t.Errorf("%s: %v count after the settlement, want %v", name, got, c.settled)
		}
	}
}
