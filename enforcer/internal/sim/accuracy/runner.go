package main

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/accuracy/scenario"
	"github.com/sluice-dev/sluice/internal/policy"
)

// algorithm is a System with the name of its column.
type algorithm struct {
	name  string
	maker scenario.Maker
}

// supports reports whether the algorithm can simulate the limit of a scenario.
func (a algorithm) supports(s *scenario.Scenario) bool {
	return a.name != "bucket" || s.Limit.Algorithm == "" || s.Limit.Algorithm == policy.TokenBucket
}

// ours returns the project's engine with the sharing that the flag --sharing selects.
func ours(sharing string) (algorithm, bool) {
	makers := map[string]scenario.Maker{policy.Gossip.String(): scenario.Engine, policy.Exact.String(): scenario.Exact}
	maker, ok := makers[sharing]
	return algorithm{"engine", maker}, ok
}

// naive contains the algorithms to compare the engine with.
var naive = []algorithm{{"window", scenario.NaiveWindow}, {"bucket", scenario.NaiveBucket}}

// naiveSeeds is the number of seeds for naive algorithms. The table shows only their mean, which
// needs few seeds.
const naiveSeeds = 3

// runner runs each case once for each seed and algorithm. It then computes all measures of all rows
// that contain the case.
type runner struct {
	ours     algorithm
	first    uint64 // first seed
	seeds    int
	short    bool
	jobs     int
	baseline bool // also run the naive algorithms
	progress io.Writer
	rows     []row
	done     map[string]bool     // cases by name
	values   map[cell][]float64  // figures
	failed   map[string][]string // errors by name of the case
	traces   io.Writer           // if not nil, receives a line for each run of the engine
}

// cell identifies the values of a measure in a case.
type cell struct{ measure, algorithm, name string }

func newRunner(rows []row, o *options, progress io.Writer) *runner {
	return &runner{
		ours: o.ours, first: o.first, seeds: o.seeds, short: o.short, jobs: o.jobs, baseline: o.naive, progress: progress, rows: rows,
		done: map[string]bool{}, values: map[cell][]float64{}, failed: map[string][]string{},
	}
}

// seedsFor returns the number of seeds for a case. Large pools get fewer: their results vary less,
// and their runs take longer.
func (r *runner) seedsFor(s *scenario.Scenario) int {
	switch {
	case s.Nodes >= 500:
		return min(r.seeds, 2)
	case r.short && !noisy(s):
		return min(r.seeds, 3)
	case s.Nodes >= 50:
		return min(r.seeds, 8)
	}
	return r.seeds
}

// job is one run.
type job struct {
	algorithm algorithm
	seed      uint64
	trace     uint64             // see sim.World.Trace
	figures   map[string]float64 // by measure
	err       error
}

// run runs the cases of a row, except those that a previous row has run.
func (r *runner) run(w *row) {
	for i := range w.measures {
		for _, s := range w.measures[i].cases {
			if !r.done[s.Name] {
				r.done[s.Name] = true
				r.runCase(w, s)
			}
		}
	}
}

// runCase runs one case with all seeds and algorithms.
func (r *runner) runCase(w *row, s scenario.Scenario) {
	began := time.Now()
	var jobs []*job
	for n := range r.seedsFor(&s) {
		seed := r.first + uint64(n)
		jobs = append(jobs, &job{algorithm: r.ours, seed: seed})
		for _, a := range naive {
			if r.baseline && a.supports(&s) && n < naiveSeeds && (n == 0 || s.Nodes < 500) {
				jobs = append(jobs, &job{algorithm: a, seed: seed})
			}
		}
	}
	slots := make(chan struct{}, r.jobs)
	var all sync.WaitGroup
	for _, j := range jobs {
		slots <- struct{}{}
		all.Go(func() {
			r.runJob(s, j)
			<-slots
		})
	}
	all.Wait()
	note := ""
	for _, j := range jobs {
		if r.traces != nil && j.err == nil {
			_, _ = fmt.Fprintf(r.traces, "%016x  %s, seed %d\n", j.trace, s.Name, j.seed)
		}
		switch {
		case errors.Is(j.err, scenario.ErrTooLarge):
			note = ": " + scenario.ErrTooLarge.Error()
		case j.err != nil:
			r.failed[s.Name] = append(r.failed[s.Name], j.algorithm.name+": "+j.err.Error())
		}
		for measure, x := range j.figures {
			at := cell{measure, j.algorithm.name, s.Name}
			r.values[at] = append(r.values[at], x)
		}
	}
	_, _ = fmt.Fprintf(r.progress, "%-10s %-40s %2d seeds in %.1fs%s\n", w.id, s.Name, r.seedsFor(&s), time.Since(began).Seconds(), note)
}

// runJob runs one job and computes its figures.
func (r *runner) runJob(s scenario.Scenario, j *job) {
	result, err := scenario.Run(s, j.algorithm.maker, j.seed)
	if err != nil {
		j.err = err
		return
	}
	j.trace = result.Trace
	j.figures = map[string]float64{}
	for i := range r.rows {
		for k := range r.rows[i].measures {
			m := &r.rows[i].measures[k]
			for c := range m.cases {
				if m.cases[c].Name == s.Name {
					j.figures[r.rows[i].id+"/"+m.what] = m.of(result)
				}
			}
		}
	}
}

// outcome returns the outcome of a measure with an algorithm.
func (r *runner) outcome(w *row, m *measure, a algorithm) outcome {
	values := map[string][]float64{}
	for i := range m.cases {
		name := m.cases[i].Name
		values[name] = r.values[cell{w.id + "/" + m.what, a.name, name}]
	}
	return m.summarize(values)
}

// errors returns the errors in the cases of a measure.
func (r *runner) errors(m *measure) []string {
	var all []string
	for i := range m.cases {
		all = append(all, r.failed[m.cases[i].Name]...)
	}
	return all
}
