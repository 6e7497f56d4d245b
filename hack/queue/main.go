// Command queue measures how a backend's workers are shared: by three real enforcers with and without wait, by the
// real HAProxy with maxconn, and by an ideal queue. It also measures how they share a rate, with and without the real nginx.
// All programs listen on loopback addresses only.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

const usage = `Send the same clients to a backend of 20 workers through Sluice, HAProxy and an ideal queue.
Two scenarios share a rate instead; one of them needs nginx. Two more use the cookbook's vendor.yaml.
Prints tables, and exits non-zero if Sluice with wait misses a goal. It needs a quiet machine.

Usage:
  make queue                                          all scenarios (6 minutes)
  make queue QUEUE='--only greedy,long'               some
  make queue QUEUE='--picture docs/images/queue.svg'  also draw the picture of the README

Flags:
`

// sideBySide is the number of scenarios that run at once. With more, two cores would add to the waits.
const sideBySide = 2

// options are the flags.
type options struct {
	bin, haproxy, nginx, picture string
	only                         []string
}

func main() {
	flags := pflag.NewFlagSet("queue", pflag.ContinueOnError)
	var opts options
	var known []string
	for _, s := range scenarios {
		known = append(known, s.name)
	}
	flags.StringVar(&opts.bin, "bin", "bin", "folder of the enforcer binary (make build)")
	flags.StringVar(&opts.haproxy, "haproxy", "", "path of HAProxy; the default is the one in PATH, or the one that make proxies has unpacked")
	flags.StringVar(&opts.nginx, "nginx", "", "path of nginx; the default is as for HAProxy")
	flags.StringVar(&opts.picture, "picture", "", "SVG file for a picture of the scenario "+pictured)
	flags.StringSliceVar(&opts.only, "only", known, "names of the scenarios, separated by commas")
	flags.Usage = func() { fmt.Fprint(os.Stderr, usage, flags.FlagUsages()) }

	switch err := flags.Parse(os.Args[1:]); {
	case errors.Is(err, pflag.ErrHelp):
		return
	case err != nil || flags.NArg() > 0:
		flags.Usage()
		os.Exit(2)
	case len(opts.only) == 0 || slices.ContainsFunc(opts.only, func(name string) bool { return !slices.Contains(known, name) }):
		fmt.Fprintf(os.Stderr, "queue: --only %s: use %s\n", strings.Join(opts.only, ","), strings.Join(known, ", "))
		os.Exit(2)
	case opts.picture != "" && !slices.Contains(opts.only, pictured):
		fmt.Fprintf(os.Stderr, "queue: --picture shows the scenario %s: add it to --only\n", pictured)
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := measure(ctx, opts); err != nil {
		fmt.Fprintln(os.Stderr, "queue:", err)
		os.Exit(1) //nolint:gocritic // the stage is closed
	}
}

// measure runs the scenarios, and reports the results.
func measure(ctx context.Context, opts options) error {
	stage, err := program.NewStage(ctx, opts.bin, "queue", os.Stdout)
	if err != nil {
		return err
	}
	defer stage.Kill()
	chosen := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !slices.Contains(opts.only, s.name) })
	contenders, err := startContenders(stage, opts, chosen)
	if err != nil {
		return err
	}
	var results []*result
	for round := range slices.Chunk(chosen, sideBySide) {
		more, err := runRound(stage, round, contenders)
		if err != nil {
			return fmt.Errorf("%w; the logs are in %s", err, stage.Dir)
		}
		results = append(results, more...)
	}
	printTables(os.Stdout, results)
	if opts.picture != "" {
		if err := os.WriteFile(opts.picture, picture(results), 0o644); err != nil {
			return err
		}
	}
	if err := judge(os.Stdout, results); err != nil {
		return fmt.Errorf("%w\nthe logs are in %s", err, stage.Dir)
	}
	return os.RemoveAll(stage.Dir)
}

// startContenders starts the programs, and returns the contenders of each scenario by its name, in the order of the table.
func startContenders(stage *program.Stage, opts options, chosen []scenario) (map[string][]contender, error) {
	pool, err := startPool(stage, filepath.Join(opts.bin, "enforcer"), chosen)
	if err != nil {
		return nil, err
	}
	forSlots, err := startSlotContenders(stage, opts, pool, chosen)
	if err != nil {
		return nil, err
	}
	all := map[string][]contender{}
	for i := range chosen {
		s := &chosen[i]
		if s.cookbook {
			g, err := startVendor(stage, filepath.Join(opts.bin, "enforcer"), s.name)
			if err != nil {
				return nil, err
			}
			all[s.name] = []contender{{withWait, func(*scenario) gate { return g }}}
			continue
		}
		if s.rate == nil {
			all[s.name] = forSlots
			continue
		}
		var g gate = checks{pool: pool, domain: domainOf(s, true)}
		if s.rate.nginx {
			g, err = startNginx(stage, opts, pool, s)
			if err != nil {
				return nil, err
			}
		}
		all[s.name] = []contender{{ideal, newIdealRate}, {withWait, func(*scenario) gate { return g }}}
	}
	return all, nil
}

// startSlotContenders starts HAProxy, and returns the contenders of the scenarios with slots.
func startSlotContenders(stage *program.Stage, opts options, pool program.Pool, chosen []scenario) ([]contender, error) {
	all := []contender{
		{ideal, newIdealQueue},
		{withWait, func(s *scenario) gate {
			return &sluice{pool: pool, domain: domainOf(s, true), header: "client", wait: maxWait}
		}},
		{withoutWait, func(s *scenario) gate { return &sluice{pool: pool, domain: domainOf(s, false), header: "client"} }},
	}
	path, env := findProxy("haproxy", opts.haproxy, opts.bin)
	if path == "" {
		stage.Say("NOT RUN: HAProxy is missing. Install it, or on Debian run hack/proxies/install.sh.")
		return all, nil
	}
	h, err := startHAProxy(stage, path, env, chosen)
	if err != nil {
		return nil, err
	}
	return append(all, contender{maxconn, h.gateOf}), nil
}

// runRound runs some scenarios with all contenders at once.
func runRound(stage *program.Stage, round []scenario, contenders map[string][]contender) ([]*result, error) {
	runs := 0
	for i := range round {
		runs += len(contenders[round[i].name])
	}
	results := make([]*result, runs)
	errs := make([]error, runs)
	started := 0
	meter := stall.Start()
	var running sync.WaitGroup
	for i := range round {
		s := &round[i]
		stage.Say("%s, for %v: %s", s.name, runTime, s.about)
		for _, c := range contenders[s.name] {
			at := started
			started++
			running.Go(func() { results[at], errs[at] = runScenario(stage.Context, s, c) })
		}
	}
	running.Wait()
	if err := stage.Context.Err(); err != nil {
		return nil, err
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	stalls := meter.Stalls()
	stage.Say("%v", stalls)
	for _, r := range results {
		r.stalls = stalls
	}
	return results, nil
}
