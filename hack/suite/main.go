// Command suite runs one suite of tests in all Go modules of the repository, and checks that each of its tests has run.
// internal/testkit/suite says which suites there are.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const usage = `Usage: suite [FLAGS] SUITE [FLAGS OF GO TEST]

Runs the tests of a suite. Start it at the top of the repository. With -v, it prints all output of the tests.

`

func main() {
	var s selection
	flag.BoolVar(&s.race, "race", false, "use the race detector; of the quick tests, run only those of the product whose package or file starts goroutines")
	flag.BoolVar(&s.rest, "rest", false, "with -race, run the quick tests of tools and of the other packages that do I/O instead")
	flag.StringVar(&s.folder, "packages", "", "only test the packages in this `folder` and below it")
	flag.Usage = func() {
		fmt.Fprint(flag.CommandLine.Output(), usage)
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	s.suite = suite.Name(flag.Arg(0))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, s, flag.Args()[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, s selection, goFlags []string) error {
	all, err := readPackages(os.DirFS("."))
	if err != nil {
		return err
	}
	if !slices.Contains(suitesOf(all), s.suite) {
		return fmt.Errorf("there is no suite %q: write one of %v", s.suite, suitesOf(all))
	}
	selected := s.of(all)
	if len(selected) == 0 {
		return s.explainEmpty(all)
	}
	report := newReport(os.Stdout, slices.Contains(goFlags, "-v"))
	// The other modules have one package each, so by themselves they would leave cores idle.
	modules := byModule(selected)
	failures := make([]error, len(modules))
	var first sync.WaitGroup
	first.Go(func() { failures[0] = goTest(ctx, s, modules[0], goFlags, report) })
	for i := 1; i < len(modules); i++ {
		failures[i] = goTest(ctx, s, modules[i], goFlags, report)
	}
	first.Wait()
	if ctx.Err() != nil {
		return errors.New("the run was interrupted")
	}
	report.summarize()
	if err := errors.Join(failures...); err != nil {
		return err
	}
	if narrowsTests(goFlags) {
		return report.checkAnyRan()
	}
	return report.checkAllRan(selected)
}
