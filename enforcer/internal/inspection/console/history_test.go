package console

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

func documentOf(l policy.Limit) *policy.Document {
	l.Name = "l"
	return policy.New("default", []policy.Policy{{Namespace: "shop", Name: "web", Limits: []policy.Limit{l}}})
}

var oneLimit = documentOf(policy.Limit{})

// changingPool is a pool whose enforcers come and go. Each admits 10 tokens per second and denies 1.
type changingPool struct {
	t *testing.T

	mu      sync.Mutex
	members map[string]*member
	limit   policy.Limit
	starts  uint64
	pasts   int // messages with a history
}

type member struct {
	*Console
	stop    func()
	silent  bool
	process uint64
}

func (p *changingPool) change(f func()) {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// edit gives all enforcers another version of the limit.
func (p *changingPool) edit(l policy.Limit) {
	p.change(func() { p.limit = l })
	for _, m := range p.members {
		m.NotePolicies()
	}
}

func (p *changingPool) document() *policy.Document {
	p.mu.Lock()
	defer p.mu.Unlock()
	return documentOf(p.limit)
}

func (p *changingPool) leave(name string) {
	p.change(func() { p.members[name].stop(); delete(p.members, name) })
}

func (p *changingPool) join(names ...string) {
	for _, name := range names {
		started := time.Now()
		read := func() Reading {
			p.mu.Lock()
			defer p.mu.Unlock()
			n := int64(time.Since(started) / time.Second)
			d := &oneLimit.Policies[0]
			r := Reading{Totals: map[uint64]Totals{policy.LimitID(d, &d.Limits[0]): {Admitted: 10 * n, Limited: n}}}
			for other, m := range p.members {
				if other != name {
					r.Peers = append(r.Peers, Peer{Node: other, Process: m.process})
				}
			}
			return r
		}
		state := func() report.State {
			n := int64(time.Since(started) / time.Second)
			limits := []report.Usage{{Name: "l", Admitted: 10 * n, Limited: n}}
			return report.State{Node: name, Started: started, Now: time.Now(), Policies: []report.Policy{{Namespace: "shop", Name: "web", Limits: limits}}}
		}
		c := New(Options{
			State: state, Document: p.document, Planned: func() int { return 2 }, Used: func(inspect.Name) Use { return Use{} },
			Read: read, Peers: func() []Peer { return read().Peers }, Clients: func() []Client { return nil }, Send: p.send,
			Queues: func() []inspect.Queue { return nil },
		})
		ctx, stop := context.WithCancel(p.t.Context())
		p.change(func() {
			p.starts++
			p.members[name] = &member{Console: c, stop: stop, process: p.starts}
		})
		c.NotePolicies()
		go c.Run(ctx)
	}
}

func (p *changingPool) send(node string, text []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, _ := decode(text)
	to := p.members[node]
	switch {
	case to.silent:
		return nil
	case m.Past != nil:
		p.pasts++
	}
	go to.Receive(encode(m))
	return nil
}

// plot describes the runs of equal steps, as "STEPS×COVERAGE ADMITTED/DENIED/WOULD DENY".
func (p *changingPool) plot(name string) string {
	synctest.Wait()
	f := p.members[name].Figures(p.t.Context(), "")
	at := func(values []float32, i int) float32 {
		return append(slices.Clone(values), make([]float32, steps)...)[i]
	}
	var runs []string
	last := ""
	n := 0
	for i, coverage := range f.History.Coverage {
		text := string(coverage)
		plot := f.Limits[0].Plot
		if coverage != Unknown {
			text += fmt.Sprintf(" %v/%v/%v", at(plot.Admitted, i), at(plot.Denied, i), at(plot.WouldDeny, i))
		}
		if text != last {
			runs = append(runs, "")
			last = text
			n = 0
		}
		n++
		runs[len(runs)-1] = fmt.Sprintf("%d×%s", n, text)
	}
	return strings.Join(runs, ", ")
}

func TestPlots(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*changingPool) // five minutes before the page is opened
		want  string
	}{
		"nothing changes":      {func(*changingPool) {}, "90×all 20/2/0"},
		"an enforcer joins":    {func(p *changingPool) { p.join("c") }, "60×all 20/2/0, 30×all 30/3/0"},
		"an enforcer leaves":   {func(p *changingPool) { p.leave("b") }, "61×some 10/1/0, 29×all 10/1/0"},
		"the other restarts":   {func(p *changingPool) { p.leave("b"); p.join("b") }, "60×some 10/1/0, 30×all 20/2/0"},
		"this one restarts":    {func(p *changingPool) { p.leave("a"); p.join("a") }, "60×some 10/1/0, 30×all 20/2/0"},
		"all are replaced":     {func(p *changingPool) { p.leave("a"); p.leave("b"); p.join("a", "c") }, "60×none, 30×all 20/2/0"},
		"one does not answer":  {func(p *changingPool) { p.change(func() { p.members["b"].silent = true }) }, "90×some 10/1/0"},
		"a limit is now tried": {func(p *changingPool) { p.edit(policy.Limit{Mode: policy.Shadow}) }, "60×all 20/2/0, 30×all 20/0/2"},
		"a trial ends within a step": {func(p *changingPool) {
			p.edit(policy.Limit{Mode: policy.Shadow})
			time.Sleep(15 * time.Second)
			p.edit(policy.Limit{})
		}, "59×all 20/2/0, 1×all 20/0/2, 1×all 20/1/1, 29×all 20/2/0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &changingPool{t: t, members: map[string]*member{}}
				p.join("a", "b")
				time.Sleep(30 * time.Minute)
				c.event(p)
				time.Sleep(5*time.Minute + 3*time.Second)
				if got := p.plot("a"); got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestTheHistoryTravelsOnceInAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &changingPool{t: t, members: map[string]*member{}}
		p.join("a", "b")
		for range 10 {
			p.plot("a")
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if kept := p.members["a"].round != nil; p.pasts != 2 || kept {
			t.Errorf("%d messages with a history in two steps; the plots are still kept: %v", p.pasts, kept)
		}
	})
}

