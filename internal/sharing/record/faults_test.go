package record

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

var seeds = flag.Uint64("seeds", 2, "number of simulated runs for each kind of fault")

// workload charges and reserves at random nodes, and knows the true usage.
type workload struct {
	*cluster
	rules   []*Rule // by key
	truth   []limit.Amount
	recent  [][]limit.Instant // when each token was used, by key
	mayLose []limit.Amount
	stopped bool
}

func (c *cluster) startWorkload(keys int) *workload {
	w := &workload{cluster: c, truth: make([]limit.Amount, keys), recent: make([][]limit.Instant, keys), mayLose: make([]limit.Amount, keys)}
	for i := range keys {
		w.rules = append(w.rules, []*Rule{monthly(100_000), exact(monthly(100_000)), budget(monthly(300))}[i%3])
	}
	c.Every(c.Now(), 10*ms, func() bool {
		if !w.stopped {
			w.request(c.Rand().IntN(1 + c.Rand().IntN(keys)))
		}
		return !w.stopped
	})
	return w
}

func (w *workload) request(i int) {
	m := w.any()
	k := keyOf(i)
	rule := w.rules[i]
	if got := m.used(k, rule); got > w.truth[i] {
		w.t.Fatalf("%d tokens of key %d count at %s, but only %d were used", got, i, m.name, w.truth[i])
	}
	if m.leaving {
		return
	}
	w.truth[i] += 3
	w.recent[i] = append(w.recent[i], w.Now())
	switch {
	case w.Rand().IntN(4) == 0:
		w.settle(m.reserve(m.now(), k, rule, 2, hour, false))
	case rule.Exact:
		m.Add(m.now(), k, rule, 3)
	default:
		m.Take(m.now(), &Charge{Key: k, Rule: rule, Cost: 3})
	}
}

// settle repeats a settlement at random nodes until one confirms it.
func (w *workload) settle(ticket *Ticket) {
	var q *Query
	w.Every(w.Now().Add(limit.Span(w.Rand().Int64N(int64(300*ms)))), 100*ms, func() bool {
		if q != nil && q.Result() == Done {
			return false
		}
		m := w.any()
		q, _ = m.Settle(m.now(), ticket, 3, nil)
		return true
	})
}

// crash crashes a node. The usage of the last second may be lost.
func (w *workload) crash(m *member) {
	for i, times := range w.recent {
		first, _ := slices.BinarySearch(times, w.Now().Add(-sec))
		w.mayLose[i] += 3 * limit.Amount(len(times)-first)
	}
	m.crash()
}

func (w *workload) enforcer() *member {
	for {
		if m := w.any(); !m.guest {
			return m
		}
	}
}

// finish waits until the next day, and checks where the entries are.
func (w *workload) finish() {
	w.t.Helper()
	w.Run(sec)
	w.stopped = true
	w.Run(minute + 3*sweepTime)
	for i, rule := range w.rules {
		w.expectKept(keyOf(i), rule, w.truth[i]-w.mayLose[i], w.truth[i])
		for _, m := range w.roles(keyOf(i))[2:] {
			if r := (record{entries: m.entriesOf(keyOf(i))}); len(r.entries) > 0 && !m.concernsAll(m.now(), &r) {
				w.t.Fatalf("%s still has a copy of key %d", m.name, i)
			}
		}
	}
	w.expectIdle()
}

func TestAPoolCountsEachTokenOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		fault func(w *workload)
	}{
		{"a node is replaced", func(w *workload) {
			old := w.any()
			w.boot("", nil).guest = old.guest
			w.sendViews()
			w.Run(limit.Span(w.Rand().Int64N(int64(300 * ms))))
			old.leave()
		}},
		{"a node is cut off", func(w *workload) { w.any().isolate(sec + limit.Span(w.Rand().Int64N(int64(12*sec)))) }},
		{"a node pauses", func(w *workload) {
			w.any().host.Pause(sec)
			w.Run(sec)
		}},
		{"a node returns with an old or empty disk", func(w *workload) {
			m := w.enforcer()
			disk := m.disk[:len(m.disk)*w.Rand().IntN(2)]
			w.Run(2 * sec)
			w.crash(m)
			w.Run(limit.Span(w.Rand().Int64N(int64(3 * detection))))
			w.boot(m.name, disk)
			w.sendViews()
		}},
		{"all nodes crash, and one loses its disk", func(w *workload) {
			w.Run(2 * sec)
			all := w.running()
			lost := w.any()
			w.crash(lost)
			lost.disk = nil
			for _, m := range all {
				w.boot(m.name, m.disk).guest = m.guest
			}
			w.sendViews()
		}},
	} {
		for seed := range *seeds {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				p := newCluster(t, seed, 3+int(seed%2), poorLink)
				p.lag = 200 * ms
				p.boot("", nil).guest = true
				for _, m := range p.members {
					m.host.SetClock(limit.Span(p.Rand().Int64N(int64(300*ms))), 0)
				}
				p.sendViews()
				w := p.startWorkload(30)
				for range 2 {
					p.Run(limit.Span(p.Rand().Int64N(int64(2 * sec))))
					c.fault(w)
				}
				w.finish()
			})
		}
	}
}

func TestAFullTableKeepsTheCountersThatMatter(t *testing.T) {
	c := newCluster(t, 1, 0, goodLink)
	rule := monthly(1000)
	c.maxRecords = 8 * Parts
	for range 3 {
		c.boot("", nil)
	}
	c.sendViews()
	c.any().Add(c.Now(), key, rule, 900)
	for i := range 5 * c.maxRecords {
		c.any().Add(c.Now(), keyOf(1+i), rule, 1)
		if i%100 == 0 {
			c.Run(20 * ms)
		}
	}
	c.Run(activeTime + sec)
	c.expectKept(key, rule, 900, 900)
	for _, m := range c.members {
		if s := m.Stats(); s.Records > c.maxRecords*5/4 || s.Evicted == 0 {
			t.Errorf("%s has %d records and has evicted %d, want about %d and some", m.name, s.Records, s.Evicted, c.maxRecords)
		}
	}
	c.expectIdle()
}

// A restart of the pool's other nodes changes the tag of the seed, and keeps the keys.
func TestARecordComesToRestIfTheSeedChangesWhileItIsSent(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	k := keyOf(1)
	rule := monthly(1000)
	sender := c.roles(k)[2]
	c.link.Loss = 1
	sender.Add(sender.now(), k, rule, 5)
	c.Run(sec)
	c.seedTag++
	c.link = goodLink
	c.sendViews()
	c.Run(10 * sec)
	c.expectKept(k, rule, 5, 5)
	sender.with(k, func(_ *shard, r *record) {
		if !r.quiet() {
			t.Errorf("%d updates of the record are still in flight", r.inFlight)
		}
	})
}
