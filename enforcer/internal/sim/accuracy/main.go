// Command accuracy simulates how accurately a pool shares limits. It runs scenarios with the project's
// engine in virtual time, and prints a table of the results, with goals and the results of two
// naive algorithms.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/accuracy/scenario"
	"github.com/sluice-dev/sluice/internal/policy"
)

const usage = `Simulates how pools share limits, and prints a table of the results and their goals.

  worst   worst result of all cases and seeds
  mean    mean of all seeds, in the case with the worst mean
  naive   mean results of two naive algorithms: fixed windows / token buckets without overdraft
  ok      whether the worst result meets the goal; or the mean, if the goal says so

Exits with 1 if a goal is not met. A known miss has a ceiling, which applies instead. It also exits
with 1 if a run fails, for example because a single node admits more than the whole limit.

Example:
  go run ./enforcer/internal/sim/accuracy --short
  go run ./enforcer/internal/sim/accuracy --rows 'step*,partition' --cases --seeds 5
  go run ./enforcer/internal/sim/accuracy --rows steady --first 4 --seeds 10
  go run ./enforcer/internal/sim/accuracy --short --seeds 1 --trace >before.txt

Flags:
`

// options are the values of the flags.
type options struct {
	first                         uint64
	seeds, jobs                   int
	rows                          []string
	sharing                       string
	ours                          algorithm
	short, markdown, cases, naive bool
	list, trace                   bool
}

func main() {
	switch err := run(os.Args[1:], os.Stdout, os.Stderr); {
	case err == nil:
	case errors.Is(err, pflag.ErrHelp):
	default:
		fmt.Fprintln(os.Stderr, "table:", err)
		os.Exit(1)
	}
}

func run(args []string, out, progress io.Writer) error {
	o, err := parse(args, out)
	if err != nil {
		return err
	}
	all := append(goals(), extras()...)
	if o.sharing == policy.Exact.String() {
		all = forExact(all)
	}
	rows, err := choose(all, o)
	if err != nil {
		return err
	}
	p := &printer{out: out, markdown: o.markdown, cases: o.cases}
	if o.list {
		p.list(rows)
		return p.err
	}
	began := time.Now()
	r := newRunner(rows, o, progress)
	if o.trace {
		r.traces = out
		r.baseline = false
		p.out = io.Discard
	}
	p.head()
	var broken []string
	for i := range rows {
		r.run(&rows[i])
		broken = append(broken, p.row(r, &rows[i])...)
	}
	_, _ = fmt.Fprintf(progress, "took %.0fs\n", time.Since(began).Seconds())
	if len(broken) > 0 && !o.trace {
		slices.Sort(broken)
		broken = slices.Compact(broken)
		for _, b := range broken {
			_, _ = fmt.Fprintln(progress, "not met:", b)
		}
		return fmt.Errorf("%d results do not meet their goal, or could not be measured", len(broken))
	}
	return p.err
}

func parse(args []string, out io.Writer) (*options, error) {
	o := &options{}
	flags := pflag.NewFlagSet("table", pflag.ContinueOnError)
	flags.SetOutput(out)
	flags.SortFlags = false
	flags.IntVar(&o.seeds, "seeds", 20, "runs of each case; pools of 50 and more nodes get at most 8")
	flags.Uint64Var(&o.first, "first", 1, "the first seed; judge a change by other seeds than those it was made with")
	flags.StringSliceVar(&o.rows, "rows", nil, "only these rows: names or patterns such as 'step*'")
	flags.StringVar(&o.sharing, "sharing", "Gossip", "how the engine shares: Gossip or Exact; Exact has its own row, 'above', and the goals of the other rows are those of Gossip")
	flags.BoolVar(&o.short, "short", false, "at most 50 nodes, 5 minutes of virtual time, and 3 seeds unless a case is noisy")
	flags.BoolVar(&o.markdown, "markdown", false, "print a Markdown table")
	flags.BoolVar(&o.cases, "cases", false, "print a line for every case of a row")
	flags.BoolVar(&o.naive, "naive", true, "also run the naive algorithms")
	flags.BoolVar(&o.list, "list", false, "only list the rows and their goals")
	flags.BoolVar(&o.trace, "trace", false, "print a hash of each run instead of the table; a change that keeps the behaviour keeps all hashes")
	flags.IntVar(&o.jobs, "jobs", runtime.GOMAXPROCS(0), "number of parallel runs")
	flags.Usage = func() { _, _ = fmt.Fprint(out, usage, flags.FlagUsages()) }
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	ours, known := ours(o.sharing)
	o.ours = ours
	switch {
	case !known:
		return nil, fmt.Errorf("--sharing %q: use Gossip or Exact", o.sharing)
	case flags.NArg() > 0:
		return nil, fmt.Errorf("%q is not a flag: use --rows to choose rows", flags.Arg(0))
	case o.seeds < 1:
		return nil, fmt.Errorf("--seeds %d: use at least 1", o.seeds)
	case o.jobs < 1:
		return nil, fmt.Errorf("--jobs %d: use at least 1", o.jobs)
	}
	return o, nil
}

// choose returns the rows that the options select.
func choose(all []row, o *options) ([]row, error) {
	used := make([]bool, len(o.rows))
	var rows []row
	for _, w := range all {
		selected := len(o.rows) == 0
		for i, pattern := range o.rows {
			match, err := path.Match(pattern, w.id)
			if err != nil {
				return nil, fmt.Errorf("--rows %q: %w", pattern, err)
			}
			selected = selected || match
			used[i] = used[i] || match
		}
		if selected {
			rows = append(rows, w)
		}
	}
	for i, pattern := range o.rows {
		if !used[i] {
			return nil, fmt.Errorf("--rows %q: no row has that name; --list shows them", pattern)
		}
	}
	if o.short {
		rows = shorten(rows)
	}
	return rows, nil
}

// shorten removes the largest pools, and limits the duration of runs.
func shorten(rows []row) []row {
	for i := range rows {
		var kept []measure
		for _, m := range rows[i].measures {
			var cases []scenario.Scenario
			for _, s := range m.cases {
				if s.Nodes <= 50 {
					s.Duration = min(s.Duration, 300*second)
					cases = append(cases, s)
				}
			}
			m.cases = cases
			if len(cases) > 0 {
				kept = append(kept, m)
			}
		}
		rows[i].measures = kept
	}
	return rows
}

// list prints the rows and their goals.
func (p *printer) list(rows []row) {
	p.head()
	for i := range rows {
		w := &rows[i]
		if !p.markdown {
			p.line([]string{w.id, w.about})
		}
		for k := range w.measures {
			m := &w.measures[k]
			p.line([]string{p.id(w), p.description(w, m), m.goal.text(m.unit), "", "", "", m.knownMiss()})
		}
	}
}
