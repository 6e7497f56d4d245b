package record

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// rounding is the error of a bucket's level, in tokens: a cell has its time in whole nanoseconds.
const rounding = 0.001

func (rs entries) level(now limit.Instant, rule *Rule) float64 {
	r := rs.read(now, limit.Never, nil)
	r.convert(rule, now)
	return rule.Params.Level(r.state, now)
}

func TestOneWriterDecidesLikeOneCounter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := drawRule(t)
		n := lone(0)
		now := start
		want := decide.State{}
		p := &rule.Params
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(drawPause(t, rule))
			cost := drawCost(t, rule) * limit.Amount(rapid.IntRange(0, 4).Draw(t, "factor"))
			admitted := false
			want, admitted = p.Take(want, now, cost)
			if n.take(now, rule, cost) != admitted {
				t.Fatalf("one counter says admitted = %v for a cost of %d", admitted, cost)
			}
			if d := p.Level(want, now) - n.entriesOf(key).level(now, rule); d < -rounding || d > rounding {
				t.Fatalf("the record has %g tokens fewer than one counter", d)
			}
		}
	})
}

// Windows are exact. A bucket may be too strict by the refill of one slice. With refunds it may also be too
// lenient by that much, because a cell does not say when within its slice the bucket was full.
func TestSeveralWritersCountLikeOneCounter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := drawRule(t)
		nodes := []*Node{lone(0), lone(1), lone(2)}
		now := start
		want := decide.State{}
		all := entries{}
		p := &rule.Params
		refunds := rule.Params.Algorithm() != decide.Sliding && rapid.Bool().Draw(t, "refunds")
		strict := rounding
		lenient := rounding
		if p.Algorithm() == decide.Bucket {
			strict += float64(p.Burst()) / slicesPerBucket
			if refunds {
				lenient = strict + 1 // a refund may round the used tokens up
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(drawPause(t, rule))
			n := nodes[rapid.IntRange(0, 2).Draw(t, "node")]
			cost := drawCost(t, rule)
			admitted := false
			if refunds && rapid.Bool().Draw(t, "refund") {
				cost = -cost
			}
			n.learn(now, all)
			want, admitted = p.Take(want, now, cost)
			if admitted || p.ChargesAlways() {
				n.Add(now, key, rule, cost)
			}
			all = n.entriesOf(key)
			if d := p.Level(want, now) - all.level(now, rule); d < -lenient || d > strict {
				t.Fatalf("the record has %g tokens fewer than one counter, want %g to %g", d, -lenient, strict)
			}
		}
	})
}

func TestDebtsCarryOverWindows(t *testing.T) {
	for _, c := range []struct {
		name string
		rule *Rule
		want []limit.Amount // in each hour
	}{
		{"a budget repays all", budget(fixed(100, hour)), []limit.Amount{350, 250, 150, 50, 0}},
		{"Gossip repays one burst", fixed(100, hour), []limit.Amount{200, 100, 0}},
		{"Exact repays nothing", exact(fixed(100, hour)), []limit.Amount{100, 0}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b := lone(0), lone(1)
			a.Add(start, key, c.rule, 90)
			b.Add(start, key, c.rule, 260)
			a.learn(start, b.entriesOf(key))
			for i, want := range c.want {
				expectUsed(t, a, start.Add(limit.Span(i)*hour), c.rule, want)
			}
		})
	}
}

func TestAChangeOfTheRateConvertsLikeOneCounter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule := drawRule(t)
		n := lone(0)
		now := start
		want := decide.State{}
		for phase := range 2 {
			if phase > 0 {
				next := drawRule(t)
				now = now.Add(drawPause(t, rule))
				if !next.SamePeriods(rule) { // without a mark, the change would count from the last use
					n.with(key, func(sh *shard, r *record) { n.mark(now, sh, r, rule) })
					now++
				}
				want = decide.Rescale(want, now, &rule.Params, &next.Params)
				rule = next
				n.take(now, rule, 0)
			}
			for range rapid.IntRange(1, 20).Draw(t, "steps") {
				now = now.Add(drawPause(t, rule))
				cost := drawCost(t, rule)
				admitted := false
				want, admitted = rule.Params.Take(want, now, cost)
				if admitted || rule.Params.ChargesAlways() {
					n.Add(now, key, rule, cost)
				}
				// A conversion rounds up to whole tokens.
				if d := rule.Params.Level(want, now) - n.entriesOf(key).level(now, rule); d < -rounding || d > 1+rounding {
					t.Fatalf("in phase %d, the record has %g tokens fewer than one counter", phase, d)
				}
			}
		}
	})
}

