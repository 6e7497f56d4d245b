package record

import (
	"bytes"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func (n *Node) billed() limit.Amount {
	db := table{}
	db.put(n.everything()...)
	return db.billed()
}

func TestALateRefundIsBilledInItsOwnPeriod(t *testing.T) {
	n := lone(0)
	rule := monthly(100)
	february := start.Add(31 * day)
	n.take(february.Add(-sec), rule, 60)
	n.take(february, rule, -60)
	n.take(february.Add(sec), rule, 70)
	expectUsed(t, n, february.Add(sec), rule, 70)
	byPeriod := map[limit.Instant]limit.Amount{}
	for _, r := range n.everything() {
		byPeriod[r.PeriodStart] += r.Tokens
	}
	if byPeriod[start] != 60 || byPeriod[february] != 10 {
		t.Errorf("the periods have %v, want 60 and 10", byPeriod)
	}
}

func TestAnUndoneRefundIsNotBilled(t *testing.T) {
	n := lone(0)
	rule := monthly(100)
	n.take(start, rule, 10)
	c := Charge{Key: key, Rule: rule, Cost: -50}
	n.Take(start, &c)
	n.Undo(start, &c)
	expectUsed(t, n, start, rule, 10)
	if n.billed() != 10 {
		t.Errorf("%d tokens are billed, want 10", n.billed())
	}
}

// Release 0.3 reads the entries as if their rule had no flags.
func TestEntriesThatOnlyBillChangeNoLevelOfRelease03(t *testing.T) {
	n := lone(0)
	rule := monthly(100)
	n.take(start, rule, 10)
	n.Bill(start, key, rule, -500)
	n.Bill(start, key, rule, 70)
	n.Settle(start, n.reserve(start, key, rule.ForBills(), 5, minute, false), 8, nil)
	old := n.entriesOf(key)
	for i := range old {
		ours := old[i].export(key)
		old[i].rule = rule
		if theirs := old[i].export(key); ours.Tokens != theirs.Tokens && bytes.Compare(ours.Rank, theirs.Rank) <= 0 {
			t.Errorf("a database would keep %d tokens instead of %d", theirs.Tokens, ours.Tokens)
		}
	}
	if used := old.used(start, rule); used != 10 || n.billed() != -412 {
		t.Errorf("%d tokens count and %d are billed, want 10 and -412", used, n.billed())
	}
}

func TestEntriesThatOnlyBillDoNotDelayCheckpoints(t *testing.T) {
	n := lone(0)
	short := bucket(100, sec)
	long := monthly(100)
	now := start
	for range 3000 {
		now = now.Add(100 * ms)
		n.SetStored(&Stored{Pool: now})
		n.take(now, short, 1)
		n.Bill(now, key, long, 1)
		n.Tick(now, &recorder{})
	}
	if entries := len(n.entriesOf(key)); entries > 150 || n.billed() != 3000 {
		t.Errorf("the record has %d entries, and bills %d tokens", entries, n.billed())
	}
}

func TestEntriesThatOnlyBillWaitForTheDatabase(t *testing.T) {
	n := lone(0)
	rule := monthly(100)
	later := start.Add(2*day + 2*hour)
	n.Bill(start, key, rule, 7)
	n.take(later, rule, 1)
	for _, c := range []struct {
		stored limit.Instant
		want   limit.Amount
	}{{later.Add(-2 * hour), 8}, {later.Add(2 * hour), 1}} {
		n.SetStored(&Stored{Pool: c.stored})
		n.sweepAt(max(later, c.stored))
		if n.billed() != c.want {
			t.Errorf("the entries have %d tokens, want %d", n.billed(), c.want)
		}
	}
}

func TestHugeRefundsDoNotFillARecord(t *testing.T) {
	n := lone(0)
	for range maxBills + 1 {
		n.take(start, monthly(100), -limit.MaxAmount)
	}
	n.sweepAt(start)
	if len(n.entriesOf(key)) > maxBills {
		t.Errorf("the record has %d entries", len(n.entriesOf(key)))
	}
}

func TestAGlobalSettlementWaitsForAnEarlierOne(t *testing.T) {
	eu := lone(0)
	us := lone(1)
	rule := monthly(100)
	eu.SetStored(&Stored{Shared: true, GlobalLimits: map[uint64]bool{rule.Limit: true}})
	ticket := eu.reserve(start, key, rule, 90, minute, false)
	us.Settle(start.Add(ms), ticket, 40, nil)
	eu.Settle(start.Add(2*ms), ticket, 70, nil)
	eu.Tick(start.Add(sec), &recorder{})
	eu.learn(start.Add(sec), us.entriesOf(key))
	eu.sweepAt(start)
	if rs := eu.entriesOf(key); len(rs) != 1 || eu.billed() != 40 {
		t.Errorf("%d entries bill %d tokens, want 1 and 40", len(rs), eu.billed())
	}
}
