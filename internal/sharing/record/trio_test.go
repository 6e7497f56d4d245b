package record

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// moment is long enough for several retransmissions, and too short for any deadline of the protocol.
const moment = 100 * ms

// trio is a cluster whose nodes are named by their roles for the counter key. Its network loses only what a test withholds.
type trio struct {
	*cluster
	rule                 *Rule
	owner, backup, third *member
}

func newTrio(t *testing.T, rule *Rule) *trio {
	c := newCluster(t, 1, 3, goodLink)
	all := c.roles(key)
	return &trio{cluster: c, rule: rule, owner: all[0], backup: all[1], third: all[2]}
}

// newTrioBeforeTakeover returns a trio whose roles begin with the next view. The client has used 30 tokens of an Exact quota.
func newTrioBeforeTakeover(t *testing.T) *trio {
	c := newTrio(t, exact(monthly(1000)))
	c.moveKeyToBackup()
	c.charge(c.backup, 30)
	return c
}

// moveKeyToBackup lets the backup own the key until the next view.
func (c *trio) moveKeyToBackup() {
	c.owner.leaving = true
	c.sendViews()
	c.Run(sec)
	c.owner.leaving = false
}

// charge charges tokens at a node, and gives the change time to reach both keepers.
func (c *trio) charge(m *member, tokens limit.Amount) {
	m.Add(c.Now(), key, c.rule, tokens)
	c.Run(sec)
}

func (c *trio) expectCount(when string, m *member, want limit.Amount) {
	c.t.Helper()
	if got := m.used(key, c.rule); got != want {
		c.t.Fatalf("%s, %s counts %d tokens, want %d", when, m.name, got, want)
	}
}

// expectComplete checks whether the owner would grant tokens without asking for the record.
func (c *trio) expectComplete(when string, want bool) {
	c.t.Helper()
	if got := c.owner.view.Load().complete.Has(ring.Partition(key)); got != want {
		c.t.Fatalf("%s, the owner trusts its entries: %v, want %v", when, got, want)
	}
}

// carries reports whether a frame has a message of one of the given kinds.
func carries(data []byte, kinds ...messageKind) bool {
	var f frame
	err := f.decode(new(decoder), data)
	return err == nil && slices.ContainsFunc(f.messages, func(m message) bool { return slices.Contains(kinds, m.kind) })
}

func (m *member) sends(kinds ...messageKind) sim.Filter {
	return func(from, _ string, data []byte) bool { return from == m.name && carries(data, kinds...) }
}

func (m *member) receives(kinds ...messageKind) sim.Filter {
	return func(_, to string, data []byte) bool { return to == m.name && carries(data, kinds...) }
}
