package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// takeFive charges or reserves 5 tokens of the counter key.
func (n *Node) takeFive(now limit.Instant, rule *Rule, reserves bool) *Charge {
	c := &Charge{Key: key, Rule: rule, Cost: 5}
	if reserves {
		c.Hold = &Hold{Deadline: now.Add(hour), Keeps: true}
	}
	n.Take(now, c)
	return c
}

func TestAnUndoneChargeLeavesNoRecordAnywhere(t *testing.T) {
	for _, reserves := range []bool{false, true} {
		c := newTrio(t, monthly(1000))
		for _, m := range c.members {
			first := m.takeFive(c.Now(), c.rule, reserves)
			second := m.takeFive(c.Now(), c.rule, reserves)
			m.Undo(c.Now(), first)
			m.Undo(c.Now(), second)
		}
		c.Run(activeTime + releaseInterval + sec)
		for _, m := range c.members {
			if m.Len() != 0 || len(m.disk) != 0 {
				t.Errorf("reserves %t: %s has %d records, and %d bytes on disk", reserves, m.name, m.Len(), len(m.disk))
			}
		}
	}
}

func TestAnUndoReachesPeersThatHaveTheCharge(t *testing.T) {
	for _, reserves := range []bool{false, true} {
		for role := range 3 {
			c := newTrio(t, monthly(1000))
			m := c.roles(key)[role]
			charge := m.takeFive(c.Now(), c.rule, reserves)
			c.Run(sec)
			c.expectCount("before the undo", c.owner, 5)
			m.Undo(c.Now(), charge)
			c.Run(sec)
			c.expectCount("after the undo", c.owner, 0)
			c.expectCount("after the undo", c.backup, 0)
		}
	}
}

func TestAnUndoCorrectsEveryKindOfCopy(t *testing.T) {
	part := PartOf(key)
	encodeRows := func(rows []Row) (b []byte) {
		for _, r := range rows {
			b = AppendData(b, r.Key, r.Data)
		}
		return b
	}
	for name, copyOf := range map[string]func(*Node) []byte{
		"a journal":    func(n *Node) []byte { return n.AppendChanges(nil) },
		"a backup":     func(n *Node) []byte { return n.AppendPart(nil, part) },
		"a write":      func(n *Node) []byte { return encodeRows(n.TakeChanges(nil, part, &Watch{Now: start})) },
		"a comparison": func(n *Node) []byte { return encodeRows(n.Export(nil, part, func(limit.Key) bool { return true })) },
		"a packed record": func(n *Node) []byte {
			n.with(key, func(sh *shard, r *record) {
				sh.dropActivity(r)
				r.unsaved = false
				r.unexported = false
				sh.pack(r)
			})
			return n.AppendPart(nil, part)
		},
		"a frame with grants": func(n *Node) (b []byte) {
			n.with(key, func(_ *shard, r *record) {
				r.grants = []grant{{writer: n.writer, tokens: 1, until: start.Add(hour)}}
				all := n.withGrants(r, &peer{}, 0)
				b = appendGroups(nil, key, all[:len(all)-1], nil)
			})
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			rule := monthly(1000)
			n := lone(0)
			n.saves = true
			n.SetStored(&Stored{Lists: true})
			reader := lone(1)
			expectInCopy := func(want limit.Amount) {
				if err := reader.Load(start, copyOf(n)); err != nil {
					t.Fatal(err)
				}
				expectUsed(t, reader, start, rule, want)
			}
			charge := n.takeFive(start, rule, false)
			expectInCopy(5)
			n.Undo(start, charge)
			expectInCopy(0)
		})
	}
}

func TestAnUndoKeepsTheChangeOfPlan(t *testing.T) {
	n := lone(0)
	n.take(start, fixed(100, day), 50)
	plan := monthly(1000)
	now := start.Add(hour)
	n.Undo(now, n.takeFive(now, plan, false))
	if got := n.LatestRule(now, key); !plan.equal(got) {
		t.Error("the client is back on its old plan")
	}
}

func TestAnUndoKeepsASettlementFinal(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	ticket := n.reserve(start, key, rule, 10, hour, false)
	charge := n.takeFive(start, rule, false)
	n.Settle(start, ticket, 0, nil)
	n.Undo(start, charge)
	n.Settle(start.Add(sec), ticket, 70, nil)
	expectUsed(t, n, start.Add(sec), rule, 0)
}

// The owner may grant an allowance while the only cell of the record is about to be undone.
func TestAnUndoKeepsTheGrantsToOthers(t *testing.T) {
	n := lone(0)
	charge := n.takeFive(start, exact(monthly(1000)), false)
	n.with(key, func(_ *shard, r *record) {
		r.grants = []grant{{writer: n.writer + 1, tokens: 1, until: start.Add(hour)}}
	})
	n.Undo(start, charge)
	if !n.HasEntries(key) {
		t.Error("the record is empty, so the sweep would remove its grant")
	}
}
