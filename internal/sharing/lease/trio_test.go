package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// moment is long enough for several retransmissions, and too short for a lease or a takeover to end.
const moment = 100 * ms

// trio is a pool whose nodes are named by their roles for one key. Its network loses only what a test withholds.
type trio struct {
	*pool
	key                  uint64
	owner, backup, third *member
}

func newTrio(t *testing.T, params decide.Params) *trio { return trioOf(newPool(t, 1, 3, params)) }

// newRecordingTrio returns a trio whose counters have records.
func newRecordingTrio(t *testing.T, params decide.Params) *trio {
	p := newPool(t, 1, 0, params)
	p.rule = record.NewRule(1, 0, params, true)
	for range 3 {
		p.join()
	}
	p.sendViews()
	p.world.Run(sec)
	return trioOf(p)
}

func trioOf(p *pool) *trio {
	p.policy = lease.Deny
	r := &trio{pool: p, owner: p.nodes[0], backup: p.nodes[1], third: p.nodes[2]}
	for !r.ownedBy(r.owner) || !r.backup.node.BacksUp(id(r.key).Key) {
		r.key++
	}
	return r
}

// newTrioBeforeTakeover returns a trio whose roles begin with the next view. Until then, the backup owns the key. The
// client has used 30 tokens of a quota of 100.
func newTrioBeforeTakeover(t *testing.T) *trio {
	p := newTrio(t, quota(100))
	p.owner.leaving = true
	p.sendViews()
	p.world.Run(2 * moment)
	p.expectOutcome(p.backup, 30, lease.Admitted)
	p.owner.leaving = false
	return p
}

// sidelineThird takes all partitions from the third node before a takeover, so that no hand-over delays its Confirms.
func (p *trio) sidelineThird() {
	p.owner.leaving = true
	p.third.leaving = true
	p.sendViews()
	p.world.Run(2 * moment)
	p.owner.leaving = false
}

// quota returns a limit that does not refill during a test.
func quota(tokens limit.Amount) decide.Params { return bucket(tokens, month, tokens) }

func all(k lease.Kind) sim.Filter {
	return func(_, _ string, frame []byte) bool { return lease.Carries(frame, k) }
}

func (m *member) sends(k lease.Kind) sim.Filter {
	return func(from, _ string, frame []byte) bool { return from == m.name && lease.Carries(frame, k) }
}

func (m *member) receives(k lease.Kind) sim.Filter {
	return func(_, to string, frame []byte) bool { return to == m.name && lease.Carries(frame, k) }
}

func (p *trio) ownedBy(m *member) bool { return m.node.Owns(id(p.key).Key) }

func (p *trio) expectOwns(when string, m *member, want bool) {
	p.t.Helper()
	if got := p.ownedBy(m); got != want {
		p.t.Fatalf("%s, %s owns the key: %v, want %v", when, m.name, got, want)
	}
}

// expectOutcome sends a request to a node, and waits for its outcome.
func (p *trio) expectOutcome(m *member, cost limit.Amount, want lease.Outcome) {
	p.t.Helper()
	r := m.request(p.key, cost)
	p.world.Run(lease.Patience)
	if got := r.charge.Outcome; got != want {
		p.t.Fatalf("a request for %d tokens at %s has the outcome %v, want %v", cost, m.name, got, want)
	}
}

// expectLedger checks the tokens that are left and leased at m, which must own the key.
func (p *trio) expectLedger(when string, m *member, left, leased limit.Amount) {
	p.t.Helper()
	p.expectOwns(when, m, true)
	gotLeft, _ := m.node.Level(m.sim.Now(), id(p.key))
	gotLeased := m.node.Leased(m.sim.Now(), id(p.key).Key)
	if gotLeft != left || gotLeased != leased {
		p.t.Fatalf("%s, %d tokens are left and %d leased, want %d and %d", when, gotLeft, gotLeased, left, leased)
	}
}

// leaseUnreported makes the owner lease tokens to the third node, and withholds all later Asks of that node.
func (p *trio) leaseUnreported(tokens limit.Amount) (reports *sim.Tap) {
	p.t.Helper()
	p.third.request(p.key, tokens)
	p.world.Run(ms / 4) // the first Ask is on its way
	reports = p.world.Withhold(p.t, p.third.sends(lease.KindAsk))
	p.world.Run(lease.Patience)
	return reports
}
