package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// result is what one contender achieved in one scenario. Times count from the start of the run.
type result struct {
	scenario  *scenario
	contender string
	from, to  time.Duration // the time that counts

	work   []work
	peak   int             // the most requests in the backend at once, in the whole run
	waits  []time.Duration // of the admitted modest requests
	denied int             // modest requests, for any reason
	stalls stall.Stalls    // of the machine
}

// work is the time that a worker spent on a request.
type work struct {
	client   string // of a greedy one, or modestName
	from, to time.Duration
}

func (r *result) addModest(sent, waited time.Duration, admitted bool) {
	switch {
	case sent < r.from || sent >= r.to:
	case admitted:
		r.waits = append(r.waits, waited)
	default:
		r.denied++
	}
}

// used returns the part of the workers' time between from and to that some clients got, in percent.
func (r *result) used(from, to time.Duration, clients ...string) float64 {
	var sum time.Duration
	for _, w := range r.work {
		if slices.Contains(clients, w.client) {
			sum += max(0, min(w.to, to)-max(w.from, from))
		}
	}
	return 100 * sum.Seconds() / (to - from).Seconds() / workers
}

// clients returns the names of the clients in work.
func (r *result) clients() (names []string) {
	if r.scenario.modest.clients > 0 {
		names = append(names, modestName)
	}
	for _, g := range r.scenario.greedy {
		names = append(names, g.name)
	}
	return names
}

func (r *result) share(client string) float64 { return r.used(r.from, r.to, client) }

func (r *result) busy() float64 { return r.used(r.from, r.to, r.clients()...) }

// p99 returns the 99th percentile of waits, or 0 if there are none.
func (r *result) p99() time.Duration {
	if len(r.waits) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(r.waits))[99*(len(r.waits)-1)/100]
}

// misses describes the goals of time, rate and availability that the result misses.
func (r *result) misses() (all []string) {
	s := r.scenario
	check := func(met bool, format string, args ...any) {
		if !met {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	check(r.busy() >= leastBusy, "the workers are %.1f %% busy, want at least %d %%", r.busy(), leastBusy)
	check(r.denied == 0, "%d modest requests were denied, want none", r.denied)
	check(r.p99() <= s.p99, "modest requests waited %d ms (p99), want at most %d ms", r.p99().Milliseconds(), s.p99.Milliseconds())
	for _, goal := range s.shares {
		got := r.share(goal.client)
		check(math.Abs(got-goal.want) <= goal.within, "%s got %.1f %%, want %.1f ± %v %%", goal.client, got, goal.want, goal.within)
	}
	if s.gap > 0 {
		gap := math.Abs(r.share(s.greedy[0].name) - r.share(s.greedy[1].name))
		check(gap <= s.gap, "the greedy clients' shares differ by %.1f points, want at most %v", gap, s.gap)
	}
	return all
}

// judge returns the wrong counts of Sluice with wait, and its missed goals. It prints those that are void instead.
func judge(out io.Writer, results []*result) error {
	var errs []error
	for _, r := range results {
		if r.contender != withWait {
			continue
		}
		if r.peak > workers {
			errs = append(errs, fmt.Errorf("%s: %d requests ran at once, want at most %d", r.scenario.name, r.peak, workers))
		}
		for _, miss := range r.misses() {
			errs = append(errs, r.stalls.Judge(out, fmt.Errorf("%s: %s", r.scenario.name, miss)))
		}
	}
	return errors.Join(errs...)
}

// printTable prints all results.
func printTable(out io.Writer, results []*result) {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\nSCENARIO\tTHROUGH\tBUSY\tMOST AT ONCE\tMODEST DENIED\tTHEIR WAIT, P99\tSHARES OF THE WORKERS' TIME, %")
	for _, r := range results {
		denied, wait := "-", "-"
		if sent := len(r.waits) + r.denied; sent > 0 {
			denied = fmt.Sprintf("%d of %d", r.denied, sent)
		}
		if len(r.waits) > 0 {
			wait = fmt.Sprintf("%d ms", r.p99().Milliseconds())
		}
		var shares []string
		for _, client := range r.clients() {
			shares = append(shares, fmt.Sprintf("%s %.1f", client, r.share(client)))
		}
		fmt.Fprintf(table, "%s\t%s\t%.1f %%\t%d\t%s\t%s\t%s\n", r.scenario.name, r.contender, r.busy(), r.peak, denied, wait, strings.Join(shares, ", "))
	}
	_ = table.Flush() // a failed output has no one to read the error
}