// An enforcer with another clock reads at other moments. So does one that was stalled.
func TestReadingsAtOtherTimesMakeNoSpike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := time.Now()
		r := newRecorder(started)
		read := func() Reading {
			return Reading{Totals: map[uint64]Totals{1: {Admitted: 7 * int64(time.Since(started)/time.Second)}}}
		}
		for i := range 200 {
			time.Sleep([]time.Duration{13, 10, 7, 70, 10}[i%5] * time.Second)
			r.record(read)
		}
		time.Sleep(9 * time.Second)
		got := r.past(&pastQuestion{Age: 2500 * time.Millisecond, Limits: []uint64{1}}, read).Limits[1].Admitted
		if len(got) != steps || slices.Min(got) != 70 || slices.Max(got) != 70 {
			t.Errorf("got %v, want 70 tokens in each step", got)
		}
	})
}

func TestLimitsThatRestartOrEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder(time.Now())
		var reading Reading
		read := func() Reading { return reading }
		next := func(totals map[uint64]Totals) {
			time.Sleep(step)
			reading.Totals = totals
			r.record(read)
		}
		for _, totals := range []map[uint64]Totals{{1: {Admitted: 900}}, {}, {1: {Admitted: 905}}, {1: {Admitted: 3}}} {
			next(totals)
		}
		if got := r.past(&pastQuestion{Limits: []uint64{1}}, read).Limits[1].Admitted[steps-4:]; !slices.Equal(got, []float32{900, 0, 5, 3}) {
			t.Errorf("got %v", got)
		}
		for range intervals {
			next(map[uint64]Totals{2: {}})
		}
		if len(r.limits) != 1 || r.limits[2].ring != nil || len(r.times) != intervals+1 {
			t.Errorf("%d limits and %d times are kept, want only the totals of the idle limit", len(r.limits), len(r.times))
		}
	})
}

func TestTheLargestHistoryFitsInAMessage(t *testing.T) {
	p := &past{Limits: map[uint64]tokens{}, Peers: map[string][2]float64{}}
	full := slices.Repeat([]float32{math.MaxInt64}, steps)
	for range maxLimits {
		p.Limits[rand.Uint64()] = tokens{full, full, full}
	}
	for i := range maxPresences {
		p.Peers[fmt.Sprintf("%0253d", i)] = [2]float64{math.Pi, math.Pi}
	}
	if _, err := decode(encode(&message{Past: p})); err != nil {
		t.Error(err)
	}
}

// BenchmarkRecord measures one reading of 10,000 busy limits.
func BenchmarkRecord(b *testing.B) {
	r := newRecorder(time.Now())
	reading := Reading{Totals: map[uint64]Totals{}}
	for n := int64(1); b.Loop(); n++ {
		for id := range uint64(10_000) {
			reading.Totals[id] = Totals{Admitted: n}
		}
		r.record(func() Reading { return reading })
	}
}
