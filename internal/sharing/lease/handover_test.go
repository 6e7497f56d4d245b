package lease

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// A node that takes a counter over may get several versions of its ledger. A later version has
// fewer tokens if a node has returned some, but it must not erase what only others have counted.
func TestWhichVersionOfALedgerANewOwnerKeeps(t *testing.T) {
	type step func(*heir)
	receives := func(k kind, from int32, seq uint32, used, leased limit.Amount) step {
		return func(h *heir) {
			e := entry{kind: k, id: h.id, summary: summary{used: used, leased: leased}}
			h.receiveLedger(h.now, h.view.Load(), h.view.Load().peers[from], seq, &e)
		}
	}
	charges := func(h *heir) { h.found().chargeOwed(h.now, 3) }
	grants := func(h *heir) {
		h.found().activate(h.now)
		h.found().answer(h.now, 2, &Ask{Life: 1, Want: 3, Least: 3})
	}
	copied, handedOver := receives(kindCopy, 1, 5, 76, 6), receives(kindHandover, 1, 6, 76, 4)
	for name, c := range map[string]struct {
		steps        []step
		used, leased limit.Amount
	}{
		"tokens were returned since the copy":  {[]step{copied, handedOver}, 76, 4},
		"tokens were returned twice":           {[]step{receives(kindCopy, 1, 4, 76, 8), copied, handedOver}, 76, 4},
		"the copy arrives after the hand-over": {[]step{handedOver, copied}, 76, 4},
		"another node has counted less":        {[]step{copied, receives(kindHandover, 2, 9, 70, 0)}, 76, 6},
		"another node has counted more":        {[]step{receives(kindHandover, 2, 1, 90, 0), copied, handedOver}, 90, 0},
		"this node has charged tokens":         {[]step{copied, charges, handedOver}, 79, 6},
		"this node has granted tokens":         {[]step{copied, grants, handedOver}, 76, 9},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHeir(t)
			for _, step := range c.steps {
				step(h)
			}
			if got := h.found().summary(h.now); got.used != c.used || got.leased != c.leased {
				t.Errorf("%d tokens are used and %d leased, want %d and %d", got.used, got.leased, c.used, c.leased)
			}
		})
	}
}

// The owner of a counter with a record ends old leases between the report of an Ask and its Grant.
func TestCarriedTokensStayLeasedAtANewOwner(t *testing.T) {
	h := newHeir(t)
	e := entry{kind: kindHandover, id: h.id, summary: summary{leased: 9}}
	h.receiveLedger(h.now, h.view.Load(), h.view.Load().peers[1], 1, &e)
	l := h.found()
	l.activate(h.now)
	l.report(h.now, 2, &Ask{Life: 1, Carried: 9, Granted: 9})
	l.expireLeases(h.now)
	if l.leased != 9 {
		t.Errorf("%d tokens are leased, want 9", l.leased)
	}
}

// heir is a node that awaits all partitions, because its two peers are leaving.
type heir struct {
	*Node
	now limit.Instant
	id  estimate.ID
}

func newHeir(t *testing.T) *heir {
	month, err := decide.CalendarWindow(200, decide.Month)
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(Options{Name: "heir", Life: 1, MaxKeys: minKeys, Params: func(limit.Instant, uint64, uint16) *decide.Params { return &month }})
	if err != nil {
		t.Fatal(err)
	}
	h := &heir{Node: n, now: limit.Instant(limit.Day), id: estimate.ID{Key: limit.Key{Hi: 1, Lo: 2}, Limit: 1}}
	n.SetView(h.now, &pool.View{Self: pool.Member{Name: "heir", Owns: true, Reachable: true}, Expected: 3, Peers: []pool.Member{
		{Name: "a", Number: 1, Address: "a", Reachable: true}, {Name: "b", Number: 2, Address: "b", Reachable: true},
	}})
	return h
}

// found returns the ledger of the counter.
func (h *heir) found() *ledger { return h.shardOf(h.id.Key).ledgers.find(h.id.Key) }
