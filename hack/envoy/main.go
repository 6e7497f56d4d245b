// Command envoy checks and measures the module that runs an enforcer inside Envoy. All programs listen
// on loopback addresses only.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const usage = `Check or measure Envoy with Sluice as a dynamic module, on loopback.

Usage:
  make envoy                                two Envoys and an enforcer: limits, failures, load (2 minutes)
  make envoy ENVOY='--load 1h'              the same, with an hour under load
  make bench-envoy                          what a limit costs a request (5 minutes)
  make bench-envoy ENVOY='--rounds 1'       a first look

Flags:
`

// options are the flags.
type options struct {
	bin, envoy, module string
	facts              string
	load               time.Duration
	loadRate           int
	rounds             int
	workers            []int
}

func main() {
	flags := pflag.NewFlagSet("envoy", pflag.ContinueOnError)
	flags.SortFlags = false
	var opts options
	flags.StringVar(&opts.bin, "bin", "bin", "`folder` of the enforcer binary (make build)")
	flags.StringVar(&opts.envoy, "envoy", "", "`path` of Envoy (hack/proxies/install.sh envoy prints it)")
	flags.StringVar(&opts.module, "module", "bin/module/"+runtime.GOARCH, "`folder` of libsluice.so (make module)")
	flags.StringVar(&opts.facts, "facts", "", "check: only the facts whose names contain this `text`")
	flags.DurationVar(&opts.load, "load", time.Minute, "check: `time` under load at the end")
	flags.IntVar(&opts.loadRate, "load-rate", 500, "check: `requests` a second of this load")
	flags.IntVar(&opts.rounds, "rounds", 60, "bench: `number` of rounds; the variants take turns in each")
	flags.IntSliceVar(&opts.workers, "workers", []int{2}, "bench: `numbers` of Envoy's worker threads")
	flags.Usage = func() { fmt.Fprint(os.Stderr, usage, flags.FlagUsages()) }
	err := flags.Parse(os.Args[1:])
	commands := map[string]func(*stage) error{"check": (*stage).check, "bench": (*stage).bench}
	switch command := commands[flags.Arg(0)]; {
	case errors.Is(err, pflag.ErrHelp):
	case err != nil || command == nil || flags.NArg() != 1 || opts.envoy == "":
		flags.Usage()
		os.Exit(2)
	default:
		if err := run(opts, command); err != nil {
			fmt.Fprintln(os.Stderr, "envoy:", err)
			os.Exit(1)
		}
	}
}

func run(opts options, command func(*stage) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	base, err := program.NewStage(ctx, opts.bin, "envoy", os.Stderr)
	if err != nil {
		return err
	}
	s := &stage{Stage: base, opts: opts}
	defer s.Close()
	if err := command(s); err != nil {
		return fmt.Errorf("%w; files and logs are in %s", err, s.Dir)
	}
	return os.RemoveAll(s.Dir)
}
