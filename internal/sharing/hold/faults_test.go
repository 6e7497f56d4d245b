package hold_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// changes describes how a view differs from that of a healthy pool.
type changes struct{ leaving, cutOff []*member }

// viewWith returns the view of a node whose peers understand Claims.
func (m *member) viewWith(c changes) *sharing.View {
	describe := func(o *member) sharing.Member {
		return sharing.Member{
			Name: limit.NodeID(o.name), Number: o.number, Address: o.name, Incarnation: uint64(o.number),
			Owns: !slices.Contains(c.leaving, o), Reachable: slices.Contains(c.cutOff, o) == slices.Contains(c.cutOff, m),
		}
	}
	v := &sharing.View{Self: describe(m), Expected: 1, Minority: slices.Contains(c.cutOff, m)}
	v.Self.Number = sharing.Self
	for _, o := range m.nodes {
		if o != m && !o.down {
			v.Peers = append(v.Peers, describe(o))
			v.Expected++
		}
	}
	return v
}

// announce gives the nodes a new view.
func announce(c changes, nodes ...*member) {
	for _, m := range nodes {
		m.node.SetView(m.now(), m.viewWith(c))
	}
}

// newClaimingPool returns a pool of three nodes that confirm each other's takeovers.
func newClaimingPool(t *testing.T) *pool {
	t.Helper()
	p := newPool(t, 1, 3)
	announce(changes{}, p.nodes...)
	return p
}

// countersOf returns n counters with the given owner and backup.
func countersOf(owner, backup *member, n int) (all []limit.Key) {
	table := owner.viewWith(changes{}).Table()
	for len(all) < n {
		k := limit.Key{Hi: owner.world.Rand().Uint64()}
		if first, second := table.At(ring.Partition(k)); first == sharing.Self && second == backup.number {
			all = append(all, k)
		}
	}
	return all
}

func take(counter limit.Key, slot uint64, maxSlots limit.Amount) hold.Ask {
	return hold.Ask{Op: hold.Take, Hold: hold.Slot(counter, slot), Number: 1<<40 | slot<<8 | 2, Timeout: limit.Hour, Most: maxSlots}
}

// freeSlots takes all free slots of a counter, and returns their number.
func (m *member) freeSlots(counter limit.Key, maxSlots limit.Amount) (free limit.Amount) {
	m.t.Helper()
	for {
		switch got := m.do(take(counter, 1000+uint64(free), maxSlots)); got {
		case hold.Done:
			free++
		case hold.Full:
			return free
		default:
			m.t.Fatalf("Take: result %v, want Done or Full", got)
		}
	}
}

func (m *member) mustTake(a hold.Ask) {
	m.t.Helper()
	if got := m.do(a); got != hold.Done {
		m.t.Fatalf("Take at %s: result %v, want Done", m.name, got)
	}
}

func TestFinishedRequestsDoNotFillTheTable(t *testing.T) {
	const maxHolds = 100
	n := hold.New(hold.Options{Life: 1, MaxHolds: maxHolds})
	for i := range uint64(10 * maxHolds) {
		a := take(counter, i, 1000)
		if got := n.Do(start, a, nil); got != hold.Done {
			t.Fatalf("Take after %d finished requests: result %v, want Done", i, got)
		}
		n.Do(start, hold.Ask{Op: hold.Settle, Hold: a.Hold, Number: a.Number | 1}, nil)
	}
	open := uint64(0)
	for n.Do(start, take(counter, 5000+open, 1000), nil) == hold.Done {
		open++
	}
	if open != maxHolds || n.Len() > 2*maxHolds {
		t.Errorf("the node has %d open holds and %d holds, want %d and at most %d", open, n.Len(), maxHolds, 2*maxHolds)
	}
}

// The owner and the backup each learn of their own departure first, so each expects the other to keep the slots.
func TestTwoNodesThatLeaveTogetherLoseNoSlot(t *testing.T) {
	p := newClaimingPool(t)
	owner := p.nodes[0]
	backup := p.nodes[1]
	last := p.nodes[2]
	counters := countersOf(owner, backup, 20)
	for _, k := range counters {
		last.mustTake(take(k, 1, 2))
	}
	announce(changes{leaving: []*member{owner}}, owner)
	announce(changes{leaving: []*member{backup}}, backup)
	p.world.Run(100 * limit.Millisecond)
	announce(changes{leaving: []*member{owner, backup}}, p.nodes...)
	p.world.Run(200 * limit.Millisecond)
	for _, m := range []*member{owner, backup} {
		if !m.node.Left() {
			t.Fatalf("%s has not handed its slots over after 200 ms", m.name)
		}
		m.down = true
		p.world.Attach(m.name, nil)
	}
	p.world.Run(10 * limit.Millisecond) // their last frames arrive
	announce(changes{}, last)
	for i, k := range counters {
		if got := last.freeSlots(k, 2); got != 1 {
			t.Errorf("counter %d has %d free slots, want 1", i, got)
		}
	}
}

