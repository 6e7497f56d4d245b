//go:build e2e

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
)

// stretch is the period in which "worst" and "lowest" figures are measured. It is long enough
// that a stall of some tenths of a second does not decide the result.
const stretch = 2 * time.Second

// results has the measured figures, in the order of the tests.
type results struct {
	lines []line
}

// line has the figures of one scenario.
type line struct {
	scenario *scenario
	figures
}

// figures compares the admitted calls with those that one exact limiter admits of the same
// load. Except for took and beyond, a figure is a part of 1; "worst client" is the one that
// differs most from 1.
type figures struct {
	took    time.Duration // duration of the failure or change
	stalled stalls        // of this machine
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
	admitted, exact, excess := o.Admissions(l.clients), o.Exact(l.limit, l.clients), o.Excess(l.limit, l.clients)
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
	admitted, exact := o.Admissions(l.clients), o.Exact(l.limit, l.clients)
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

	// tolerance is the miss that is known, or that chance and the measured stalls explain. The table
	// also lists misses within it.
	tolerance float64
}

// resolution is the random error of a figure, which is based on a few thousand answers.
const resolution = .01

// maxStall is the largest miss that a stall excuses.
const maxStall = .15

// parts returns the figures with their goals. A stall shifts at most the calls of its duration,
// and even a long one excuses only a limited miss. No stall excuses a wrong count.
func (f *figures) parts(g goal) []part {
	overall, inStretch := resolution+f.stalled.mean, resolution+f.stalled.worst
	knownMiss := g.least - cmp.Or(g.leastFloor, g.least)
	return []part{
		{"failed", f.failed, 0, g.failed, percent, min(f.stalled.long, .02)},
		{"admitted", f.average, g.atLeast, g.atMost, percent, min(overall, maxStall)},
		{"above in 2 s", f.above, 0, g.above, percent, min(inStretch, maxStall)},
		{"least in 2 s", f.least, g.least, math.Inf(1), percent, knownMiss + min(inStretch, maxStall)},
		{"last 2 s", f.last, .98, 1.02, percent, min(inStretch, maxStall)},
		{"quota", f.quota, 1, g.quota, percent, 0},
		{"exact", f.exact, g.exact.atLeast, g.exact.atMost, percent, min(overall, maxStall)},
		{"calls beyond", f.beyond, 0, g.exact.beyond, calls, 0},
	}
}

// spoiled reports whether calls failed or were late while the machine stalled for longer than the tolerances allow. Such a
// run says nothing about the pool. A run that admitted too much or changed a quota is never spoiled: its result is final.
func (f *figures) spoiled(g goal, unsent int) bool {
	missed := unsent > 0
	for _, p := range f.parts(g) {
		if !p.beyond(p.tolerance) {
			continue
		}
		missed = true
		if late := p.what == "failed" || p.what == "last 2 s" || p.what != "quota" && p.got < p.least; !late {
			return false
		}
	}
	return missed && f.stalled.worst > maxStall
}

// beyond reports whether a figure misses its bounds by more than a tolerance.
func (p *part) beyond(tolerance float64) bool {
	return p.got < p.least-tolerance || p.got > p.most+tolerance
}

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

// judge adds the figures of a scenario to the table. It fails the test if a figure misses its
// goal by more than its tolerance.
func (r *results) judge(t *testing.T, s *scenario, f *figures, unsent int) {
	r.lines = append(r.lines, line{s, *f})
	for _, p := range f.parts(s.goal) {
		if p.beyond(p.tolerance) {
			t.Errorf("%s: %s, and the goal is %s: the tolerance with the stalls of this machine is %s", p.what, p.write(p.got), p.goal(), p.write(p.tolerance))
		}
	}
	if unsent > 0 {
		t.Errorf("%d calls could not be made: the machine is too slow for this test", unsent)
	}
}

// print writes the table.
func (r *results) print(out io.Writer) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, l := range r.lines {
		head, line, missed := "scenario\ttook\tstalled\t", fmt.Sprintf("%s\t%.1f s\t%s\t", l.scenario.name, l.took.Seconds(), percent(l.stalled.worst)), []string(nil)
		for _, p := range l.parts(l.scenario.goal) {
			head += p.what + "\tgoal\t"
			line += p.write(p.got) + "\t" + p.goal() + "\t"
			if p.beyond(min(resolution, p.tolerance)) {
				missed = append(missed, p.what)
			}
		}
		if i == 0 {
			fmt.Fprintln(t, head+"missed")
		}
		fmt.Fprintln(t, line+cmp.Or(strings.Join(missed, ", "), "-"))
	}
	_ = t.Flush() // to the output of a test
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

func TestOnlyLateCallsInALongStallSpoilARun(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*figures)
		spoiled bool
	}{
		"all goals are met":        {func(f *figures) { f.failed, f.least = 0, 1 }, false},
		"calls were late":          {func(*figures) {}, true},
		"the stall was short":      {func(f *figures) { f.stalled.worst = maxStall }, false},
		"a quota was reset":        {func(f *figures) { f.quota = 1.4 }, false},
		"usage counted twice":      {func(f *figures) { f.quota = .9 }, false},
		"an exact limit escaped":   {func(f *figures) { f.beyond = 1 }, false},
		"a gossiped limit escaped": {func(f *figures) { f.above = .2 }, false},
	} {
		f := figures{stalled: stalls{worst: .5}, failed: .009, average: 1, least: .55, last: 1, quota: 1, exact: 1}
		if c.change(&f); f.spoiled(planned, 0) != c.spoiled {
			t.Errorf("%s: spoiled is %v", name, !c.spoiled)
		}
	}
}
