package record

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

// poolWith returns a lone node whose version of a Global limit has some rules.
func poolWith(number int, rules ...*Rule) *Node {
	n := lone(number)
	n.SetOwnRules(NewOwnRules(rules))
	return n
}

// exchange gives each of two pools the entries of the other.
func exchange(now limit.Instant, a, b *Node) {
	a.learn(now, b.entriesOf(key))
	b.learn(now, a.entriesOf(key))
}

func expectCounted(t *testing.T, n *Node, now limit.Instant, rule *Rule, want limit.Amount) {
	t.Helper()
	if got := rule.Params.Used(n.Look(now, key, rule), now); got != want {
		t.Errorf("after %v, %d tokens count, want %d", now.Sub(start).Duration(), got, want)
	}
}

func TestAnotherVersionResetsNoQuota(t *testing.T) {
	month := exact(monthly(1000))
	for name, other := range map[string]*Rule{
		"a shorter window": exact(fixed(1000, 61*sec)), "a bucket": bucket(2000, hour), "a sliding window": sliding(50, hour), "a lower quota": exact(monthly(10)),
	} {
		t.Run(name, func(t *testing.T) {
			eu, us := poolWith(0, month), poolWith(1, other)
			eu.take(start, month, 1000)
			exchange(start, eu, us)
			us.take(start.Add(sec), other, 1)
			for _, after := range []limit.Span{sec, 3 * hour, 2 * day, 5 * day} { // checkpoints replace the cells
				now := start.Add(after)
				exchange(now, eu, us)
				us.take(now, other, 1)
				us.sweepAt(now)
				eu.sweepAt(now)
				now = now.Add(2 * hour)
				expectCounted(t, eu, now, month, 1000)

				stored := slices.Concat(us.entriesOf(key), eu.entriesOf(key))
				for range 2 {
					restarted := poolWith(2, month)
					restarted.learn(now, stored)
					expectCounted(t, restarted, now, month, 1000)
					slices.Reverse(stored)
				}
			}
			expectCounted(t, eu, start.Add(31*day), month, 0)
		})
	}
}

func TestEachPoolCountsAllUsageByItsOwnVersion(t *testing.T) {
	month := monthly(1000)
	hourly := fixed(5000, hour)
	eu, us := poolWith(0, month), poolWith(1, hourly)
	step := func(after limit.Span, n *Node, rule *Rule, cost, inEU, inUS limit.Amount) {
		t.Helper()
		now := start.Add(after)
		n.take(now, rule, cost)
		exchange(now, eu, us)
		expectCounted(t, eu, now, month, inEU)
		expectCounted(t, us, now, hourly, inUS)
	}
	step(0, eu, month, 100, 100, 100)
	step(minute, us, hourly, 200, 300, 300)
	step(2*hour, us, hourly, 30, 330, 30)
	step(4*hour, eu, month, 1, 331, 1)
	step(6*hour, us, hourly, 4000, 1000, 4000)

	// The other version leaves no debt. And a refund of tokens that did not count returns none.
	step(7*hour, us, hourly, 500, 1000, 500)
	second := poolWith(2, hourly)
	second.learn(start.Add(7*hour), us.entriesOf(key))
	second.take(start.Add(7*hour), hourly, -500)
	eu.learn(start.Add(7*hour), second.entriesOf(key))
	expectCounted(t, eu, start.Add(7*hour), month, 1000)
	expectCounted(t, eu, start.Add(31*day), month, 0)
}

func TestAChangeOfAGlobalLimitConvertsLikeAnyOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		global := lone(0)
		plain := lone(0)
		now := start
		for range 2 {
			rule := drawRule(t)
			global.SetOwnRules(NewOwnRules([]*Rule{rule}))
			for range rapid.IntRange(1, 10).Draw(t, "steps") {
				now = now.Add(drawPause(t, rule))
				cost := drawCost(t, rule)
				global.take(now, rule, cost)
				plain.take(now, rule, cost)
				got, want := global.entriesOf(key).read(now, limit.Never, global.own.Load()), plain.entriesOf(key).read(now, limit.Never, nil)
				if got.state != want.state {
					t.Fatalf("the state is %v, want %v", got.state, want.state)
				}
			}
		}
	})
}

func TestAnOverrideOfTheOwnVersionApplies(t *testing.T) {
	month := monthly(1000)
	hourly := NewRule(1, 1, fixed(1000, hour).Params, false)
	n := poolWith(0, month, hourly)
	n.take(start, month, 1000)
	n.take(start.Add(sec), hourly, 1)
	n.sweepAt(start.Add(minute)) // drops the cached level
	expectCounted(t, n, start.Add(hour), hourly, 0)
}
