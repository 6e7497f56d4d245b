package plugin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Stored shows the counts that the enforcers of a pool store. Options.Namespace selects policies.
// Without it, Stored shows all counts of the pool.
type Stored struct{}

func (s Stored) run(ctx context.Context, o *Options) error {
	enforcers, err := o.pool(ctx)
	if err != nil {
		return err
	}
	states, problem := askAll[report.State](ctx, enforcers, http.MethodGet, "/v1/state", nil)
	if !slices.ContainsFunc(states, func(s *report.State) bool { return s != nil }) {
		return problem
	}
	if o.Output == outputJSON {
		out := json.NewEncoder(o.Out)
		_, err := s.read(ctx, o, enforcers, states, func(c *inspect.Stored) error { return out.Encode(c) })
		return errors.Join(problem, err) // scripts that add up the lines must notice that some are missing
	}
	sums := storedSums{}
	storing, err := s.read(ctx, o, enforcers, states, sums.add)
	text := fmt.Sprintf("%s%d of %d enforcers store their counts.\n", sums.table(), storing, len(enforcers)) + databaseSummary(states)
	problem = errors.Join(problem, err)
	if problem != nil {
		for line := range strings.SplitSeq(problem.Error(), "\n") {
			text += printable(line) + "\n"
		}
	}
	_, err = fmt.Fprint(o.Out, text)
	return err
}

// read calls show for each selected count. It returns the number of enforcers that store their counts, and
// the problems of the others. Enforcers without a state are skipped.
//
// It reads from one enforcer after the other, because all their counts may not fit in memory.
func (Stored) read(ctx context.Context, o *Options, enforcers []enforcer, states []*report.State, show func(*inspect.Stored) error) (storing int, err error) {
	var problems []error
	for i, s := range states {
		if s == nil {
			continue
		}
		problem := storageProblem(s)
		if s.Storage != nil {
			problem = errors.Join(problem, readLines(ctx, enforcers[i], "/v1/stored", func(c *inspect.Stored) error {
				if o.Namespace != "" && (c.Name == nil || c.Namespace != o.Namespace) {
					return nil
				}
				return show(c)
			}))
		}
		if problem == nil {
			storing++
		}
		problems = append(problems, problem)
	}
	return storing, errors.Join(problems...)
}

// storageProblem returns why an enforcer does not store its counts, or nil if it does.
func storageProblem(s *report.State) error {
	switch {
	case s.Storage == nil && s.Checkpoints != nil:
		return fmt.Errorf("enforcer %s has checkpoints instead of storage: export its usage with kubectl sluice backup FILE, or set spec.storage of its EnforcerPool", s.Node)
	case s.Storage == nil:
		return fmt.Errorf("enforcer %s does not store its counts: set spec.storage of its EnforcerPool, or start it with --storage FOLDER or --postgres-url URL", s.Node)
	case s.Storage.Database != nil && !syncs(s.Storage.Database):
		d := s.Storage.Database
		return fmt.Errorf("enforcer %s has not synced with the database for %v: %s", s.Node, syncAge(d), cmp.Or(d.Problem, "it waits for an answer"))
	case s.Storage.Lost:
		return fmt.Errorf("enforcer %s may have lost counts: %s", s.Node, s.Storage.Problem)
	case s.Storage.Problem != "":
		return fmt.Errorf("enforcer %s cannot store its newest counts: %s", s.Node, s.Storage.Problem)
	}
	return nil
}

// databaseSummary returns some lines about the database of a pool, from the enforcers that sync with it. It returns ""
// without any.
func databaseSummary(states []*report.State) string {
	var (
		ages  []time.Duration
		pools []string
		apart string
	)
	for _, s := range states {
		if s != nil && s.Storage != nil && s.Storage.Database != nil && syncs(s.Storage.Database) {
			d := s.Storage.Database
			ages = append(ages, syncAge(d))
			pools = append(pools, d.Pools...)
			apart = cmp.Or(apart, d.Apart)
		}
	}
	if len(ages) == 0 {
		return ""
	}
	text := fmt.Sprintf("They synced with PostgreSQL at most %v ago. The view sluice.usage has the usage by period.\n", slices.Max(ages))
	pools = slices.Compact(slices.Sorted(slices.Values(pools)))
	switch {
	case apart != "":
		text += "The pool counts its Global limits apart: " + printable(apart) + "\n"
	case len(pools) > 1:
		text += "Global limits include the tokens of these pools: " + printable(strings.Join(pools, ", ")) + ".\n"
	}
	return text
}

func syncs(d *report.Database) bool { return d.Problem == "" && !d.Stale() }

func syncAge(d *report.Database) time.Duration {
	return time.Duration(d.SyncAge * float64(time.Second)).Round(100 * time.Millisecond)
}

// storedLimit is how the table names a limit.
type storedLimit struct{ policy, limit string }

// storedSum is the sum of a limit's counts. Several enforcers can have a count of the same counter.
type storedSum struct {
	counters  map[string]int64 // tokens
	enforcers map[string]bool
}

// tokens returns the sum of all counters. An enforcer stores a whole refund, although the pool refunds only what a
// client has used. So a negative counter counts as 0.
func (s *storedSum) tokens() (total int64) {
	for _, tokens := range s.counters {
		total += max(0, tokens)
	}
	return total
}

type storedSums map[storedLimit]*storedSum

func (s storedSums) add(c *inspect.Stored) error {
	l := storedLimitOf(c)
	sum := s[l]
	if sum == nil {
		sum = &storedSum{counters: map[string]int64{}, enforcers: map[string]bool{}}
		s[l] = sum
	}
	sum.counters[c.Counter] += c.Tokens
	sum.enforcers[c.Node] = true
	return nil
}

func storedLimitOf(c *inspect.Stored) storedLimit {
	switch {
	case c.Name != nil:
		return storedLimit{c.Namespace + "/" + c.Policy, c.Limit}
	case c.Rate != nil:
		return storedLimit{"-", c.Rate.String() + ", sent by callers"}
	}
	return storedLimit{"-", c.Number + ", no longer exists"}
}

// table returns a table with a line for each limit, or "" without counts. Limits without a policy come last.
func (s storedSums) table() string {
	if len(s) == 0 {
		return ""
	}
	limits := slices.SortedFunc(maps.Keys(s), func(a, b storedLimit) int {
		if (a.policy == "-") != (b.policy == "-") {
			return cmp.Compare(b.policy, a.policy)
		}
		return cmp.Or(cmp.Compare(a.policy, b.policy), cmp.Compare(a.limit, b.limit))
	})
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "POLICY\tLIMIT\tCOUNTERS\tTOKENS\tENFORCERS")
	for _, l := range limits {
		sum := s[l]
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\n", printable(l.policy), printable(l.limit), len(sum.counters), sum.tokens(), len(sum.enforcers))
	}
	_ = table.Flush() // to a strings.Builder
	return out.String() + "\n"
}
