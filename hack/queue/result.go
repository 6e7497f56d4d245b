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

	probesDenied int // there are as many probes as modest requests
}

// work is the time that a worker spent on a request.
type work struct {
	client   string // of a greedy one, or modestName or probeName
	from, to time.Duration
	late     bool // its client had left before the end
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

func (r *result) addProbe(sent time.Duration, admitted bool) {
	if sent >= r.from && sent < r.to && !admitted {
		r.probesDenied++
	}
}

// served returns the part of the modest requests or of their probes that was admitted, in percent.
func (r *result) served(denied int) float64 {
	return 100 * (1 - float64(denied)/float64(len(r.waits)+r.denied))
}

// used returns the part of the workers' time or of the rate between from and to that some clients got, in percent.
func (r *result) used(from, to time.Duration, clients ...string) float64 {
	if rate := r.scenario.rate; rate != nil {
		return 100 * float64(len(r.admissions(from, to, clients...))) / (to - from).Seconds() / float64(rate.perSecond)
	}
	var sum time.Duration
	for _, w := range r.work {
		if slices.Contains(clients, w.client) {
			sum += max(0, min(w.to, to)-max(w.from, from))
		}
	}
	return 100 * sum.Seconds() / (to - from).Seconds() / float64(r.scenario.atOnce())
}

// clients returns the names of the clients in work.
func (r *result) clients() (names []string) {
	if r.scenario.modest.clients > 0 {
		names = append(names, modestName)
	}
	if r.scenario.modest.probed {
		names = append(names, probeName)
	}
	for _, g := range r.scenario.greedy {
		names = append(names, g.name)
	}
	return names
}

func (r *result) share(client string) float64 { return r.used(r.from, r.to, client) }

func (r *result) busy() float64 { return r.used(r.from, r.to, r.clients()...) }

// timely is like busy, but counts only the requests whose clients were still there for the answer.
func (r *result) timely() float64 {
	answered := *r
	answered.work = slices.DeleteFunc(slices.Clone(r.work), func(w work) bool { return w.late })
	return answered.busy()
}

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
	if s.modest.timeout > 0 {
		check(r.timely() >= s.timely, "%.1f %% of the capacity ends in timely answers, want at least %v %%", r.timely(), s.timely)
		check(r.served(r.denied) >= s.answered, "%.1f %% of the modest requests were answered in time, want at least %v %%", r.served(r.denied), s.answered)
		return all
	}
	if s.rate == nil {
		check(r.busy() >= leastBusy, "the workers are %.1f %% busy, want at least %d %%", r.busy(), leastBusy)
	} else {
		most := s.rate.perSecond + s.rate.burst // no wrong count: a stall can move admissions into the next second
		check(r.busy() >= leastBusy, "%.1f %% of the rate is used, want at least %d %%", r.busy(), leastBusy)
		check(r.busiestSecond() <= most, "one second had %d requests, want at most %d", r.busiestSecond(), most)
	}
	if s.modest.probed {
		returning, fresh := r.served(r.denied), r.served(r.probesDenied)
		check(math.Abs(returning-fresh) <= s.served, "modest clients got %.1f %% of their requests and new ones %.1f %%, want at most %v points between them", returning, fresh, s.served)
	} else {
		check(r.denied == 0, "%d modest requests were denied, want none", r.denied)
		check(r.p99() <= s.p99, "modest requests waited %d ms (p99), want at most %d ms", r.p99().Milliseconds(), s.p99.Milliseconds())
	}
	for _, goal := range s.shares {
		got := r.share(goal.client)
		check(math.Abs(got-goal.want) <= goal.within, "%s got %.1f %%, want %.1f ± %v %%", goal.client, got, goal.want, goal.within)
	}
	if s.gap > 0 {
		gap := math.Abs(r.share(s.greedy[0].name) - r.share(s.greedy[1].name))
		check(gap <= s.gap, "the greedy clients' shares differ by %.1f points, want at most %v", gap, s.gap)
	}
	if s.spread > 0 {
		check(r.spread() <= s.spread, "one greedy client got %.1f %% less than another, want at most %v %%", r.spread(), s.spread)
	}
	return all
}

// wrongCount returns an error if the limit was exceeded.
func (r *result) wrongCount() error {
	if r.scenario.rate != nil {
		return r.excess()
	}
	if r.peak > r.scenario.atOnce() {
		return fmt.Errorf("%d requests ran at once, want at most %d", r.peak, r.scenario.atOnce())
	}
	return nil
}

// judge returns the wrong counts of Sluice with wait, and its missed goals. It prints those that are void instead.
func judge(out io.Writer, results []*result) error {
	var errs []error
	for _, r := range results {
		if r.contender != withWait {
			continue
		}
		if err := r.wrongCount(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.scenario.name, err))
		}
		for _, miss := range r.misses() {
			errs = append(errs, r.stalls.Judge(out, fmt.Errorf("%s: %s", r.scenario.name, miss)))
		}
	}
	return errors.Join(errs...)
}

// printTables prints the results of the scenarios with slots, and then those with a rate.
func printTables(out io.Writer, results []*result) {
	var slots, rates []*result
	for _, r := range results {
		if r.scenario.rate == nil {
			slots = append(slots, r)
		} else {
			rates = append(rates, r)
		}
	}
	printTable(out, slots, "BUSY\tMOST AT ONCE", "THE WORKERS' TIME", func(r *result) int { return r.peak })
	printTable(out, rates, "USED\tMOST IN A SECOND", "THE RATE", (*result).busiestSecond)
}

// printTable prints some results, if there are any. Usage has the titles of the columns for result.busy and for most.
func printTable(out io.Writer, results []*result, usage, capacity string, most func(*result) int) {
	if len(results) == 0 {
		return
	}
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintf(table, "\nSCENARIO\tTHROUGH\t%s\tTIMELY ANSWERS\tMODEST DENIED OR LATE\tTHEIR WAIT, P99\tSHARES OF %s, %%\n", usage, capacity)
	for _, r := range results {
		denied := "-"
		wait := "-"
		if sent := len(r.waits) + r.denied; sent > 0 {
			denied = fmt.Sprintf("%d of %d", r.denied, sent)
		}
		if r.scenario.modest.probed {
			denied += fmt.Sprintf(", and %d probes", r.probesDenied)
		}
		if len(r.waits) > 0 {
			wait = fmt.Sprintf("%d ms", r.p99().Milliseconds())
		}
		var shares []string
		for _, client := range r.clients() {
			shares = append(shares, fmt.Sprintf("%s %.1f", client, r.share(client)))
		}
		fmt.Fprintf(table, "%s\t%s\t%.1f %%\t%d\t%.1f %%\t%s\t%s\t%s\n", r.scenario.name, r.contender, r.busy(), most(r), r.timely(), denied, wait, strings.Join(shares, ", "))
	}
	_ = table.Flush() // a failed output has no one to read the error
}
