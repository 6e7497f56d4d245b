package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// afterCorrection returns a node that starts at some time, with the records that another one has stored.
func afterCorrection(t *testing.T, now limit.Instant, ahead *Node) *Node {
	n := lone(1)
	if err := n.Load(now, ahead.AppendPart(nil, PartOf(key))); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestUsageFromTheFutureCountsOnlyIfItWouldCountNow(t *testing.T) {
	noon := start.Add(12 * hour)
	for name, c := range map[string]struct {
		rule  *Rule
		ahead limit.Span
		want  limit.Amount
	}{
		"a later day":             {exact(fixed(100, day)), 2 * day, 0},
		"the same day":            {exact(fixed(100, day)), 2 * hour, 10},
		"a later month":           {monthly(100), 40 * day, 0},
		"the same month":          {monthly(100), 2 * day, 10},
		"credits":                 {pack(), 1000 * day, 10},
		"a short bucket":          {bucket(100, 2*minute), 2 * hour, 0},
		"a long bucket":           {bucket(100, 40*day), 2 * hour, 10},
		"a sliding window":        {sliding(100, hour), 2 * hour, 0},
		"a clock that is similar": {fixed(100, day), 20 * sec, 10},
	} {
		t.Run(name, func(t *testing.T) {
			ahead := lone(0)
			ahead.take(noon.Add(c.ahead), c.rule, 10)
			n := afterCorrection(t, noon, ahead)
			if n.HasFutureUsage() != (c.want == 0) {
				t.Errorf("it reports usage from the future: %v", n.HasFutureUsage())
			}
			left := c.rule.Params.Burst() - c.want
			if n.take(noon, c.rule, left+1) || !n.take(noon, c.rule, left-1) {
				t.Fatalf("the client has not %d tokens left", left)
			}
			if got := c.rule.Params.Burst() - n.entriesOf(key).used(noon, c.rule); got > 1 {
				t.Errorf("in a copy, %d tokens are left afterwards, want 1", got)
			}
		})
	}
}

func TestUsageCountsAgainWhenAClockThatWasBehindIsCorrected(t *testing.T) {
	rule := monthly(100)
	right := lone(0)
	right.take(start, rule, 60)
	behind := start.Add(-400 * day)
	n := afterCorrection(t, behind, right)
	n.take(behind, rule, 5)
	for i := range limit.Span(3) {
		n.sweepAt(behind.Add(i * day))
	}
	n.take(behind.Add(3*day), rule, 5)
	expectUsed(t, n, start.Add(hour), rule, 60)
}

func TestUsageFromTheFutureIsOnlyBilledWhenItsTimeComes(t *testing.T) {
	rule := fixed(100, day)
	due := start.Add(2 * day)
	ahead := lone(0)
	ahead.take(due.Add(hour), rule, 100)
	stale := ahead.entriesOf(key)
	n := afterCorrection(t, start, ahead)
	n.sweepAt(start)
	n.sweepAt(due.Add(-voidTime))
	n.learn(due, stale)
	expectUsed(t, n, due.Add(2*hour), rule, 0)
	if n.billed() != 100 {
		t.Errorf("%d tokens are billed, want 100", n.billed())
	}
}

func TestABanFromTheFutureNeverApplies(t *testing.T) {
	rule := fixed(100, day)
	ban := NewBan(rule.Limit, hour, 0)
	then := start.Add(2 * day)
	ahead := lone(0)
	ahead.take(then, rule, 100)
	if ahead.BanIfUsedUp(then, key, rule, ban, 1) == 0 {
		t.Fatal("the client is not banned")
	}
	n := afterCorrection(t, start, ahead)
	if left := n.Banned(start, key, ban); left > 0 {
		t.Errorf("after the correction, the client is banned for %v", left.Duration())
	}
	n.sweepAt(start)
	n.sweepAt(ban.countsFrom(then).Add(-voidTime))
	if left := n.Banned(then, key, ban); left > 0 {
		t.Errorf("two days later, the client is banned for %v", left.Duration())
	}
}

func TestAStoredLevelFromTheFutureGivesWay(t *testing.T) {
	rule := bucket(100, hour)
	levelAt := func(at limit.Instant, used limit.Amount) Level {
		return Level{Rule: rule, At: at, State: rule.Params.Debit(decide.State{}, at, used)}
	}
	l := levelAt(start.Add(day), 10)
	if !l.IsFuture(start) {
		t.Error("it counts")
	}
	l.Apply(&LevelChange{Level: levelAt(start, 30)})
	if l.IsFuture(start) || rule.Params.Used(l.State, start) != 30 {
		t.Errorf("after a change, the level is %+v", l)
	}
}

func TestAResetFromTheFutureVoidsNoLaterUsage(t *testing.T) {
	rule := exact(monthly(100))
	for name, c := range map[string]struct {
		after limit.Span
		want  limit.Amount
	}{"from the future": {2 * day, 10}, "of a similar clock": {10 * sec, 0}} {
		t.Run(name, func(t *testing.T) {
			ahead := lone(0)
			ahead.Reset(start.Add(c.after), key, rule)
			n := lone(1)
			n.SetStored(storedUntil(0, 0))
			n.take(start, rule, 10)
			for range 2 {
				n.learn(start, ahead.entriesOf(key))
			}
			expectUsed(t, n, start, rule, c.want)
			if n.billed() != 10 {
				t.Errorf("%d tokens are billed, want 10", n.billed())
			}
		})
	}
}

func TestABanThatWasLiftedInTheFutureCanBeginAgain(t *testing.T) {
	rule := fixed(100, day)
	ban := NewBan(rule.Limit, hour, 0)
	ahead := lone(0)
	ahead.LiftBan(start.Add(2*day), key, ban)
	n := afterCorrection(t, start, ahead)
	n.take(start, rule, 100)
	if left := n.BanIfUsedUp(start, key, rule, ban, 1); left != hour {
		t.Errorf("the client is banned for %v", left.Duration())
	}
}

func TestAllNodesKeepABanWhileTheirClocksAreBehind(t *testing.T) {
	rule := fixed(100, day)
	ban := NewBan(rule.Limit, hour, 0)
	c := newTrio(t, rule)
	then := c.Now().Add(2 * day)
	right := lone(9)
	right.take(then, rule, 100)
	right.BanIfUsedUp(then, key, rule, ban, 1)
	for _, m := range c.members {
		if err := m.Load(c.Now(), right.AppendPart(nil, PartOf(key))); err != nil {
			t.Fatal(err)
		}
	}
	c.Run(5 * minute)
	for i, m := range c.members {
		if m.Banned(then, key, ban) == 0 {
			t.Errorf("after the correction, node %d has no ban", i)
		}
	}
}
