package record

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func watchAt(now limit.Instant) *Watch {
	return &Watch{Now: now, Thresholds: map[uint64][]int32{1: {80, 100}}}
}

// describe returns the crossings as percent/quota=tokens, each with a + if its period begins after start.
func (w *Watch) describe() string {
	var all []string
	for _, c := range w.Found {
		all = append(all, fmt.Sprintf("%d/%d=%d", c.Percent, c.Quota, c.Tokens))
		if c.PeriodStart > start {
			all[len(all)-1] += "+"
		}
	}
	return strings.Join(all, " ")
}

func TestCrossings(t *testing.T) {
	hundred := monthly(100)
	at := func(hours limit.Span) limit.Instant { return start.Add(hours * hour) }
	for name, tc := range map[string]struct {
		run  func(n *Node)
		want string
	}{
		"below":      {func(n *Node) { n.take(at(1), hundred, 79) }, ""},
		"rounded up": {func(n *Node) { n.take(at(1), monthly(7), 5) }, ""},
		"over days": {func(n *Node) {
			n.take(at(1), hundred, 80)
			n.take(at(25), hundred, 5)
			n.take(at(49), hundred, 15)
		}, "80/100=80 100/100=100"},
		"the largest quota": {func(n *Node) { n.take(at(1), monthly(1e15), 8e14) }, "80/1000000000000000=800000000000000"},
		"two periods":       {func(n *Node) { n.take(at(31*24-1), hundred, 90); n.take(at(31*24), hundred, 81) }, "80/100=90 80/100=81+"},
		"raised afterwards": {func(n *Node) { n.take(at(1), hundred, 85); n.take(at(2), monthly(200), 20) }, "80/100=85"},
		"raised in time":    {func(n *Node) { n.take(at(1), hundred, 70); n.take(at(2), monthly(200), 90) }, "80/200=160"},
		"lowered":           {func(n *Node) { n.take(at(1), hundred, 70); n.take(at(2), monthly(50), 1) }, "80/50=70 100/50=70"},
		"an open hold":      {func(n *Node) { n.reserve(at(1), key, hundred, 90, 100*day, true) }, ""},
		"an expired hold":   {func(n *Node) { n.reserve(at(1), key, hundred, 90, hour, false) }, ""},
		"a kept estimate":   {func(n *Node) { n.reserve(at(1), key, hundred, 90, hour, true) }, "80/100=90"},
		"a settled hold":    {func(n *Node) { n.Settle(at(2), n.reserve(at(1), key, hundred, 10, day, false), 85, nil) }, "80/100=85"},
		"only billed":       {func(n *Node) { n.Bill(at(1), key, hundred, 500) }, ""},
		"a short override":  {func(n *Node) { n.take(at(1), budget(fixed(10, sec)), 10) }, ""},
		"another limit":     {func(n *Node) { n.take(at(1), NewRule(2, 0, hundred.Params, false), 100) }, ""},
		"a checkpoint": {func(n *Node) {
			n.take(at(1), hundred, 90)
			n.with(key, func(_ *shard, r *record) { n.replace(at(50), r, at(49)) })
		}, "80/100=90"},
		"a refund at another node in between": {func(n *Node) {
			other := lone(2)
			n.take(at(1), hundred, 70)
			other.learn(at(2), n.entriesOf(key))
			other.Add(at(2), key, hundred, -30)
			n.learn(at(2), other.entriesOf(key))
			n.take(at(3), hundred, 20)
			other.take(at(4), hundred, 1)
			n.learn(at(4), other.entriesOf(key))
		}, ""},
	} {
		n := lone(1)
		w := watchAt(at(40 * 24))
		tc.run(n)
		n.FindCrossings(w, PartOf(key), func(limit.Key) bool { return true })
		if w.describe() != tc.want {
			t.Errorf("%s: the crossings are %q, want %q", name, w.describe(), tc.want)
		}
	}
}

func TestAnEstimateThatStaysCrossesWithoutARequest(t *testing.T) {
	n := lone(1)
	n.SetStored(&Stored{Lists: true})
	n.reserve(start, key, monthly(100), 90, minute, true)
	for now, want := start, ""; want == ""; now = now.Add(40 * sec) {
		if now > start.Add(minute) {
			want = "80/100=90"
		}
		w := watchAt(now)
		n.countHolds(now, n.view.Load(), n.shardOf(key))
		n.TakeChanges(nil, PartOf(key), w)
		if w.describe() != want {
			t.Errorf("after %v, the crossings are %q, want %q", now.Sub(start).Duration(), w.describe(), want)
		}
	}
}
