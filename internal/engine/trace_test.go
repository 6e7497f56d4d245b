package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The same seed gives the same frames and answers with every kind of limit. To check that a change
// keeps the behaviour, compare the output of `SLUICE_SUITE=long go test -run SameTrace -v` before and after it.
func TestTheSameSeedGivesTheSameTrace(t *testing.T) {
	suite.Only(t, suite.Long)
	exact := perClient("exact", 30, "1s", 0)
	always := perClient("always", 40, "1s", 0)
	shadow := perClient("shadow", 5, "1s", 0)
	exact.Sharing = "Exact"
	always.Sharing = "Exact"
	always.Charge = policy.Always
	shadow.Mode = policy.Shadow
	plain := perClient("plain", 35, "1s", 0)
	plain.Overrides = []policy.Override{{Key: []string{"1-0"}, Deny: true}, {Key: []string{"1-1"}, Unlimited: true}}
	for i, limits := range [][]policy.Limit{
		{plain}, {exact}, {exports()}, {sharedRate(100)}, {always, shadow}, {plain, exact, exports(), sharedRate(150), shadow},
	} {
		first, second := traceOf(t, limits), traceOf(t, limits)
		if first != second {
			t.Errorf("limits %d: two runs have the traces %016x and %016x", i, first, second)
		}
		t.Logf("limits %d: %016x", i, first)
	}
}

// traceOf returns the trace of checks, reservations and peeks while one node restarts.
func traceOf(t *testing.T, limits []policy.Limit) uint64 {
	p := newPool(t, 1, 3, lan, compile(t, limits...))
	note := func(ans *request.Answer, _ limit.Span) {
		for _, v := range ans.Applied {
			p.Note(uint64(ans.Outcome)<<60 ^ uint64(v.Remaining)<<40 ^ uint64(v.RetryAfter))
		}
	}
	n := uint64(0)
	p.Every(p.Now(), 3*limit.Millisecond, func() bool {
		n++
		node := 1 + int(n%2)
		req := costing(limit.Amount(n % 3))
		req.HTTP.Headers = request.Values{"x-api-key": fmt.Sprint("1-", n%5), "x-request-id": fmt.Sprint(n)}
		e := p.nodes[node]
		ans := &request.Answer{}
		switch id := (hold.ID{Hi: n * 0x9e3779b97f4a7c15, Lo: n << 4}); n % 7 {
		case 0:
			e.Inspector().Try(p.Now(), req, ans)
		case 1:
			e.Reserve(p.Now(), req, ans, &engine.Reservation{Hold: id, Timeout: limit.Second}, nil)
			p.At(p.Now().Add(100*limit.Millisecond), func() { e.AskHold(p.Now(), hold.Ask{Op: hold.Settle, Hold: id, Number: id.Lo | 7, Cost: 3}, nil) })
		default:
			p.askAndWait(node, req, note)
		}
		note(ans, 0)
		return true
	})
	p.Run(2 * limit.Second)
	p.stopNode(0, true)
	p.startNode(0)
	p.Run(2 * limit.Second)
	for _, m := range p.snapshot.Meters {
		u := p.nodes[1].Inspector().Report().Usage[m.Limit]
		p.Note(uint64(u.Admitted<<48 ^ u.Limited<<32 ^ u.AdmittedCalls<<16 ^ u.LimitedCalls))
	}
	return p.Trace()
}
