package record

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

const (
	start = limit.Instant(1_798_761_600 * limit.Second) // 1 January 2027

	ms, sec, minute, hour, day = limit.Millisecond, limit.Second, limit.Minute, limit.Hour, limit.Day
)

// key is the counter of tests that need only one.
var key = keyOf(0)

func keyOf(i int) limit.Key {
	x := uint64(i+1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>29) * 0xbf58476d1ce4e5b9
	return limit.Key{Hi: x ^ x>>32, Lo: x * 0x94d049bb133111eb}
}

func ruleOf(p decide.Params, err error) *Rule {
	if err != nil {
		panic(err)
	}
	return NewRule(1, 0, p, false)
}

func bucket(n limit.Amount, per limit.Span) *Rule  { return ruleOf(decide.TokenBucket(n, per, n)) }
func sliding(n limit.Amount, per limit.Span) *Rule { return ruleOf(decide.SlidingWindow(n, per)) }
func fixed(n limit.Amount, per limit.Span) *Rule   { return ruleOf(decide.FixedWindow(n, per)) }
func monthly(n limit.Amount) *Rule                 { return ruleOf(decide.CalendarWindow(n, decide.Month)) }

func budget(r *Rule) *Rule { return NewRule(r.Limit, r.Variant, r.Params.ChargeAlways(), r.Exact) }
func exact(r *Rule) *Rule  { return NewRule(r.Limit, r.Variant, r.Params, true) }

func drawRule(t *rapid.T) *Rule {
	n := rapid.SampledFrom([]limit.Amount{3, 100, 3000, 1_000_000}).Draw(t, "requests")
	per := rapid.SampledFrom([]limit.Span{2 * minute, 7 * hour, 40 * day}).Draw(t, "per")
	rule := []*Rule{bucket(n, per), sliding(n, per), fixed(n, per), monthly(n), inZone(n*1_000_000, decide.Month, 31, "Australia/Lord_Howe")}[rapid.IntRange(0, 4).Draw(t, "algorithm")]
	if rapid.Bool().Draw(t, "always") {
		return budget(rule)
	}
	return rule
}

// drawPause returns a time within a slice, across some slices, or across windows.
func drawPause(t *rapid.T, rule *Rule) limit.Span {
	unit := rule.Params.Period() / rapid.SampledFrom([]limit.Span{3000, 300, 30, 7}).Draw(t, "unit")
	return ms + unit*limit.Span(rapid.IntRange(0, 9).Draw(t, "units"))
}

// drawCost returns at least 1 token, and at most a third of the burst.
func drawCost(t *rapid.T, rule *Rule) limit.Amount {
	part := rapid.SampledFrom([]limit.Amount{1000, 100, 3}).Draw(t, "part")
	return limit.Amount(rapid.Int64Range(1, max(1, int64(rule.Params.Burst()/part))).Draw(t, "cost"))
}

// lone returns a node without peers. Nodes with different numbers are different writers.
func lone(number int) *Node {
	return New(Options{Name: limit.NodeID(fmt.Sprint("node-", number)), Incarnation: 1, MaxRecords: 1 << 20, Wake: func() {}, Hurry: func() {}})
}

// entriesOf returns a copy of the entries of a counter, as another node would receive them.
func (n *Node) entriesOf(k limit.Key) (out entries) {
	var d decoder
	n.inspect(k, func(_ *shard, r *record) {
		for b := wire.NewReader(appendGroups(nil, k, r.entries, nil)); b.Len() > 0; {
			_, out = d.group(&b, out)
			if b.Failed() {
				panic("a node cannot read its own entries")
			}
		}
	})
	return out
}

// learn merges entries of the counter key.
func (n *Node) learn(now limit.Instant, rs entries) {
	if _, err := n.Restore(now, appendGroups(nil, key, rs, nil)); err != nil {
		panic(err)
	}
}

// take returns whether a cost for the counter key is admitted.
func (n *Node) take(now limit.Instant, rule *Rule, cost limit.Amount) bool {
	c := Charge{Key: key, Rule: rule, Cost: cost}
	n.Take(now, &c)
	return c.Admitted
}

func (n *Node) reserve(now limit.Instant, k limit.Key, rule *Rule, estimate limit.Amount, timeout limit.Span, keeps bool) *Ticket {
	h := Hold{Deadline: now.Add(timeout), Keeps: keeps}
	n.Reserve(now, k, rule, estimate, &h)
	return h.Ticket
}

func merged(all ...entries) (out entries) {
	for _, r := range slices.Concat(all...) {
		out.merge(&r)
	}
	return out
}

// used returns the tokens that count under a rule, without any cache.
func (rs entries) used(now limit.Instant, rule *Rule) limit.Amount {
	r := rs.read(now, limit.Never, nil)
	r.convert(rule, now)
	return rule.Params.Used(r.state, now)
}

// expectUsed checks the tokens that count for the counter key, both at a node and in a copy of its entries.
func expectUsed(t *testing.T, n *Node, now limit.Instant, rule *Rule, want limit.Amount) {
	t.Helper()
	here := rule.Params.Used(n.Look(now, key, rule), now)
	copied := n.entriesOf(key).used(now, rule)
	if here != want || copied != want {
		t.Errorf("after %v, %d tokens count at the node and %d in a copy, want %d", now.Sub(start).Duration(), here, copied, want)
	}
}

// expectSameLevel checks that two records have the same level from now on.
func expectSameLevel(t *rapid.T, now limit.Instant, rule *Rule, got, want entries) {
	t.Helper()
	for _, tenths := range []limit.Span{0, 1, 4, 8, 11, 25} {
		at := now.Add(rule.Params.Period() / 10 * tenths)
		if a, b := got.used(at, rule), want.used(at, rule); a != b {
			t.Fatalf("%d tenths of a period later, %d tokens count, want %d", tenths, a, b)
		}
	}
}
