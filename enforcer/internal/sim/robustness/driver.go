package robustness

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// Driver checks the scripts that the flags of a test select. The tests of both clusters use it.
type Driver struct {
	seeds, first, shrink int
	script, kind         string
}

// Defaults are the values of a Driver's flags.
type Defaults struct {
	Seeds  int // number of seeds
	First  int // first seed
	Shrink int // maximum number of runs to shrink a failing script
}

// NewDriver defines the flags -seeds, -first, -kind, -script and -shrink.
func NewDriver(flags *flag.FlagSet, defaults Defaults) *Driver {
	d := &Driver{}
	flags.IntVar(&d.seeds, "seeds", defaults.Seeds, "number of seeds to check")
	flags.IntVar(&d.first, "first", defaults.First, "first seed")
	flags.StringVar(&d.kind, "kind", "", "check only seeds with such a limit: a kind, queue or overrun; fairRate,queue asks for both in one limit")
	flags.StringVar(&d.script, "script", "", "check this script instead of seeds: the JSON that a failure printed")
	flags.IntVar(&d.shrink, "shrink", defaults.Shrink, "maximum number of runs to shrink a failing script")
	return d
}

// Result is the verdict on one run.
type Result struct {
	History    *History
	Violations []Violation // that fail the test

	// Evidence saves what helps to investigate the run, and says where it is. The driver calls it only for
	// the run that it reports.
	Evidence func() string
}

// Run checks each selected script in a parallel subtest. Generate makes the script of a seed, and play runs
// a script on a new cluster.
func (d *Driver) Run(t *testing.T, generate func(seed uint64) Script, play func(*testing.T, Script) Result) {
	scripts := d.scripts(t, generate)
	progress := NewProgress(len(scripts), os.Stdout)
	t.Cleanup(progress.Summarize)
	var excuses ExcuseCounts
	t.Cleanup(func() { fmt.Fprint(os.Stdout, &excuses) })
	for _, s := range scripts {
		t.Run(fmt.Sprint(s.Seed), func(t *testing.T) {
			t.Parallel()
			result := play(t, s)
			if len(result.Violations) > 0 {
				d.report(t, result, play)
			}
			excuses.Add(result.History)
			progress.Done()
		})
	}
}

func (d *Driver) scripts(t *testing.T, generate func(seed uint64) Script) (all []Script) {
	if d.script != "" {
		var s Script
		if err := json.Unmarshal([]byte(d.script), &s); err != nil {
			t.Fatalf("-script: %v", err)
		}
		return []Script{s}
	}
	if d.seeds < 1 {
		t.Fatalf("-seeds %d: use 1 or more", d.seeds)
	}
	const maxSkipped = 10_000 // the rarest kind is in about one of 50 seeds
	for seed := d.first; len(all) < d.seeds; seed++ {
		if s := generate(uint64(seed)); d.kind == "" || slices.ContainsFunc(s.Limits, d.selects) {
			all = append(all, s)
		}
		if len(all) == 0 && seed-d.first > maxSkipped {
			t.Fatalf("-kind %s: no seed has such a limit: use queue, overrun, or a kind from a script, such as fairRate", d.kind)
		}
	}
	return all
}

// selects reports whether a limit fits all words of the flag -kind.
func (d *Driver) selects(l Limit) bool {
	fits := map[string]bool{string(l.Kind): true, "queue": l.Wait, "overrun": l.Overrun}
	return !slices.ContainsFunc(strings.Split(d.kind, ","), func(word string) bool { return !fits[word] })
}

// report fails the test with the smallest script that still shows the first violation of a run.
func (d *Driver) report(t *testing.T, failed Result, play func(*testing.T, Script) Result) {
	broken := failed.Violations[0]
	Shrink(failed.History.Script, d.shrink, func(smaller Script) bool {
		again := play(t, smaller)
		fails := slices.ContainsFunc(again.Violations, broken.Resembles)
		if fails {
			failed = again
		}
		return fails
	})
	t.Errorf("%s\n%s", failed.History.Describe(failed.Violations), failed.Evidence())
}
