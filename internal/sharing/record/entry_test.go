package record

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// history is a random life of one counter at three nodes, which exchange entries now and then.
type history struct {
	rule     *Rule
	now      limit.Instant
	nodes    []*Node
	tickets  []*Ticket
	versions entries // of all entries that any node has ever had
}

type action uint8

const (
	charges action = iota
	exchanges
	reserves
	reservesAndKeeps
	settles
	renews
	refunds
	resets
	imports
	raises
	compacts
)

var allActions = []action{charges, exchanges, reserves, reservesAndKeeps, settles, renews, refunds, resets, imports, raises, compacts}

func drawHistory(t *rapid.T, actions ...action) *history {
	h := &history{rule: drawRule(t), now: start, nodes: []*Node{lone(0), lone(1), lone(2)}}
	for range rapid.IntRange(1, 40).Draw(t, "steps") {
		h.now = h.now.Add(drawPause(t, h.rule))
		n := h.drawNode(t)
		h.do(t, n, rapid.SampledFrom(actions).Draw(t, "action"))
		h.versions = append(h.versions, n.entriesOf(key)...)
	}
	return h
}

func (h *history) drawNode(t *rapid.T) *Node { return h.nodes[rapid.IntRange(0, 2).Draw(t, "node")] }

func (h *history) do(t *rapid.T, n *Node, a action) {
	now := h.now
	rule := h.rule
	cost := drawCost(t, h.rule)
	switch a {
	case charges:
		n.Add(now, key, rule, cost)
	case refunds:
		n.Add(now, key, rule, -cost)
	case exchanges:
		n.learn(now, h.drawNode(t).entriesOf(key))
	case reserves, reservesAndKeeps:
		h.tickets = append(h.tickets, n.reserve(now, key, rule, cost, drawPause(t, rule), a == reservesAndKeeps))
	case settles, renews:
		if len(h.tickets) == 0 {
			return
		}
		if ticket := h.tickets[rapid.IntRange(0, len(h.tickets)-1).Draw(t, "ticket")]; a == settles {
			n.Settle(now, ticket, cost, nil)
		} else {
			n.Renew(now, ticket, now.Add(drawPause(t, rule)), nil)
		}
	case resets:
		n.Reset(now, key, rule)
	case imports:
		n.Import(now, key, rule, rapid.Uint64Range(1, 2).Draw(t, "file"), now, cost)
	case raises:
		n.Raise(now, key, rule, rule.Params.Debit(decide.State{}, now, cost))
	case compacts:
		n.with(key, func(_ *shard, r *record) {
			if before := r.entries.horizon(now, true); before > 0 {
				n.replace(now, r, before)
			}
		})
	}
}

func TestEntriesMergeInAnyOrderAndAnyNumberOfTimes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, allActions...)
		want := merged(h.versions)
		shuffled := rapid.Permutation(h.versions).Draw(t, "order")
		cut := rapid.IntRange(0, len(shuffled)).Draw(t, "cut")
		for _, got := range []entries{merged(shuffled), merged(merged(shuffled[cut:]), merged(shuffled[:cut])), merged(want, shuffled)} {
			expectSameLevel(t, h.now, h.rule, got, want)
			if !slices.IsSortedFunc(got, func(a, b entry) int { return a.compare(&b) }) {
				t.Fatal("the entries are not in order")
			}
		}
		for i := range shuffled {
			if _, changed := want.merge(&shuffled[i]); changed {
				t.Fatalf("a repeated entry is news, so nodes would pass it on for ever: %+v", shuffled[i])
			}
		}
	})
}

func TestTheFirstSettlementWins(t *testing.T) {
	rule := monthly(1000)
	writer := lone(0)
	a := lone(1)
	b := lone(2)
	c := lone(3)
	ticket := writer.reserve(start, key, rule, 100, minute, false)
	a.Settle(start.Add(sec), ticket, 30, nil)
	b.Settle(start.Add(sec), ticket, 40, nil) // at the same time, the higher cost wins
	c.Settle(start.Add(2*sec), ticket, 70, nil)
	c.Renew(start.Add(3*sec), ticket, start.Add(hour), nil)
	all := slices.Concat(writer.entriesOf(key), a.entriesOf(key), b.entriesOf(key), c.entriesOf(key))
	for range 2 {
		if got := merged(all).used(start.Add(4*sec), rule); got != 40 {
			t.Errorf("%d tokens count, want 40", got)
		}
		slices.Reverse(all)
	}
}

// A node that has missed a reset makes a checkpoint at the same place as one that knows it.
func TestAVoidCheckpointDoesNotDisplaceAValidOne(t *testing.T) {
	rule := monthly(1000)
	writer := lone(0)
	writer.Add(start, key, rule, 500)
	beforeReset := writer.entriesOf(key)
	writer.Reset(start.Add(hour), key, rule)
	writer.Add(start.Add(2*hour), key, rule, 30)
	now := start.Add(3 * day)
	informed := writer.entriesOf(key)
	uninformed := merged(beforeReset, informed[1:])
	informed.compact(now, informed.horizon(now, true), nil)
	uninformed.compact(now, uninformed.horizon(now, true), nil)
	for _, rs := range []entries{merged(informed, uninformed), merged(uninformed, informed), merged(uninformed, informed[1:], informed[:1])} {
		if got := rs.used(now, rule); got != 30 {
			t.Errorf("%d tokens count, want the 30 after the reset", got)
		}
	}
}

func TestAResetVoidsUsageAndHolds(t *testing.T) {
	rule := monthly(1000)
	ahead := lone(0)
	n := lone(1)
	ticket := ahead.reserve(start.Add(300*ms), key, rule, 100, minute, true)
	n.learn(start, ahead.entriesOf(key))
	n.Add(start, key, rule, 50)
	n.Reset(start, key, rule)
	n.Add(start, key, rule, 7)
	n.Settle(start.Add(sec), ticket, 80, nil)
	n.learn(start.Add(sec), ahead.entriesOf(key))
	expectUsed(t, n, start.Add(sec), rule, 7)
}

func TestAnImportReplacesEarlierOnesOfItsFile(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	now := start.Add(3 * day)
	for range 2 {
		n.Import(now, key, rule, 1, start, 10)
		n.Import(now, key, rule, 1, start.Add(2*day), 25)
		n.Import(now, key, rule, 1, start.Add(2*day+hour), 30)
		n.Import(now, key, rule, 2, start, 100)
		expectUsed(t, n, now, rule, 130)
	}
}

func TestRaiseKeepsTheHighestCount(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	for i, tokens := range []limit.Amount{40, 60, 50} {
		now := start.Add(hour + limit.Span(i)*600*ms)
		n.Raise(now, key, rule, rule.Params.Debit(decide.State{}, now, tokens))
		n.Add(now, key, rule, 1)
	}
	expectUsed(t, n, start.Add(2*hour), rule, 63)
}

// Another node began to record in the previous window.
func TestRaiseLeavesOutTheCellsOfThePreviousWindow(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	end := rule.Params.WindowEnd(start)
	n.Add(end.Add(-100*ms), key, rule, 3)
	n.Add(end.Add(100*ms), key, rule, 2)
	now := end.Add(200 * ms)
	n.Raise(now, key, rule, rule.Params.Debit(decide.State{}, now, 5))
	expectUsed(t, n, now, rule, 7)
}
