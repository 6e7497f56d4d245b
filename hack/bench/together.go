package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"text/tabwriter"
	"time"
)

// periods is the number of equal parts of a measurement. Their spread gives the confidence interval.
const periods = 10

// candidate is a server that is measured at the same time as others.
type candidate struct {
	*server

	marks         []mark   // at the beginning, and after each period
	before, after activity // around the measurement

	mu        sync.Mutex      // guards the next fields while the load runs; both include the warm-up
	latencies []time.Duration // in the order of the answers
	denied    int
}

// mark is what a candidate has used and answered until some time.
type mark struct {
	at    time.Time
	cpu   time.Duration
	calls int
}

// activity has the totals of all processes of a candidate.
type activity struct{ wakeUps, frames float64 }

// The positions of the candidates. A saturated row has no do-nothing server, which would take most of the load generator's time.
const (
	earlierRelease = iota
	thisTree
	earlierCopy
	doNothing
)

// togetherCost compares this tree with an earlier release while both run. A change of the machine's speed affects all candidates
// alike, so their ratios hold even if their times do not. The release runs twice, which shows the error of the run.
func togetherCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	earlier, err := s.buildRelease()
	if err != nil {
		return false, err
	}
	met = true
	for _, w := range workloads {
		if !slices.Contains(s.opts.rows, w.name) {
			continue
		}
		ok, err := s.compareTogether(t, w, earlier)
		if err != nil {
			return false, fmt.Errorf("row %s: %w", w.name, err)
		}
		met = met && ok
	}
	return met, nil
}

// compareTogether measures and prints one row.
func (s *stage) compareTogether(t *tabwriter.Writer, w workload, earlier string) (met bool, err error) {
	self, err := os.Executable()
	if err != nil {
		return false, err
	}
	dir, err := os.MkdirTemp(s.Dir, w.name)
	if err != nil {
		return false, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	programs := []struct {
		name, binary string
		start        starter
	}{
		earlierRelease: {s.opts.release, earlier, s.startDefaultPool},
		thisTree:       {"this tree", s.enforcer(), s.startDefaultPool},
		earlierCopy:    {"copy of " + s.opts.release, earlier, s.startDefaultPool},
		doNothing:      {"do-nothing server", self, s.startDoNothing},
	}
	if w.saturated {
		programs = programs[:doNothing]
	}
	var all []*candidate
	for _, p := range programs {
		c, err := startCandidate(w, dir, p.name, p.binary, p.start)
		if err != nil {
			return false, err
		}
		defer c.kill()
		all = append(all, c)
	}
	if err := s.visitTogether(w, all); err != nil {
		return false, err
	}
	if err := s.runTogether(w, all); err != nil {
		return false, err
	}
	return w.report(t, all)
}

// visitTogether makes the first calls of all clients. The candidates get them at the same time, so their counters are equally old.
func (s *stage) visitTogether(w workload, all []*candidate) error {
	if w.visits == 0 {
		return nil
	}
	s.Say("%s: first calls of %d clients", w.name, w.clients)
	tour := crowd{clients: w.clients}.tour(0, 1, w.visits)
	errs := make([]error, len(all))
	var tours sync.WaitGroup
	for i, c := range all {
		tours.Go(func() { _, errs[i] = s.turn(c.server, tour) })
	}
	tours.Wait()
	return errors.Join(errs...)
}

// runTogether offers the load, and measures the candidates meanwhile.
func (s *stage) runTogether(w workload, all []*candidate) error {
	length := s.opts.length
	if w.long {
		length *= 2
	}
	s.Say("%s: measuring for %v, after a warm-up", w.name, length)
	ctx, end := context.WithCancel(s.Context)
	offered := make(chan error)
	go func() { offered <- w.offer(ctx, all) }()
	err := s.observeTogether(all, length)
	end()
	return errors.Join(err, <-offered)
}

// observeTogether waits for the warm-up, and then takes the marks. It reads the metrics outside of them, because that costs CPU time.
func (s *stage) observeTogether(all []*candidate, length time.Duration) (err error) {
	if err := s.wait(length / 2); err != nil {
		return err
	}
	for _, c := range all {
		if c.before, err = c.activity(); err != nil {
			return err
		}
	}
	if err := markAll(all); err != nil {
		return err
	}
	for range periods {
		if err := s.wait(length / periods); err != nil {
			return err
		}
		if err := markAll(all); err != nil {
			return err
		}
	}
	for _, c := range all {
		if c.after, err = c.activity(); err != nil {
			return err
		}
	}
	return nil
}

func markAll(all []*candidate) error {
	for _, c := range all {
		used, err := cpuOf(c.processes)
		if err != nil {
			return err
		}
		c.mu.Lock()
		calls := len(c.latencies)
		c.mu.Unlock()
		c.marks = append(c.marks, mark{at: time.Now(), cpu: used, calls: calls})
	}
	return nil
}

func (c *candidate) activity() (total activity, err error) {
	for _, p := range c.processes {
		n, err := p.wakeUps()
		if err != nil {
			return total, err
		}
		total.wakeUps += n
	}
	sent, err := gossipOf(c.pods)
	for _, g := range sent {
		total.frames += g.frames
	}
	return total, err
}
