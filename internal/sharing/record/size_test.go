package record

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// lockstep is a pool of three with a perfect network. It runs only when it is told to, so a month takes little time.
type lockstep struct {
	now    limit.Instant
	nodes  [3]*Node
	starts [3]int32
	views  map[[4]int32]*pool.View // their tables take long to compute
	frames []lockstepFrame
}

type lockstepFrame struct {
	from, to int
	data     []byte
}

type lockstepOutbox struct {
	*lockstep
	from int
}

func (o lockstepOutbox) Send(to string, frame []byte) {
	o.frames = append(o.frames, lockstepFrame{o.from, int(to[0] - '0'), append([]byte(nil), frame...)})
}

// restart replaces some nodes by new ones without entries.
func (l *lockstep) restart(nodes ...int) {
	for _, i := range nodes {
		l.starts[i]++
		l.nodes[i] = New(Options{Name: "node", Incarnation: l.incarnation(i), MaxRecords: 1000, Wake: func() {}, Hurry: func() {}})
	}
	for i, n := range l.nodes {
		n.watchdog = pool.Watchdog{}
		n.SetView(l.now, l.view(i))
	}
	l.run(0)
}

func (l *lockstep) incarnation(i int) uint64 { return uint64(l.starts[i])*3 + uint64(i) }

// view returns the view of one node. Each peer alternates between two numbers.
func (l *lockstep) view(of int) *pool.View {
	v := &pool.View{Expected: 3}
	id := [4]int32{3: int32(of)}
	for i := range l.nodes {
		m := pool.Member{Name: limit.NodeID(fmt.Sprint(i)), Address: fmt.Sprint(i), Incarnation: l.incarnation(i), Owns: true, Reachable: true}
		if i == of {
			v.Self = m
			continue
		}
		m.Number = 1 + 2*int32(i) + l.starts[i]%2
		v.Peers = append(v.Peers, m)
		id[i] = m.Number
	}
	if l.views[id] == nil {
		v.Table()
		l.views[id] = v
	}
	withTable := *l.views[id]
	withTable.Self = v.Self
	withTable.Peers = v.Peers
	return &withTable
}

// run advances the time, and lets the nodes talk until they are done.
func (l *lockstep) run(d limit.Span) {
	l.now = l.now.Add(d)
	for i, n := range l.nodes {
		n.watchdog = pool.Watchdog{} // a long step is not a pause
		n.Tick(l.now, lockstepOutbox{l, i})
	}
	for ; len(l.frames) > 0; l.frames = l.frames[1:] {
		f := l.frames[0]
		if err := l.nodes[f.to].Receive(l.now, fmt.Sprint(f.from), f.data, lockstepOutbox{l, f.to}); err != nil {
			panic(err)
		}
		l.nodes[f.to].Flush(l.now, lockstepOutbox{l, f.to})
	}
}

// watched is a counter, its true state, and the largest size of its record at any node.
type watched struct {
	name           string
	rule           *Rule
	mostEntries    int
	want           decide.State
	entries, bytes int
}

// use charges the counter at each node. One reservation in ten is never settled.
func (w *watched) use(l *lockstep, k limit.Key, step int) {
	for i, n := range l.nodes {
		n.Take(l.now, &Charge{Key: k, Rule: w.rule, Cost: 5})
		w.want = w.rule.Params.Debit(w.want, l.now, 5)
		ticket := n.reserve(l.now, k, w.rule, 40, 30*sec, false)
		if (step+i)%10 != 0 {
			l.nodes[(i+step)%3].Settle(l.now, ticket, 7, nil)
			w.want = w.rule.Params.Debit(w.want, l.now, 7)
		}
	}
}

func (w *watched) measure(l *lockstep, k limit.Key) {
	for _, n := range l.nodes {
		n.with(k, func(_ *shard, r *record) {
			w.entries, w.bytes = max(w.entries, len(r.entries)), max(w.bytes, len(appendGroups(nil, k, r.entries, nil)))
		})
	}
}

// Without checkpoints, each counter would get over 400 cells. An abandoned hold keeps its cell for up to two days,
// in which 7 rollouts make 21 writers.
func TestAMonthWith100RolloutsKeepsRecordsSmall(t *testing.T) {
	suite.Only(t, suite.Long)
	t.Parallel()
	const rollouts, stepsPerRollout = 100, 12
	const pause = 30*day/(rollouts*stepsPerRollout) - sec
	counters := []*watched{
		{name: "monthly window", rule: monthly(1_000_000), mostEntries: 50},
		{name: "bucket of 30 days", rule: ruleOf(decide.TokenBucket(20_000, 30*day, 100_000)), mostEntries: 50},
		{name: "sliding window of 7 days", rule: sliding(1_000_000, 7*day), mostEntries: 50},
		{name: "budget per minute", rule: budget(fixed(1000, minute)), mostEntries: 50},
	}
	l := &lockstep{now: start, views: map[[4]int32]*pool.View{}}
	l.restart(0, 1, 2)
	step := func(number int, d limit.Span) {
		for i, w := range counters {
			w.use(l, keyOf(i), number)
		}
		l.run(routineDelay)
		l.run(routineDelay)
		for i, w := range counters {
			w.measure(l, keyOf(i))
		}
		l.run(d - 2*routineDelay)
	}
	for i := range rollouts * stepsPerRollout {
		step(i, pause)
		if i%stepsPerRollout < 3 {
			l.restart(i % stepsPerRollout)
		}
	}
	for i := range 60 { // for the budget, which the long steps leave idle
		step(i, 10*sec)
	}
	step(0, 31*sec)
	for i, w := range counters {
		t.Logf("%s: at most %d entries and %d bytes", w.name, w.entries, w.bytes)
		if w.entries > w.mostEntries {
			t.Errorf("%s: %d entries, want at most %d", w.name, w.entries, w.mostEntries)
		}
		want := w.rule.Params.Used(w.want, l.now)
		for _, n := range l.nodes {
			if got := w.rule.Params.Used(n.Look(l.now, keyOf(i), w.rule), l.now); n.view.Load().keeps(keyOf(i)) && (got < want || got > want+w.slack()) {
				t.Errorf("%s: %d tokens count, want %d", w.name, got, want)
			}
		}
	}
}

// slack returns by how many tokens the record may be too strict: the refill of one slice.
func (w *watched) slack() limit.Amount {
	if p := &w.rule.Params; p.Algorithm() == decide.Bucket {
		return p.Requests() * limit.Amount(w.rule.sliceLength()/sec) / limit.Amount(p.Per()/sec)
	}
	return 0
}

// The default memory of a pool depends on this size.
func TestTheMemoryOfACounterThatWasUsedOnce(t *testing.T) {
	const counters = 100_000
	n := lone(0)
	rule := monthly(1000)
	empty := memory.Live()
	for i := range counters {
		n.Take(start, &Charge{Key: keyOf(i), Rule: rule, Cost: 1})
	}
	active := float64(memory.Live()-empty) / counters
	n.Tick(start.Add(activeTime), nil)
	n.Tick(start.Add(activeTime+releaseInterval), nil) // drops the spare memory
	idle := float64(memory.Live()-empty) / counters
	t.Logf("%.0f bytes of heap while active, then %.0f; %d bytes in a file", active, idle, len(appendGroups(nil, key, n.entriesOf(key), nil)))
	if idle > 130 || n.Len() != counters {
		t.Errorf("each of %d counters needs %.0f bytes, want at most 130", n.Len(), idle)
	}
}
