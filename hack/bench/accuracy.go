package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// accuracy runs every scenario on pools of every size, and prints the table. It returns whether
// all goals were met.
func accuracy(s *stage) (met bool, err error) {
	all := s.opts.scenarios()
	t := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	defer func() { _ = t.Flush() }()
	if s.opts.list {
		for i := range all {
			fmt.Fprintln(t, all[i].name)
		}
		return true, nil
	}
	fmt.Fprintln(t, "pods\tscenario\toffered\tto limit\tto exact\tgoal\tworst 10 s\tgoal\tbeyond exact\tgoal\trefused\tp50 / p99 ms\tload\t")
	met = true
	for _, size := range s.opts.sizes {
		pods, err := s.startAccuracyPool(size)
		if err != nil {
			return false, err
		}
		for i := range all {
			if c := &all[i]; s.opts.selects(c, size) {
				ok, err := s.scenario(t, &pods, c)
				if err != nil {
					return false, err
				}
				met = met && ok
			}
		}
		stopPool(pods)
	}
	return met, nil
}

// selects reports whether a scenario runs on a pool of a size.
func (o *options) selects(c *scenario, size int) bool {
	return o.only.MatchString(c.name) && (c.only == 0 || c.only == size)
}

// selectsAny reports whether any scenario runs.
func (o *options) selectsAny() bool {
	return slices.ContainsFunc(o.scenarios(), func(c scenario) bool {
		return slices.ContainsFunc(o.sizes, func(size int) bool { return o.selects(&c, size) })
	})
}

func (s *stage) startAccuracyPool(size int) ([]*pod, error) {
	main, share, low, lowest := s.opts.quotas()
	return s.startPool(size, []quota{main, share, low, lowest})
}

// scenario runs one scenario, and prints its line. It reports whether the scenario has passed or is void. After a crash it
// starts a new pool.
func (s *stage) scenario(t *tabwriter.Writer, pods *[]*pod, c *scenario) (ok bool, err error) {
	meter := stall.Start()
	f, err := s.offerScenario(*pods, c)
	if err != nil {
		return false, err
	}
	verdict := f.verdict(s.out, c, meter.Stalls())
	s.Say("%d pods, %s: offered %.0f %%, to limit %s, to exact %s, worst window %s, beyond exact %d (by answers %.1f), refused %d, failed %d: %s",
		len(*pods), c.name, 100*f.offered, percent(f.steady), percent(f.exact), percent(f.window), f.beyond, f.debt, f.refused, f.failed, verdict)
	printLine(t, len(*pods), c, &f, verdict)
	if c.crash > 0 {
		stopPool(*pods)
		if *pods, err = s.startAccuracyPool(len(*pods)); err != nil {
			return false, err
		}
	}
	return verdict != missed, nil
}

// offerScenario offers the load of a scenario, with clients of its own.
func (s *stage) offerScenario(pods []*pod, c *scenario) (figures, error) {
	warmUp := max(c.warmUp, s.opts.warmUp)
	l := load.Load{Domain: c.quota.domain, Rate: c.factor * c.quota.perSecond() * float64(c.clients), Even: c.kind == under}
	for i := range c.clients {
		l.Clients = append(l.Clients, fmt.Sprintf("%s %d", c.name, i))
	}
	alive := pods
	from := warmUp
	l.To = func(r *rand.Rand, at time.Duration, client int) grpc.ClientConnInterface {
		if c.crash > 0 && at > warmUp+c.crash && len(alive) == len(pods) {
			alive = pods[:len(pods)-1] // the others get its calls, like with a load balancer
			pods[len(alive)].Kill()
			from = at + c.goals().back
		}
		return alive[c.spread(r, at, client, len(alive))].conn
	}
	lasting := warmUp + max(c.measure, s.opts.measure)
	o := l.Offer(s.Context, lasting)
	if err := s.Context.Err(); err != nil {
		return figures{}, err
	}
	for _, p := range alive {
		if err := p.Failed(); err != nil {
			return figures{}, err
		}
	}
	return c.figure(&o, from, lasting), nil
}

func printLine(t *tabwriter.Writer, pods int, c *scenario, f *figures, verdict string) {
	g := c.goals()
	steady := percent(f.steady)
	exact := percent(f.exact)
	goal := g.steady()
	refused := "-"
	if c.kind == under {
		steady = "-"
		exact = "-"
		goal = "-"
		refused = strconv.Itoa(f.refused)
	}
	if c.kind == recovery {
		verdict += fmt.Sprintf(", worst 2 s %s", percent(f.worstAfterKill))
	}
	fmt.Fprintf(t, "%d\t%s\t%.0f %%\t%s\t%s\t%s\t%s\t%.0f %%\t%d (%.1f)\t%s\t%s\t%s / %s\t%s\t%s\n", pods, c.name, 100*f.offered, steady, exact, goal,
		percent(f.window), 100*g.window, f.beyond, f.debt, mostCalls(g.beyond), refused, millis(f.median), millis(f.slow), loadAverage(), verdict)
}

func percent(part float64) string { return fmt.Sprintf("%.2f %%", 100*part) }

func millis(d time.Duration) string { return fmt.Sprintf("%.2f", float64(d)/float64(time.Millisecond)) }
