package main

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// printer prints the table row by row.
type printer struct {
	out      io.Writer
	markdown bool
	cases    bool  // also print a line for each case
	err      error // first error of out
}

// columns contains the columns of the table, with their widths in plain text.
var columns = []struct {
	head  string
	width int
}{{"", 9}, {"scenario", 48}, {"goal", 15}, {"worst", 10}, {"mean", 10}, {"naive", 16}, {"ok", 5}}

// head prints the header of the table.
func (p *printer) head() {
	cells := make([]string, len(columns))
	for i, c := range columns {
		cells[i] = c.head
	}
	p.line(cells)
	if p.markdown {
		p.line(strings.Split(strings.Repeat("---,", len(columns)-1)+"---", ","))
	}
}

// line prints one line of the table.
func (p *printer) line(cells []string) {
	text := aligned(cells)
	if p.markdown {
		text = "| " + strings.Join(cells, " | ") + " |"
	}
	if _, err := fmt.Fprintln(p.out, text); p.err == nil {
		p.err = err
	}
}

// aligned returns a line of text. It fills each cell up to the width of its column.
func aligned(cells []string) string {
	var b strings.Builder
	for i, c := range cells {
		b.WriteString(c)
		b.WriteString(strings.Repeat(" ", max(0, columns[i].width-utf8.RuneCountInString(c))+1))
	}
	return strings.TrimRight(b.String(), " ")
}

// row prints a row. It returns descriptions of errors, and of missed goals and ceilings.
func (p *printer) row(r *runner, w *row) (broken []string) {
	if !p.markdown {
		p.line([]string{w.id, w.about})
	}
	for i := range w.measures {
		m := &w.measures[i]
		o := r.outcome(w, m, r.ours)
		ok, failure := m.judge(o)
		if failures := r.errors(m); len(failures) > 0 {
			ok = "ERROR"
			broken = append(broken, failures...)
		}
		if failure != "" {
			broken = append(broken, fmt.Sprintf("%s, %s: %s", w.about, m.what, failure))
		}
		p.line([]string{p.id(w), p.description(w, m), m.goal.text(m.unit), figure(o.worst, m.unit), figure(o.mean, m.unit), p.naive(r, w, m), ok})
		if p.cases {
			for _, c := range o.byCase {
				p.line([]string{"", "    " + c.name, "", figure(c.worst, m.unit), figure(c.mean, m.unit), p.naiveCase(r, w, m, c.name), ""})
			}
		}
	}
	return broken
}

// id returns the first cell of a measure. In plain text it is empty, because the row has its own
// line.
func (p *printer) id(w *row) string {
	if p.markdown {
		return w.id
	}
	return ""
}

// description returns the text of a measure in the second column.
func (p *printer) description(w *row, m *measure) string {
	if p.markdown {
		return w.about + ": " + m.what
	}
	return "  " + m.what
}

// naive returns the means of the naive algorithms.
func (p *printer) naive(r *runner, w *row, m *measure) string {
	var all []string
	for _, a := range naive {
		all = append(all, figure(r.outcome(w, m, a).mean, ""))
	}
	return strings.Join(all, " / ")
}

// naiveCase returns the means of the naive algorithms in one case.
func (p *printer) naiveCase(r *runner, w *row, m *measure, name string) string {
	one := *m
	one.cases = nil
	for _, c := range m.cases {
		if c.Name == name {
			one.cases = append(one.cases, c)
		}
	}
	return p.naive(r, w, &one)
}
