// Command proxies starts real proxies with the files of config/proxies, in front of real
// enforcers, and checks the statements in docs/proxies.md. All programs listen on loopback
// addresses only. With the argument flood, it runs make flood instead, in network namespaces.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"
)

const usage = `Check the proxy configurations of config/proxies with real proxies and enforcers, on loopback.
Prints a table of facts, and exits non-zero if one is wrong.

Usage:
  make proxies                                    all of them
  make proxies PROXIES='--only nginx,Caddy'       some

Flags:
`

// options are the flags.
type options struct {
	bin, programs, config string
	previous              string
	only                  []string
}

// parse adds the common flags to a set, and reads the arguments. It ends the process unless they are valid.
func (o *options) parse(flags *pflag.FlagSet, args []string, usage string, known []string) {
	flags.StringVar(&o.bin, "bin", "bin", "folder of the enforcer binary (make build)")
	flags.StringVar(&o.programs, "programs", "bin/proxies/programs", "file with a line \"NAME PATH\" for each proxy (hack/proxies/install.sh prints it)")
	flags.StringVar(&o.config, "config", "config/proxies", "folder of the proxies' configurations")
	flags.StringVar(&o.previous, "previous", "", "revision of the last release, whose files must still work")
	flags.StringSliceVar(&o.only, "only", nil, "names of the proxies to check, separated by commas: "+strings.Join(known, ", "))
	flags.Usage = func() { fmt.Fprint(os.Stderr, usage, flags.FlagUsages()) }

	switch err := flags.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		os.Exit(0)
	case err != nil || flags.NArg() > 0:
		flags.Usage()
		os.Exit(2)
	}
	for _, name := range o.only {
		if !slices.Contains(known, name) {
			fmt.Fprintf(os.Stderr, "proxies: --only %s: use %s\n", name, strings.Join(known, ", "))
			os.Exit(2)
		}
	}
}

// selects reports whether --only is absent, or has one of some names.
func (o *options) selects(names ...string) bool {
	return len(o.only) == 0 || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(o.only, name) })
}

func parseFlags(args []string) (opts options) {
	known := append(names(proxies), balancersName, browsersName, boundName, neighboursName, releasedName, sitesName, globalName, spikesName, pausesName, burstsName, hookName, lostName, queueName, waitsName, replayName, pairsName, meshName)
	for _, c := range controllers {
		known = append(known, c.name)
	}
	flags := pflag.NewFlagSet("proxies", pflag.ContinueOnError)
	opts.parse(flags, args, usage, known)
	return opts
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	var err error
	if args := os.Args[1:]; len(args) > 0 && args[0] == "flood" {
		err = runFlood(ctx, parseFloodFlags(args[1:]))
	} else {
		err = run(ctx, parseFlags(args))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "proxies:", err)
		os.Exit(1) //nolint:gocritic // the stage is closed
	}
}

// run starts everything, checks all facts and prints the table.
func run(ctx context.Context, opts options) error {
	s, err := newStage(ctx, opts)
	if err != nil {
		return err
	}
	defer s.close()
	for _, check := range []func() error{
		s.checkBalancers, s.checkBrowsers, s.checkBounds, s.checkNeighbours, s.checkReleased,
		s.checkSites, s.checkGlobalProxies, s.checkSpikes, s.checkPauses, s.checkBursts, s.checkHook, s.checkLost,
		s.checkQueue, s.checkWaits, s.checkReplay, s.checkMesh, s.checkPairs, s.checkControllers,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	if len(opts.only) > 0 && !slices.ContainsFunc(names(proxies), func(name string) bool { return slices.Contains(opts.only, name) }) {
		return os.RemoveAll(s.Dir)
	}
	pool, err := s.startPool("enforcer", poolSize)
	if err != nil {
		return err
	}
	alone, err := s.startPool("alone", 1)
	if err != nil {
		return err
	}
	s.Say("the enforcers are ready")
	lanes, err := s.startProxies(pool, alone[0])
	if err != nil {
		return err
	}
	results := newTable(lanes)
	s.checkRequests(lanes, results)
	if err := s.checkAuthentication(alone[0]); err != nil {
		return err
	}
	if err := s.checkCaddysAuthentication(alone[0]); err != nil {
		return err
	}
	if err := s.checkForgedWait(alone[0]); err != nil {
		return err
	}
	if err := s.checkRedirects(alone[0]); err != nil {
		return err
	}
	if err := s.checkCredentials(lanes, results); err != nil {
		return err
	}
	if err := s.checkSecondCall(pool); err != nil {
		return err
	}
	if err := s.checkOutages(pool, lanes, results); err != nil {
		return err
	}
	if err := results.print(os.Stdout); err != nil {
		return fmt.Errorf("%w; files and logs are in %s", err, s.Dir)
	}
	return os.RemoveAll(s.Dir)
}