// afterAPause returns a pool whose first node has just resumed. While it was paused, the others took over its
// counter k, and granted the only slot.
func afterAPause(t *testing.T) (p *pool, k limit.Key) {
	t.Helper()
	p = newClaimingPool(t)
	owner, others := p.nodes[0], p.nodes[1:]
	k = countersOf(owner, others[0], 1)[0]
	p.world.Run(sec)
	p.world.Split([]string{owner.name})
	announce(changes{cutOff: []*member{owner}}, others...)
	owner.down = true
	others[1].mustTake(take(k, 1, 1))
	p.world.Run(2 * sec)
	p.world.Heal()
	owner.down = false
	return p, k
}

func TestAPausedOwnerClaimsItsKeysBeforeItGrants(t *testing.T) {
	p, k := afterAPause(t)
	owner, others := p.nodes[0], p.nodes[1:]

	// The request comes before the first Tick, and the owner's view is outdated for a while.
	late := &caller{member: owner, ask: take(k, 2, 1)}
	late.try()
	p.world.Run(300 * limit.Millisecond)
	if late.result != hold.Waiting {
		t.Fatalf("result %v before the peers have confirmed the owner, want Waiting", late.result)
	}
	announce(changes{}, others...)
	p.world.Run(400 * limit.Millisecond) // well before the deadline of the takeover
	if late.result != hold.Full {
		t.Errorf("result %v after the hand-over, want Full", late.result)
	}
}

func TestANodeWithoutTheOwnerGrantsItsShareAndHandsItOver(t *testing.T) {
	for _, c := range []struct{ maxSlots, share limit.Amount }{{9, 3}, {8, 2}, {2, 1}} {
		p := newClaimingPool(t)
		owner, lone := p.nodes[0], p.nodes[2]
		k := countersOf(owner, p.nodes[1], 1)[0]
		if lone.node.Unreachable(lone.now(), hold.Slot(k, 0)) {
			t.Fatal("the owner is unreachable in a healthy pool")
		}
		p.world.Split([]string{lone.name})
		announce(changes{cutOff: []*member{lone}}, p.nodes...)
		if !lone.node.Unreachable(lone.now(), hold.Slot(k, 0)) {
			t.Fatal("the owner is reachable from a minority")
		}

		granted := limit.Amount(0)
		grant := func(slot uint64) bool {
			a := take(k, slot, c.maxSlots)
			return lone.node.HasShare(a) && lone.node.GrantAlone(lone.now(), a)
		}
		for grant(uint64(granted)) {
			granted++
		}
		if granted != c.share {
			t.Errorf("one of 3 nodes granted %d of %d slots, want %d", granted, c.maxSlots, c.share)
		}
		if got := lone.do(hold.Ask{Hold: hold.Slot(k, 0)}); got != hold.Done || !grant(100) {
			t.Errorf("%d slots: a slot that was returned with the result %v is not granted again", c.maxSlots, got)
		}

		p.world.Run(sec)
		p.world.Heal()
		announce(changes{}, p.nodes...)
		p.world.Run(200 * limit.Millisecond)
		if got, want := owner.freeSlots(k, c.maxSlots), c.maxSlots-c.share; got != want {
			t.Errorf("%d of %d slots are free after the split, want %d", got, c.maxSlots, want)
		}
	}
}

func TestASettlementOutlastsItsCaller(t *testing.T) {
	p := newClaimingPool(t)
	owner, lone := p.nodes[0], p.nodes[2]
	k := countersOf(owner, p.nodes[1], 1)[0]
	lone.mustTake(take(k, 1, 1))

	p.world.Split([]string{lone.name})
	p.world.At(p.world.Now().Add(5*sec), p.world.Heal)
	if got := lone.do(hold.Ask{Hold: hold.Slot(k, 1)}); got != hold.NoAnswer {
		t.Fatalf("settled during the split: result %v, want NoAnswer", got)
	}
	if lone.node.Left() {
		t.Error("the node may stop although it has a settlement to deliver")
	}
	p.world.Run(3 * sec)
	if got := owner.freeSlots(k, 1); got != 1 {
		t.Errorf("%d free slots a second after the split, want 1", got)
	}
}
