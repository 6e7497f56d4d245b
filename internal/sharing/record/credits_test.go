package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

func pack() *Rule { return ruleOf(decide.CalendarWindow(500, decide.Never)) }

func TestSpentCreditsSurviveCheckpointsAndPurchases(t *testing.T) {
	n := lone(0)
	n.take(start, pack(), 200)
	now := start
	for range 1100 {
		now = now.Add(day)
		n.sweepAt(now)
	}
	expectUsed(t, n, now, pack(), 200)
	if rs := n.entriesOf(key); len(rs) != 1 || rs[0].kind != checkpoint || rs[0].expires() != maxTime {
		t.Errorf("the record is %+v, want one checkpoint that never expires", rs)
	}
	if more := pack().With(700, 1); n.take(now, more, 501) || !n.take(now, more, 500) {
		t.Error("a second purchase of 200 must leave exactly 500")
	}
}

func TestAFullNodeKeepsSpentCreditsAndBeginsNoFurtherPack(t *testing.T) {
	const maxRecords = 2048
	plan := &memquota.Plan{}
	n := New(Options{Name: "n", Incarnation: 1, MaxRecords: maxRecords, Room: plan, Wake: func() {}, Hurry: func() {}})
	credits := pack()
	visits := NewRule(2, 0, fixed(10, day).Params, false)
	plan.SetLimits(map[uint64]memquota.Claim{credits.Limit: {Namespace: "shop", Period: day}, visits.Limit: {Namespace: "shop", Period: day}})
	var begun int
	for ; begun < 2*maxRecords && n.AdmitsCredits(start, keyOf(begun), credits); begun++ {
		n.Take(start, &Charge{Key: keyOf(begun), Rule: credits, Cost: 1})
	}
	if begun < maxRecords || begun == 2*maxRecords {
		t.Fatalf("%d packs were begun with room for %d records", begun, maxRecords)
	}
	for i := range 4 * maxRecords { // each of these records is worth more than a pack
		n.Take(start, &Charge{Key: keyOf(2*maxRecords + i), Rule: visits, Cost: 10})
	}
	for i := range begun {
		if len(n.entriesOf(keyOf(i))) == 0 || !n.AdmitsCredits(start, keyOf(i), credits) {
			t.Fatalf("pack %d was refilled, or cannot be spent any more", i)
		}
	}
}
