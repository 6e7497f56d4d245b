package robustness

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

// Describe returns the report of a failed run: its seed, some violations, its events and its script.
func (h *History) Describe(violations []Violation) string {
	const maxShown = 6
	lines := []string{fmt.Sprintf("seed %d breaks %d laws:", h.Script.Seed, len(violations))}
	for _, v := range violations[:min(len(violations), maxShown)] {
		lines = append(lines, "  "+v.String())
	}
	describe := func(in Interval, kind FaultKind, nodes []int) {
		lines = append(lines, fmt.Sprintf("from %v to %v: %s %v", in.From.Round(time.Millisecond), in.To.Round(time.Millisecond), kind, nodes))
	}
	for _, e := range h.Events {
		describe(e.Interval, e.Kind, e.Nodes)
	}
	for _, o := range h.Outages {
		describe(o.Interval, o.Kind, o.Nodes)
	}
	for _, m := range h.Script.Milestones {
		from := h.Script.timeOf(m.Kind).From
		lines = append(lines, fmt.Sprintf("from %v to %v: %s", from, from+millis(m.Millis), m.Kind))
	}
	return strings.Join(append(lines, fmt.Sprintf("run it again: -script '%s'", h.Script)), "\n")
}

// Progress prints how many runs are done. It is safe for concurrent use.
type Progress struct {
	out   io.Writer
	total int
	began time.Time

	mu        sync.Mutex
	done      int
	printedAt time.Time
}

// NewProgress returns the Progress of some runs.
func NewProgress(total int, out io.Writer) *Progress {
	return &Progress{out: out, total: total, began: time.Now(), printedAt: time.Now()}
}

// Done counts a run.
func (p *Progress) Done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
	if time.Since(p.printedAt) > 20*time.Second {
		p.printedAt = time.Now()
		fmt.Fprintf(p.out, "%d of %d runs after %v\n", p.done, p.total, time.Since(p.began).Round(time.Second))
	}
}

// Summarize prints the totals.
func (p *Progress) Summarize() {
	fmt.Fprintf(p.out, "%d runs in %v\n", p.done, time.Since(p.began).Round(time.Second))
}

// ExcuseCounts counts how often runs have needed each excuse. It is safe for concurrent use.
type ExcuseCounts struct {
	mu     sync.Mutex
	needed []map[Excuse]int // for each run
}

// Add counts the excuses of a run.
func (c *ExcuseCounts) Add(h *History) {
	needed := h.NeededExcuses()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.needed = append(c.needed, needed)
}

// String returns a table of all excuses, or "" without any run.
func (c *ExcuseCounts) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.needed) == 0 {
		return ""
	}
	var table strings.Builder
	fmt.Fprintf(&table, "%6s %7s  excuse that was needed in %d runs\n", "runs", "checks", len(c.needed))
	for _, e := range allExcuses {
		var runs, checks int
		for _, needed := range c.needed {
			runs += min(1, needed[e])
			checks += needed[e]
		}
		fmt.Fprintf(&table, "%6d %7d  %s\n", runs, checks, e)
	}
	return table.String()
}
