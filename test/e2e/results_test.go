package e2e

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// stretch is the period in which "worst" and "lowest" figures are measured. It is long enough
// that a stall of some tenths of a second does not decide the result.
const stretch = 2 * time.Second

// results has the measured figures, in the order of the tests.
type results struct {
	lines   []line
	excused stall.Excused
}

// line has the figures of one scenario.
type line struct {
	scenario *scenario
	figures
}

// figures compares the admitted calls with those that one exact limiter admits of the same
// load. Except for beyond, a float is a part of 1; "worst client" is the one that
// differs most from 1.
type figures struct {
	took    time.Duration // duration of the failure or change
	stalls  stall.Stalls  // of this machine
	calls   int           // that were sent
	unsent  int           // calls that this machine was too slow to send
	failed  float64       // calls without an answer
	average float64       // calls admitted of the worst client
	above   float64       // admitted above a strict bucket, in the worst stretch, all clients
	least   float64       // admitted in the lowest stretch, all clients
	last    float64       // admitted in the last stretch, all clients
	quota   float64       // used part of the worst client's quota; NaN without quotas

	// The load with exact sharing: calls admitted of all clients, and the number of calls of
	// the worst client that no exact limiter can have admitted. NaN without this load.
	exact, beyond float64
}

// figure computes the figures of a load between two times.
func figure(o *load.Offered, l *traffic, from, to time.Duration) figures {
	f := figures{least: 1, quota: math.NaN(), exact: math.NaN(), beyond: math.NaN()}
	admitted := o.Admissions(l.clients)
	exact := o.Exact(l.limit, l.clients)
	excess := o.Excess(l.limit, l.clients)
	for i := range l.clients {
		f.average = load.Farther(f.average, float64(load.Within(admitted[i], from, to))/float64(max(1, load.Within(exact[i], from, to))))
	}
	for at := from; at+stretch <= to; at += stretch / 20 {
		got, best := total(admitted, at, at+stretch), total(exact, at, at+stretch)
		f.above = max(f.above, tokens(excess, at, at+stretch)/(float64(l.clients)*l.limit.PerSecond*stretch.Seconds()))
		f.last = got / max(1, best)
		f.least = min(f.least, f.last)
	}
	return f
}

// total returns the number of times in [from, to), of all clients.
func total(times [][]time.Duration, from, to time.Duration) (n float64) {
	for _, all := range times {
		n += float64(load.Within(all, from, to))
	}
	return n
}

// tokens returns the sum of the excess in [from, to).
func tokens(excess []load.Excess, from, to time.Duration) (n float64) {
	for _, e := range excess {
		if from <= e.At && e.At < to {
			n += e.Tokens
		}
	}
	return n
}

// perSecond lists "admitted/exact" for each second, in one line for all clients and one for
// each client.
func perSecond(o *load.Offered, l *traffic, to time.Duration) string {
	admitted := o.Admissions(l.clients)
	exact := o.Exact(l.limit, l.clients)
	var text strings.Builder
	write := func(admitted, exact [][]time.Duration) {
		for at := time.Duration(0); at < to; at += time.Second {
			fmt.Fprintf(&text, " %.0f/%.0f", total(admitted, at, at+time.Second), total(exact, at, at+time.Second))
		}
		fmt.Fprintln(&text)
	}
	write(admitted, exact)
	for i := range l.clients {
		write(admitted[i:i+1], exact[i:i+1])
	}
	return text.String()
}

// part is one figure with its bounds.
type part struct {
	what             string
	got, least, most float64
	write            func(float64) string

	// tolerance is the miss that chance explains, and knownMiss a further one below least. The table also lists
	// known misses.
	tolerance, knownMiss float64

	// A figure above most is a wrong count if countsAbove is set, and one below least if countsBelow is. Any other miss is
	// one of rate or availability.
	countsAbove, countsBelow bool

	inStretch bool // the figure is that of one stretch
}

// resolution is the random error of a figure, which is based on a few thousand answers.
const resolution = .01

// parts returns the figures with their goals.
func (f *figures) parts(g goal) []part {
	knownMiss := g.least - cmp.Or(g.leastFloor, g.least)
	return []part{
		{what: "failed", got: f.failed, most: g.failed, write: percent},
		{what: "admitted", got: f.average, least: g.atLeast, most: g.atMost, write: percent, tolerance: resolution, countsAbove: true},
		{what: "above in 2 s", got: f.above, most: g.above, write: percent, tolerance: resolution, countsAbove: true, inStretch: true},
		{what: "least in 2 s", got: f.least, least: g.least, most: math.Inf(1), write: percent, tolerance: resolution, knownMiss: knownMiss, inStretch: true},
		{what: "last 2 s", got: f.last, least: .98, most: 1.02, write: percent, tolerance: resolution, inStretch: true},
		{what: "quota", got: f.quota, least: 1, most: g.quota, write: percent, countsAbove: true, countsBelow: true},
		{what: "exact", got: f.exact, least: g.exact.atLeast, most: g.exact.atMost, write: percent, tolerance: resolution, countsAbove: true},
		{what: "calls beyond", got: f.beyond, most: g.exact.beyond, write: calls, countsAbove: true},
	}
}

