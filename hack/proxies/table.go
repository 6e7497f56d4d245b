package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"text/tabwriter"
)

// errSkipped is the result of a fact that this machine cannot check.
var errSkipped = errors.New("this machine has no IPv6 on loopback")

// errVoid is the result of a fact whose measurement is void.
var errVoid = errors.New("the machine stalled, so the measurement is void")

// cell is one fact of one proxy.
type cell struct{ fact, proxy string }

// table collects results. It may be used by several goroutines at once.
type table struct {
	lanes []*lane

	mu    sync.Mutex // guards cells
	cells map[cell]error
}

func newTable(lanes []*lane) *table { return &table{lanes: lanes, cells: map[cell]error{}} }

// set stores the result of a fact: nil if it holds.
func (t *table) set(fact, proxy string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cells[cell{fact, proxy}] = err
}

// print writes the table, the reasons below it, and returns an error if a fact is wrong.
func (t *table) print(out io.Writer) error {
	var rows []string
	for _, f := range facts {
		rows = append(rows, f.name)
	}
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprint(w, "\nfact")
	for _, l := range t.lanes {
		fmt.Fprintf(w, "\t%s", l.name)
	}
	fmt.Fprintln(w)
	var notes []string
	wrong := 0
	right := 0
	for _, fact := range slices.Concat(rows, restrictions, outages) {
		fmt.Fprint(w, fact)
		for _, l := range t.lanes {
			mark, note := t.mark(fact, l)
			fmt.Fprintf(w, "\t%s", mark)
			switch mark {
			case "✓":
				right++
			case "✗":
				wrong++
			}
			if note != "" {
				notes = append(notes, fmt.Sprintf("%s %s: %s: %s", mark, l.name, fact, note))
			}
		}
		fmt.Fprintln(w)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	for _, note := range notes {
		fmt.Fprintln(out, note)
	}
	fmt.Fprintf(out, "%d passed, %d failed\n", right, wrong)
	if wrong > 0 {
		return fmt.Errorf("%d facts of docs/proxies.md are wrong", wrong)
	}
	return nil
}

// mark returns ✓, ✗ or –, and the reason.
func (t *table) mark(fact string, l *lane) (mark, note string) {
	if reason, lacks := l.lacks[fact]; lacks {
		return "–", reason
	}
	switch err, checked := t.cells[cell{fact, l.name}]; {
	case !checked:
		return "✗", "not checked"
	case err == nil:
		return "✓", ""
	case errors.Is(err, errSkipped), errors.Is(err, errVoid):
		return "–", err.Error()
	default:
		return "✗", err.Error()
	}
}
