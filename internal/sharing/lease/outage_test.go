package lease_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

const month = 30 * limit.Day

// admittedOf sends n requests for one token, 1 ms apart, and returns how many the pool admitted meanwhile.
func (m *member) admittedOf(key uint64, n int) limit.Amount {
	began := m.world.Now()
	for range n {
		m.request(key, 1)
		m.world.Run(ms)
	}
	m.world.Run(lease.Patience)
	return m.between(began, m.world.Now().Add(1), anyAdmission)
}

// keyOwnedBy returns the first key from a number on that a node owns.
func (p *pool) keyOwnedBy(m *member, key uint64) uint64 {
	for p.owner(key) != m {
		key++
	}
	return key
}

func TestAPausedOwnerStopsGranting(t *testing.T) {
	p := newPool(t, 1, 3, bucket(100, month, 100))
	p.policy = lease.Deny
	owner, other := p.nodes[0], p.nodes[1]
	key := p.keyOwnedBy(owner, 0)
	if got := owner.admittedOf(key, 10); got != 10 {
		t.Fatalf("%d of 10 requests were admitted before the pause", got)
	}

	resumes := p.world.Now().Add(3 * sec)
	owner.sim.Pause(3 * sec)
	owner.side = 1
	p.nodes[1].updateView()
	p.nodes[2].updateView()
	p.world.Run(sec)
	if got := other.admittedOf(key, 200); got != 90 {
		t.Fatalf("the new owner admitted %d requests, want 90", got)
	}

	// The first request comes before any frame or Tick, and the owner's view is outdated.
	p.world.Run(resumes.Sub(p.world.Now()) - 1)
	if got := owner.admittedOf(key, 100); got > 0 {
		t.Errorf("the old owner admitted %d requests of a client that has used its quota, want none", got)
	}
}

// Node 0 is neither the owner nor the backup of some of the keys, so it does not know that they are used up.
func TestOutagesGiveAUsedUpClientLittleOfAMonthlyQuota(t *testing.T) {
	const quota, nodes, keys = 3000, 3, 8
	p := newPool(t, 1, nodes, bucket(quota, month, quota))
	p.policy = lease.LocalShare
	for key := range uint64(keys) {
		p.owner(key).request(key, quota)
	}
	withShare := 0
	for outage := range 3 {
		p.world.Run(10 * sec)
		p.split(1)
		p.world.Run(detection + 100*ms)
		for key := range uint64(keys) {
			got := p.nodes[0].admittedOf(key, 50)
			if want := limit.Amount(quota / 100 / nodes); got > want {
				t.Errorf("outage %d: key %d got %d more tokens at one node, want at most %d", outage, key, got, want)
			}
			if got > 0 {
				withShare++
			}
		}
		p.heal()
	}
	if withShare == 0 {
		t.Error("no key got a share, so the node knew all counts")
	}
}

// The backup knows that the quota is used up.
func TestABackupGivesAUsedUpClientNoShare(t *testing.T) {
	p := newPool(t, 1, 2, bucket(3000, month, 3000))
	p.policy = lease.LocalShare
	key := p.keyOwnedBy(p.nodes[1], 0)
	p.nodes[1].request(key, 3000)
	p.world.Run(10 * sec)
	p.split(1)
	p.world.Run(detection + 100*ms)
	if got := p.nodes[0].admittedOf(key, 50); got > 0 {
		t.Errorf("the backup admitted %d requests, want none", got)
	}
}

func TestTheWindowBoundsFramesToASilentOwner(t *testing.T) {
	const keys = 10_000
	p := newPool(t, 1, 2, bucket(100, sec, 100))
	p.policy = lease.Deny
	asker, owner := p.nodes[0], p.nodes[1]
	p.world.Attach(owner.name, func(string, []byte) {})
	before := asker.sim.Traffic().FramesOut
	for i, key := 0, uint64(0); i < keys; i, key = i+1, key+1 {
		key = p.keyOwnedBy(owner, key)
		asker.request(key, 1)
	}
	sentWithin := func(d limit.Span) (frames uint64) {
		p.world.Run(d)
		frames = asker.sim.Traffic().FramesOut - before
		before = asker.sim.Traffic().FramesOut
		return frames
	}
	const window = 45 // frames for 1024 Asks
	if got := sentWithin(20 * ms); got == 0 || got > window {
		t.Errorf("%d frames in the first 20 ms, want 1 to %d", got, window)
	}
	// The window is sent again at most every 25 ms, and less often after 100 ms.
	if got := sentWithin(480 * ms); got > 12*window {
		t.Errorf("%d frames until the owner counts as silent, want at most %d", got, 12*window)
	}
	if got := sentWithin(sec); got > window {
		t.Errorf("%d frames in the second after that, want at most %d", got, window)
	}
}

// A node with an outdated view asks a node that no longer owns the key, and gets no answer. That node still owns other keys.
func TestAFormerOwnerDoesNotCountAsUnreachable(t *testing.T) {
	p := newPool(t, 1, 3, bucket(100, month, 100))
	p.policy = lease.Admit
	asker, former := p.nodes[0], p.nodes[1]
	var keys []uint64
	for key := uint64(0); len(keys) < 50; key++ {
		key = p.keyOwnedBy(former, key)
		keys = append(keys, key)
	}
	newcomer := p.join()
	for _, m := range p.nodes[1:] {
		m.updateView()
	}
	p.world.Run(2 * sec)
	moved := keys[slices.IndexFunc(keys, func(k uint64) bool { return p.owner(k) == newcomer })]
	kept := keys[slices.IndexFunc(keys, func(k uint64) bool { return p.owner(k) == former })]
	former.request(kept, 100)
	p.world.Run(sec)

	asker.request(moved, 1)
	p.world.Run(10 * ms)
	asker.updateView()
	p.world.Run(2 * sec)
	if got := asker.admittedOf(kept, 10); got > 0 {
		t.Errorf("%d requests of a client without tokens were admitted, although its owner can be reached", got)
	}
}

// A share admits a request while it has one token, so a cost that comes after the work can overdraw it.
func TestAChangeOfPlanKeepsTheDebtOfAShare(t *testing.T) {
	const perSecond = limit.Amount(month / sec)
	plans := []decide.Params{bucket(4*perSecond, month, 3000).ChargeAlways(), bucket(6*perSecond, month, 6000).ChargeAlways()}
	p := newPool(t, 1, 2, plans[0])
	p.policy = lease.LocalShare
	key := p.keyOwnedBy(p.nodes[1], 0)
	p.split(1)
	p.world.Run(detection + 100*ms)
	m := p.nodes[0]
	admits := func(plan int, cost limit.Amount) bool {
		c := lease.Charge{ID: id(key), Params: &plans[plan], Cost: cost}
		m.node.Take(m.sim.Now(), &c, nil)
		return c.Outcome == lease.Admitted
	}
	if !admits(0, 0) {
		t.Fatal("the node has no share")
	}
	admits(0, 1000)
	for _, plan := range []int{1, 1, 0, 0} {
		p.world.Run(sec)
		if admits(plan, 0) {
			t.Errorf("plan %d admits a client that has overdrawn its share", plan)
		}
	}
}