// miss returns how far a figure is outside its bounds, beyond its tolerance and its known miss.
func (p *part) miss() float64 {
	switch {
	case p.got > p.most+p.tolerance:
		return p.got - p.most - p.tolerance
	case p.got < p.least-p.tolerance-p.knownMiss:
		return p.least - p.tolerance - p.knownMiss - p.got
	}
	return 0
}

// isWrongCount reports whether the miss of a figure is a wrong count.
func (p *part) isWrongCount() bool {
	return p.got > p.most && p.countsAbove || p.got < p.least && p.countsBelow
}

// excusable returns the largest miss of a figure that stalls explain. They shift at most the calls of their own length into
// another stretch, and explain no more than stalls at the threshold do. They explain no failed call, and no error of a
// quota or of an exact count.
func (f *figures) excusable(p *part) float64 {
	if p.tolerance == 0 {
		return 0
	}
	if p.inStretch {
		return min(f.stalls.Worst(), stall.Threshold).Seconds() / stretch.Seconds()
	}
	return min(f.stalls.Total().Seconds()/f.length().Seconds(), stall.MaxExcused)
}

// check gives the verdict on the figures of a scenario. It returns the number of calls that stalls have excused.
func (f *figures) check(t stall.T, g goal) (excused int) {
	t.Helper()
	for _, p := range f.parts(g) {
		miss := fmt.Sprintf("%s: %s, and the goal is %s", p.what, p.write(p.got), p.goal())
		switch {
		case p.miss() <= f.excusable(&p):
			excused = max(excused, f.callsOf(&p))
		case p.isWrongCount():
			t.Errorf("%s; %v", miss, f.stalls)
		default:
			f.stalls.Missed(t, "%s", miss)
		}
	}
	if f.unsent > 0 {
		f.stalls.Missed(t, "%d calls could not be sent", f.unsent)
	}
	return excused
}

// callsOf returns the number of calls that the miss of a figure stands for, at most.
func (f *figures) callsOf(p *part) int {
	share := p.miss()
	if p.inStretch {
		share *= stretch.Seconds() / f.length().Seconds()
	}
	return int(math.Ceil(share * float64(f.calls)))
}

// length returns the time under load.
func (f *figures) length() time.Duration { return warmUp + f.took + settle }

// goal returns the bounds as text.
func (p *part) goal() string {
	switch {
	case math.IsNaN(p.got):
		return "-"
	case math.IsInf(p.most, 1):
		return "from " + p.write(p.least)
	case p.least == p.most:
		return p.write(p.least)
	case p.least == 0:
		return "to " + p.write(p.most)
	}
	return fmt.Sprintf("%.1f to %s", 100*p.least, percent(p.most))
}

// judge adds the figures of a scenario to the table, and gives their verdict.
func (r *results) judge(t *testing.T, s *scenario, f *figures) {
	t.Helper()
	r.lines = append(r.lines, line{s, *f})
	r.excused.Calls += f.check(t, s.goal)
	r.excused.Of += f.calls
}

// print writes the table.
func (r *results) print(out io.Writer) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, l := range r.lines {
		head := "scenario\ttook\tstalled\t"
		line := fmt.Sprintf("%s\t%.1f s\t%s\t", l.scenario.name, l.took.Seconds(), percent(l.stalls.Worst().Seconds()/stall.Window.Seconds()))
		missed := []string(nil)
		for _, p := range l.parts(l.scenario.goal) {
			head += p.what + "\tgoal\t"
			line += p.write(p.got) + "\t" + p.goal() + "\t"
			if p.got < p.least-p.tolerance || p.got > p.most+p.tolerance {
				missed = append(missed, p.what)
			}
		}
		if i == 0 {
			fmt.Fprintln(t, head+"missed")
		}
		fmt.Fprintln(t, line+cmp.Or(strings.Join(missed, ", "), "-"))
	}
	_ = t.Flush() // to the output of a test
	fmt.Fprintln(out, r.excused)
}

func percent(part float64) string {
	if math.IsNaN(part) {
		return "-"
	}
	return fmt.Sprintf("%.1f %%", 100*part)
}

func calls(n float64) string {
	if math.IsNaN(n) {
		return "-"
	}
	return fmt.Sprintf("%.0f", n)
}
