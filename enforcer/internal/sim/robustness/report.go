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
