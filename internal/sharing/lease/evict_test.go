package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// requestEach sends some requests for each of several clients, and returns how many were
// admitted.
func (p *pool) requestEach(from, clients, times int) (admitted int) {
	before := len(p.admissions)
	for range times {
		for k := range clients {
			p.nodes[0].request(uint64(from+k), 1)
		}
	}
	return len(p.admissions) - before
}

// The store holds MaxKeys ledgers, even if some shards get more of them than others.
func TestTheWholeStoreIsUsed(t *testing.T) {
	p := newSmallPool(t)
	p.nodes[0].evictions(t, 0)
	if got := p.requestEach(0, smallStore, 6); got != 5*smallStore {
		t.Errorf("%d calls were admitted, want 5 of each of %d clients", got, smallStore)
	}
	if got := p.requestEach(0, smallStore, 1); got != 0 {
		t.Errorf("%d clients at their limit were admitted again", got)
	}
	p.nodes[0].evictions(t, 0)
}

// A flood of new clients evicts the ledgers of clients that have used little. Clients at their
// limit stay limited.
func TestAFloodEvictsNoClientAtItsLimit(t *testing.T) {
	const held, flood = smallStore / 5, 20 * smallStore
	p := newSmallPool(t)
	p.requestEach(0, held, 6)
	p.requestEach(held, flood, 1)
	if got := p.requestEach(0, held, 1); got != 0 {
		t.Errorf("%d of %d clients at their limit were admitted again", got, held)
	}
	p.nodes[0].evictions(t, held+flood-smallStore)
}

// smallStore is Options.MaxKeys in these tests.
const smallStore = 1000

// newSmallPool returns a pool with one node, which stores smallStore ledgers.
func newSmallPool(t *testing.T) *pool {
	p := newPool(t, 1, 0, bucket(5, limit.Hour, 5))
	p.keys = smallStore
	p.join()
	p.sendViews()
	p.world.Run(sec)
	return p
}

func (m *member) evictions(t *testing.T, want int) {
	t.Helper()
	s := m.node.Stats()
	if s.Books > smallStore*21/20 {
		t.Errorf("%d ledgers are stored, want about %d", s.Books, smallStore)
	}
	if got := int(s.Evicted); got < want-smallStore/20 || got > want+smallStore/20 {
		t.Errorf("%d evictions are counted, want about %d", got, want)
	}
}

// An owner without space for another client reports that. The node that asks then denies at once,
// and the request does not wait for lease.Patience.
func TestAnOwnerWithoutSpaceAnswers(t *testing.T) {
	p := newPool(t, 1, 0, bucket(100, limit.Hour, 100)) // nodes report a single token late
	p.keys = smallStore
	for range 3 {
		p.join()
	}
	p.sendViews()
	p.world.Run(2 * sec)
	owner := p.nodes[0]
	next := uint64(0)
	newClient := func() uint64 {
		next++
		for ; !owner.node.Owns(id(next).Key); next++ {
		}
		return next
	}
	// Ledgers with leased tokens stay, so the owner lacks space until these leases end.
	for i := range 3 * smallStore / 2 {
		p.nodes[1+i%2].request(newClient(), 1)
	}
	p.world.Run(20 * ms)
	var waiting []*request
	for range 100 {
		waiting = append(waiting, p.nodes[1].request(newClient(), 1))
	}
	p.world.Run(5 * ms)
	for _, r := range waiting {
		if r.pending {
			t.Error("a request still waits after 5 ms")
		}
	}
	if s := p.nodes[1].node.Stats(); s.Full < 50 || s.Late > 0 {
		t.Errorf("%d requests were denied because of the full store, and %d because the owner did not answer", s.Full, s.Late)
	}
	p.world.Run(2 * lease.Term)
	r := p.nodes[1].request(newClient(), 1)
	p.world.Run(5 * ms)
	if r.charge.Outcome != lease.Admitted {
		t.Errorf("after the leases have ended, the outcome is %d, want Admitted", r.charge.Outcome)
	}
}
