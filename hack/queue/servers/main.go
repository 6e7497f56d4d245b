// Command servers sends impatient clients through the cookbook's workers.yaml to real gunicorn and uvicorn, which do not
// cancel work. The servers count their own requests. All programs listen on loopback addresses only.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: servers ENVOY NGINX; make queue-servers passes both")
		os.Exit(2)
	}
	if err := measure(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "servers:", err)
		os.Exit(1)
	}
}

func measure(envoy, nginx string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	stage, err := program.NewStage(ctx, "bin", "servers", os.Stdout)
	if err != nil {
		return err
	}
	defer stage.Kill()
	sites := &sites{stage: stage, envoy: envoy, nginx: nginx}
	defer sites.stopServers()
	runs, err := sites.startAll()
	if err != nil {
		return fmt.Errorf("%w; the logs are in %s", err, stage.Dir)
	}
	stage.Say("%d scenarios, for %v", len(runs), 2*runTime)
	meter := stall.Start()
	playAll(ctx, runs)
	if err := errors.Join(ctx.Err(), report(runs, meter.Stalls())); err != nil {
		return fmt.Errorf("%w\nthe logs are in %s", err, stage.Dir)
	}
	return os.RemoveAll(stage.Dir)
}

// playAll runs many scenarios at once, because their workers only sleep. Those with a hold inside the server follow the others,
// because they need a core in total.
func playAll(ctx context.Context, runs []*run) {
	for _, withHold := range []bool{false, true} {
		var running sync.WaitGroup
		for _, r := range runs {
			if (r.setup == holdInside) == withHold {
				running.Go(func() { r.play(ctx) })
			}
		}
		running.Wait()
	}
}

// report prints the results, and returns the wrong counts and missed goals.
func report(runs []*run, stalls stall.Stalls) error {
	var errs []error
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\nSCENARIO\tMOST AT ONCE\tOF ONE KEY\tMODEST ANSWERS")
	answered := map[string]float64{}
	for _, r := range runs {
		ledger, err := os.ReadFile(r.ledger)
		if err != nil {
			return err
		}
		most := peaksOf(string(ledger))
		answered[r.name] = 100 * float64(r.answers.Load()) / float64(modestRequests)
		fmt.Fprintf(table, "%s\t%d\t%d\t%d of %d\n", r.name, most.ofAll, most.ofOne, r.answers.Load(), modestRequests)
		if err := r.judge(most); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.name, err))
		}
		if goal := r.goal(answered); answered[r.name] < goal {
			miss := fmt.Errorf("%s: the modest client got %.0f %% of its answers, want %.0f %%: %v", r.name, answered[r.name], goal, r.failure.Load())
			errs = append(errs, stalls.Judge(os.Stdout, miss))
		}
	}
	return errors.Join(append(errs, table.Flush())...)
}
