package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// january returns noon of a day in January 2027. Later months follow after the 31st.
func january(date int) limit.Instant { return start.Add(limit.Span(date-1)*day + 12*hour) }

func fromDay(startDay int) *Rule { return monthly(1000).With(1000, startDay) }

func TestUsageEndsOnTheNewStartDay(t *testing.T) {
	for name, c := range map[string]struct {
		newDay, calls, asks int // days; the client uses 900 on the 12th, in a period from the 10th
		want                limit.Amount
	}{
		"before an earlier day":            {newDay: 29, asks: 28, want: 900},
		"after it":                         {newDay: 29, asks: 30, want: 0},
		"after it, with a call in between": {newDay: 29, calls: 20, asks: 30, want: 0},
		"before a later day":               {newDay: 11, calls: 20, asks: 31 + 10, want: 900},
		"after that day":                   {newDay: 11, calls: 20, asks: 31 + 11, want: 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := lone(1)
			n.take(january(12), fromDay(10), 900)
			if c.calls > 0 {
				n.take(january(c.calls), fromDay(c.newDay), 0)
			}
			expectUsed(t, n, january(c.asks), fromDay(c.newDay), c.want)
			n.take(january(c.asks), fromDay(c.newDay), 1)
			expectUsed(t, n, january(c.asks), fromDay(c.newDay), c.want+1)
		})
	}
}

func TestARecentUseKeepsTheUsageUnderANewStartDay(t *testing.T) {
	n := lone(1)
	now := january(20)
	n.take(january(12), fromDay(10), 900)
	n.take(now, fromDay(10), 1)
	for i, startDay := range []int{15, 10, 15, 10} { // the cell of each day becomes the latest one again
		now = now.Add(minute)
		n.take(now, fromDay(startDay), 1)
		expectUsed(t, n, now, fromDay(startDay), limit.Amount(902+i))
	}
}

func TestChangeRuleActsLikeARequestAtThatTime(t *testing.T) {
	n := lone(1)
	n.take(january(12), fromDay(10), 900)
	n.ChangeRule(january(20), key, fromDay(15), true)
	expectUsed(t, n, january(31+14), fromDay(15), 900)
	expectUsed(t, n, january(31+15), fromDay(15), 0)
}

func TestTokensThatAreSetAsideEndWithTheNewPeriod(t *testing.T) {
	for _, c := range []struct {
		newDay, asks int
		want         limit.Amount
	}{{29, 28, 900}, {29, 29, 0}, {11, 31 + 10, 900}, {11, 31 + 11, 0}} {
		n := lone(1)
		n.take(january(12), fromDay(10), 900)
		n.take(january(20), fromDay(10).With(100, c.newDay), 0)
		expectUsed(t, n, january(c.asks), fromDay(c.newDay), c.want)
	}
}

func TestABalanceHasTheUsageAboveALowerNumber(t *testing.T) {
	n := lone(1)
	n.take(january(12), monthly(1000), 850)
	n.reserve(january(12), key, monthly(1000), 50, day, false)
	if b := n.Balance(january(12), key, monthly(100)); b.Used != 850 || b.Held != 50 || b.Remaining != 0 {
		t.Errorf("the balance is %+v, want 850 used and 50 held", b)
	}
}

// Cells count in the order of their last use, and the one that has marked the change may be used again.
func TestUsageGoesOnAfterTheOldDayWhicheverCellIsUsedLast(t *testing.T) {
	n, other := lone(1), lone(2)
	midnight := start.Add(9 * day)
	n.take(january(5), fromDay(10), 900)
	n.ChangeRule(midnight.Add(-minute), key, fromDay(20), true)
	other.learn(midnight, n.entriesOf(key))
	other.take(midnight.Add(minute), fromDay(20), 10)
	n.learn(midnight.Add(minute), other.entriesOf(key))
	n.with(key, func(_ *shard, r *record) { // in a zone other than UTC, its slice goes on after midnight
		for i := range r.entries {
			if marker := &r.entries[i]; marker.own && marker.rule.Params.StartDay() == 20 {
				marker.add(midnight.Add(2*minute), 10)
			}
		}
	})
	expectUsed(t, n, midnight.Add(3*minute), fromDay(20), 920)
}

func TestAChangeAtAnUnknownTimeCountsFromTheLastUse(t *testing.T) {
	for newDay, want := range map[int]limit.Amount{11: 900, 15: 0} {
		n := lone(1)
		n.take(january(12), fromDay(10), 900)
		n.ChangeRule(january(20), key, fromDay(newDay), false)
		expectUsed(t, n, january(31+10), fromDay(newDay), want)
	}
}

func TestARefundBeforeADowngradeFreesNoTokenAfterIt(t *testing.T) {
	n := lone(1)
	n.take(january(12), monthly(1000), 420)
	n.Add(january(13), key, monthly(1000), -50)
	n.take(january(13).Add(hour), monthly(300), 0)
	if b := n.Balance(january(14), key, monthly(300)); b.Used != 370 || b.Remaining != 0 {
		t.Errorf("the balance is %+v, want 370 used and none left", b)
	}
}

func TestADayThatReturnsGetsANewCell(t *testing.T) {
	for pause, want := range map[limit.Span]int{sec: 2, 2 * minute: 3} {
		n := lone(1)
		n.take(january(12), fromDay(10), 900)
		n.take(january(12).Add(sec), fromDay(20), 1)
		n.take(january(12).Add(sec+pause), fromDay(10), 1)
		n.take(january(12).Add(2*sec+pause), fromDay(10), 1)
		if got := len(n.entriesOf(key)); got != want {
			t.Errorf("after %v, the record has %d cells, want %d", pause, got, want)
		}
	}
}

func TestAHoldThatHasExpiredKeepsItsRuleInUse(t *testing.T) {
	n := lone(1)
	n.reserve(january(12), key, fromDay(10), 50, hour, false)
	if n.RuleInUse(january(12).Add(2*hour), key) == nil {
		t.Error("a new start day would miss its settlement")
	}
}
