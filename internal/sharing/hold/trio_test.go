package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// moment is long enough for several retransmissions, and too short for any deadline of the protocol.
const moment = 100 * limit.Millisecond

// trio is a pool whose nodes are named by their roles for one key. Its network loses only what a test withholds.
type trio struct {
	*pool
	key                  limit.Key
	owner, backup, third *member
}

func newTrio(t *testing.T) *trio {
	t.Helper()
	p := newPool(t, 1, 3)
	p.world.Link = func(string, string) sim.Link { return sim.Link{Min: limit.Millisecond} }
	announce(changes{}, p.nodes...)
	p.world.Run(moment)
	return &trio{pool: p, key: countersOf(p.nodes[0], p.nodes[1], 1)[0], owner: p.nodes[0], backup: p.nodes[1], third: p.nodes[2]}
}

// newTrioBeforeTakeover returns a trio whose roles begin with the next view. Until then, the backup owns the key.
func newTrioBeforeTakeover(t *testing.T) *trio {
	t.Helper()
	p := newTrio(t)
	announce(changes{leaving: []*member{p.owner}}, p.nodes...)
	p.world.Run(moment)
	return p
}

func all(k hold.Kind) sim.Filter {
	return func(_, _ string, frame []byte) bool { return hold.Carries(frame, k) }
}

func (m *member) sends(k hold.Kind) sim.Filter {
	return func(from, _ string, frame []byte) bool { return from == m.name && hold.Carries(frame, k) }
}

func (m *member) receives(k hold.Kind) sim.Filter {
	return func(_, to string, frame []byte) bool { return to == m.name && hold.Carries(frame, k) }
}

// expectSoon runs the pool for a moment, and then checks the caller's result.
func (c *caller) expectSoon(what string, want hold.Result) {
	c.t.Helper()
	c.world.Run(moment)
	if c.result != want {
		c.t.Fatalf("%s: result %v, want %v", what, c.result, want)
	}
}
