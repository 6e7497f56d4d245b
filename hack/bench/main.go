// Command bench measures the accuracy and the cost of a pool, with real enforcer processes on
// loopback addresses.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

const usage = `Measure a pool of enforcers with real processes on this machine, on loopback only.

Usage:
  bench accuracy  compare the calls that 3 and 10 enforcers admit with the limit
  bench cost      measure the CPU of a decision and of an idle pool, the traffic between
                  enforcers, the cost of sharing: Exact, and an overloaded enforcer
  bench clients   measure the CPU and memory of a monthly quota with up to a million clients
  bench database  measure the latency with a frozen PostgreSQL, and the rows, sizes and
                  time to start with many clients

Examples:
  make build && go run ./hack/bench accuracy --sizes 3 --only '10x'
  go run ./hack/bench accuracy --list
  go run ./hack/bench accuracy --sharing Exact --sizes 3 --only killed
  go run ./hack/bench cost --check
  go run ./hack/bench cost --rows readme-100 --length 18s --enforcer ./patched

The table goes to stdout, progress to stderr, and the logs of the enforcers to
BIN/local/bench-PID. Ctrl-C stops everything that was started. hack/bench/README.md
explains how each figure is measured.

Flags:
`

// options are the flags of all commands.
type options struct {
	bin      string
	enforcer string
	basePort int
	check    bool

	sizes           []int
	sharing         string
	only            *regexp.Regexp
	list            bool
	rate            int
	warmUp, measure time.Duration

	rounds         int
	parts          []string
	rows           []string
	length         time.Duration
	release        string
	gubernator     []string
	gubernatorPIDs []int

	crowds, sharings     []string
	lastRelease, profile bool

	frozen  bool
	clients []int
}

// parts are the parts of the command cost.
var parts = []string{"together", "speed", "decision", "idle", "gossip", "cold", "hot", "exact", "overload", "storage", "file", "small", "hook", "sizing", "reload"}

var sharings = []string{"Gossip", exactSharing}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run runs one command and returns the exit code: 2 for an invalid command line, 1 for an error
// or, with --check, for a missed goal.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == allowAllCommand {
		if err := serveAllowAll(ctx, args[1:]); err != nil {
			fmt.Fprintln(stderr, "bench:", err)
			return 1
		}
		return 0
	}
	command, opts, err := parse(args, stdout)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "bench: %v\nbench --help lists commands and flags.\n", err)
		return 2
	}
	s, err := newStage(ctx, opts, stdout, stderr)
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return 1
	}
	met, err := command(s)
	s.Close()
	switch {
	case err != nil:
		fmt.Fprintln(stderr, "bench:", err)
		return 1
	case !met && opts.check:
		fmt.Fprintln(stderr, "bench: a goal was missed")
		return 1
	}
	return 0
}