func TestALoweredLimitRefillsAgain(t *testing.T) {
	old := monthly(10_000)
	lowered := bucket(60, hour)
	n := lone(0)
	n.Add(start, key, old, 5000)
	if n.take(start.Add(minute), lowered, 1) {
		t.Error("the change has granted a new quota")
	}
	expectUsed(t, n, start.Add(31*minute), lowered, 30)
	n.take(start.Add(31*minute), lowered, 5)
	expectUsed(t, n, start.Add(41*minute), lowered, 25)
}

// The cost that another node has reversed must not become room under the lower quota.
func TestARefundAfterARevertedRaiseFreesOnlyItsOwnTokens(t *testing.T) {
	usual, raised := monthly(200), monthly(400)
	a, b := lone(0), lone(1)
	a.Add(start, key, usual, 150)
	a.Add(start.Add(minute), key, raised, 8)
	a.Add(start.Add(2*minute), key, usual, 47)
	b.learn(start.Add(3*minute), a.entriesOf(key))
	b.Add(start.Add(3*minute), key, usual, -12)
	if got := b.entriesOf(key).used(start.Add(4*minute), usual); got != 193 {
		t.Errorf("%d tokens count, want 193", got)
	}
}

func TestARateThatReturnsRefillsAsBefore(t *testing.T) {
	slow := bucket(2400, day)
	fast := bucket(2400, 2*minute)
	n := lone(0)
	n.Add(start, key, slow, 2400)
	n.take(start.Add(sec), fast, 0)
	n.take(start.Add(2*sec), slow, 0)
	// The true count is 2280. A cell that is resumed may lose the refill of its slice, a thirtieth.
	if got := n.entriesOf(key).used(start.Add(hour), slow); got < 2280 || got > 2280+80 {
		t.Errorf("%d tokens count after an hour, want 2280 to 2360", got)
	}
}

// Overrides may select another rate for each request of one client.
func TestAlternatingRatesNeedOneCellEach(t *testing.T) {
	rules := []*Rule{monthly(1000), monthly(2000)}
	n := lone(0)
	for i := range 100 {
		n.take(start.Add(limit.Span(i)*sec), rules[i%2], 3)
	}
	expectUsed(t, n, start.Add(hour), rules[0], 300)
	if len(n.entriesOf(key)) != 2 {
		t.Errorf("the record has %d entries, want 2", len(n.entriesOf(key)))
	}
}

func TestRefundsBankNoTokens(t *testing.T) {
	for name, rule := range map[string]*Rule{"bucket": bucket(1000, 30*day), "sliding": sliding(1000, day), "monthly": monthly(1000)} {
		t.Run(name, func(t *testing.T) {
			n := lone(0)
			n.take(start, rule, 10)
			n.take(start, rule, -500)
			n.take(start, rule, 20)
			expectUsed(t, n, start, rule, 20)
		})
		t.Run(name+" with a hold", func(t *testing.T) {
			n := lone(0)
			n.take(start, rule, 10)
			ticket := n.reserve(start, key, rule, 300, minute, false)
			n.take(start, rule, -500)
			n.Settle(start, ticket, 0, nil)
			n.take(start, rule, 20)
			expectUsed(t, n, start, rule, 20)
		})
	}
}

func TestUndoLeavesNoTrace(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	n.take(start, rule, 100)
	for _, cost := range []limit.Amount{30, -30, -500, 0, 2000} {
		c := Charge{Key: key, Rule: rule, Cost: cost}
		n.Peek(start, &c)
		peeked := c
		n.Take(start, &c)
		if c.Admitted != peeked.Admitted || c.Reading != peeked.Reading {
			t.Errorf("a cost of %d: Take says %+v, and Peek %+v", cost, c, peeked)
		}
		n.Undo(start, &c)
		expectUsed(t, n, start, rule, 100)
	}
}

func TestABudgetChargesAReservationOnlyIfItFits(t *testing.T) {
	rule := budget(monthly(1000))
	n := lone(0)
	c := Charge{Key: key, Rule: rule, Cost: 1001, Reserve: true}
	n.Take(start, &c)
	if c.Admitted {
		t.Error("a reservation above the budget was admitted")
	}
	expectUsed(t, n, start, rule, 0)
}

func TestLeastLeftIsNeverAboveTheTokensLeft(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, allActions...)
		for _, n := range h.nodes {
			n.inspect(key, func(_ *shard, r *record) {
				least := r.entries.leastLeft()
				left := n.left(h.now, r)
				if least > left {
					t.Fatalf("at least %d tokens are left, but the level has %d", least, left)
				}
			})
		}
	})
}
