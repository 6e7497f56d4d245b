package record

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// compacted returns a copy of a record after a sweep.
func (rs entries) compacted(now limit.Instant) entries {
	out := slices.Clone(rs)
	if before := out.horizon(now, true); before > 0 {
		out.compact(now, before, nil)
	}
	return out
}

func TestCompactionKeepsTheLevel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, charges, charges, exchanges, reserves, reservesAndKeeps, settles, renews, refunds, resets)
		want := merged(h.versions)
		got := want
		for range 4 {
			h.now = h.now.Add(drawPause(t, h.rule))
			got = got.compacted(h.now)
			expectSameLevel(t, h.now, h.rule, got, want)
			expectSameLevel(t, h.now, h.rule, merged(got, want), want)
		}
	})
}

// Without refunds and kept estimates, an old version or a partial copy never has more tokens than the record.
func TestOldEntriesAndOtherCheckpointsAddNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, charges, charges, exchanges, reserves, compacts)
		cells := merged(slices.DeleteFunc(slices.Clone(h.versions), func(r entry) bool { return r.kind == checkpoint }))
		got := cells.compacted(h.now)
		for range 4 {
			h.now = h.now.Add(drawPause(t, h.rule))
			drawn := rapid.SliceOfN(rapid.IntRange(0, 1000), 0, 20).Draw(t, "entries")
			var partial entries
			for i := 0; i < len(drawn) && len(h.versions) > 0; i++ {
				partial = merged(partial, h.versions[drawn[i]%len(h.versions):][:1])
			}
			got = merged(got, partial.compacted(h.now), partial)
			expectSameLevel(t, h.now, h.rule, got, cells)
			got = got.compacted(h.now)
		}
	})
}

// One cell of a slice must wait for its hold, and another one refunds its tokens.
func TestACheckpointSplitsNoSlice(t *testing.T) {
	rule := monthly(1000)
	a := lone(0)
	b := lone(1)
	a.Add(start, key, rule, 1)
	b.Add(start.Add(hour), key, rule, 100)
	b.reserve(start.Add(hour), key, rule, 5, 3*day, false)
	a.learn(start.Add(2*hour), b.entriesOf(key))
	a.Add(start.Add(2*hour), key, rule, -60)
	now := start.Add(60 * hour)
	if got := a.entriesOf(key).compacted(now).used(now, rule); got != 46 {
		t.Errorf("%d tokens count, want 46", got)
	}
}

func TestABucketThatIsNeverFullKeepsItsFractions(t *testing.T) {
	rule := bucket(7, 5*day)
	n := lone(0)
	want := decide.State{}
	for now := start; now < start.Add(200*day); now = now.Add(5 * hour) {
		admitted := false
		want, admitted = rule.Params.Take(want, now, 1)
		if n.take(now, rule, 1) != admitted {
			t.Fatalf("after %v, one counter says admitted = %v", now.Sub(start).Duration(), admitted)
		}
		n.Tick(now.Add(hour), nil)
		if rs := n.entriesOf(key); len(rs) > 8 {
			t.Fatalf("the record has %d entries", len(rs))
		}
	}
}

// The writer is cut off from the keepers, so it absorbs none of the receipts of its cell.
func TestTooManyEntriesGetACheckpoint(t *testing.T) {
	rule := monthly(1_000_000)
	writer := lone(0)
	n := lone(1)
	for range maxEntries + 1 {
		ticket := writer.reserve(start, key, rule, 10, minute, false)
		writer.Settle(start, ticket, 2, nil)
		n.Settle(start, ticket, 2, nil)
	}
	n.Tick(start.Add(sweepTime), nil)
	expectUsed(t, n, start.Add(sweepTime), rule, 2*(maxEntries+1))
	if len(n.entriesOf(key)) > maxEntries/2+1 {
		t.Errorf("the record still has %d entries", len(n.entriesOf(key)))
	}
}

func TestDeletingARecordChangesNoLevel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, allActions...)
		rs := merged(h.versions)
		now := h.now
		for rs.endsAt(now, nil) > now {
			now = rs.endsAt(now, nil)
		}
		n := lone(9)
		n.Add(now, key, h.rule, drawCost(t, h.rule))
		expectSameLevel(t, now, h.rule, merged(rs, n.entriesOf(key)), n.entriesOf(key))
		if r := rs.read(now, limit.Never, nil); r.open > 0 {
			t.Fatalf("%d holds are open", r.open)
		}
	})
}

// Without the later entry, an old copy would bring the tokens back.
func TestARecordOutlivesTheUsageThatItCancels(t *testing.T) {
	rule := monthly(1000)
	for name, cancel := range map[string]func(*Node, *Ticket){
		"a reset":      func(n *Node, _ *Ticket) { n.Reset(start, key, rule) },
		"a settlement": func(n *Node, ticket *Ticket) { n.Settle(start, ticket, 0, nil) },
		"a refund":     func(n *Node, _ *Ticket) { n.Add(start.Add(hour), key, rule, -400) },
	} {
		n := lone(0)
		ticket := n.reserve(start, key, rule, 400, minute, true)
		old := n.entriesOf(key)
		cancel(n, ticket)
		n.Tick(start.Add(2*hour), nil)
		n.Tick(start.Add(3*hour), nil)
		if got := merged(n.entriesOf(key), old).used(start.Add(3*hour), rule); got != 0 {
			t.Errorf("after %s, an old copy brings back %d tokens", name, got)
		}
		for after := 30 * day; after <= 31*day; after += minLeap / 2 {
			n.Tick(start.Add(after), nil)
		}
		if n.Len() != 0 {
			t.Errorf("after %s, the record outlives its month", name)
		}
	}
}