// parse reads the command line. For --help it writes to out and returns
// pflag.ErrHelp. A command returns whether every goal was met.
func parse(args []string, out io.Writer) (command func(*stage) (bool, error), opts options, err error) {
	set := pflag.NewFlagSet("bench", pflag.ContinueOnError)
	set.SortFlags = false
	set.Usage = func() { fmt.Fprint(out, usage+set.FlagUsagesWrapped(100)) }
	var only string
	set.StringVar(&opts.bin, "bin", "bin", "`folder` of the enforcer binary (make build)")
	set.StringVar(&opts.enforcer, "enforcer", "", "`path` of the enforcer to measure (default BIN/enforcer)")
	set.IntVar(&opts.basePort, "base-port", 21000, "first `port` to try; use one below the ephemeral ports of the system")
	set.BoolVar(&opts.check, "check", false, "exit with 1 when a goal is missed")
	set.IntSliceVar(&opts.sizes, "sizes", []int{3, 10}, "accuracy: `numbers` of enforcers in a pool")
	set.StringVar(&opts.sharing, "sharing", "Gossip", "accuracy: `sharing` of the limits: Gossip or Exact")
	set.StringVar(&only, "only", "", "accuracy: only the scenarios whose names match this regular `expression`")
	set.BoolVar(&opts.list, "list", false, "accuracy: only print the scenarios")
	set.IntVar(&opts.rate, "rate", 1000, "accuracy: requests per second of the main limit; 500 for a machine that cannot offer ten times 1000")
	set.DurationVar(&opts.warmUp, "warm-up", 3*time.Second, "accuracy: time under load before the measurement")
	set.DurationVar(&opts.measure, "measure", 15*time.Second, "accuracy: length of the measurement; at least 10s")
	set.IntVar(&opts.rounds, "rounds", 4, "cost, clients, database: number of rounds, each with a run of every server")
	set.StringSliceVar(&opts.parts, "parts", parts, "cost: `parts` to measure")
	set.StringSliceVar(&opts.rows, "rows", namesOf(usualWorkloads), "cost, part together: `rows` to measure, or million; without --parts, this skips the other parts")
	set.DurationVar(&opts.length, "length", 24*time.Second, "cost, part together: length of each measurement; the warm-up adds half of it")
	set.StringVar(&opts.release, "release", "95df8173", "cost, parts together, small and reload: `commit` to compare with")
	set.StringSliceVar(&opts.gubernator, "gubernator", nil, "cost, part exact: gRPC `addresses` of a running gubernator cluster to compare with")
	set.IntSliceVar(&opts.gubernatorPIDs, "gubernator-pids", nil, "cost, part exact: process `IDs` of gubernator, to measure its CPU")
	set.StringSliceVar(&opts.crowds, "cases", crowdNames(), "clients: `cases` to measure")
	set.StringSliceVar(&opts.sharings, "sharings", sharings, "clients: `kinds` of sharing to measure")
	set.BoolVar(&opts.lastRelease, "last-release", true, "clients: measure the last release too")
	set.BoolVar(&opts.profile, "profile", false, "clients: write profiles of one enforcer, in a further turn")
	set.BoolVar(&opts.frozen, "frozen", true, "database: compare the latency with a frozen, a healthy and no database")
	set.IntSliceVar(&opts.clients, "clients", []int{100_000, 1_000_000}, "database: `numbers` of clients for the rows, sizes and time to start; 0 for none")
	if err := set.Parse(args); err != nil {
		return nil, opts, err
	}
	if set.Changed("rows") && !set.Changed("parts") {
		opts.parts = []string{"together"}
	}
	if opts.only, err = regexp.Compile(only); err != nil {
		return nil, opts, fmt.Errorf("--only %q is no regular expression: %w", only, err)
	}
	if err := opts.validate(); err != nil {
		return nil, opts, err
	}
	commands := map[string]func(*stage) (bool, error){"accuracy": accuracy, "cost": cost, "clients": clientsCost, "database": database}
	command = commands[set.Arg(0)]
	if command == nil || set.NArg() != 1 {
		return nil, opts, fmt.Errorf("%q is no command: use accuracy, cost, clients or database", set.Args())
	}
	return command, opts, nil
}

func (o *options) validate() error {
	for _, n := range o.sizes {
		if n < 1 || n > 50 {
			return fmt.Errorf("--sizes %d: use 1 to 50 enforcers", n)
		}
	}
	err := errors.Join(
		allAmong("--parts", o.parts, parts),
		allAmong("--rows", o.rows, namesOf(workloads)),
		allAmong("--cases", o.crowds, crowdNames()),
		allAmong("--sharing", []string{o.sharing}, sharings),
		allAmong("--sharings", o.sharings, sharings),
	)
	switch {
	case err != nil:
		return err
	case o.measure < window:
		return fmt.Errorf("--measure %v: use at least %v, the length of the worst window", o.measure, window)
	case slices.ContainsFunc(o.clients, func(n int) bool { return n < 0 }):
		return fmt.Errorf("--clients %v: use 0 or more", o.clients)
	case o.length < 2*time.Second:
		return fmt.Errorf("--length %v: use 2s or more", o.length)
	case o.warmUp < 0:
		return fmt.Errorf("--warm-up %v: use 0s or more", o.warmUp)
	case o.rate < 50:
		return fmt.Errorf("--rate %d: use 50 or more, lower limits have scenarios of their own", o.rate)
	case len(o.gubernatorPIDs) > 0 && len(o.gubernator) == 0:
		return errors.New("--gubernator-pids: give the addresses of those processes, too, in --gubernator")
	case !o.selectsAny():
		return fmt.Errorf("--only %q matches no scenario for --sizes %v: --list shows the names", o.only, o.sizes)
	case o.rounds < 1:
		return errors.New("--rounds: use 1 or more")
	case o.basePort < 1024 || o.basePort > 60000:
		return fmt.Errorf("--base-port %d: use 1024 to 60000", o.basePort)
	}
	return nil
}

// allAmong checks that a flag has only valid values.
func allAmong(flag string, values, valid []string) error {
	for _, value := range values {
		if !slices.Contains(valid, value) {
			last := len(valid) - 1
			return fmt.Errorf("%s %s: use %s or %s", flag, value, strings.Join(valid[:last], ", "), valid[last])
		}
	}
	return nil
}
