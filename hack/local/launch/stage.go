// Package launch starts the programs of Sluice on this machine, and keeps them running.
package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// Options are the flags of every command.
type Options struct {
	Bin, Assets string
	BasePort    int
}

// Stage is one run of a command. close stops all programs at once, then runs the cleanups, last
// first.
type Stage struct {
	*program.Stage
	Options    Options
	fixedPorts bool // people type the addresses, so they follow Options.BasePort
	cleanup    []func()
}

// AddFlags declares the flags that all commands have.
func (opts *Options) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&opts.Bin, "bin", "bin", "folder of the manager and enforcer binaries (make build)")
	flags.IntVar(&opts.BasePort, "base-port", 8100, "first port: enforcers answer HTTP at +1…+3, gRPC at +11…+13, admin at +21…+23, gossip at +31…+33; demo and scale pick free ports instead")
}

// Main runs a command until it ends or is interrupted, and exits after an error.
func Main(name string, opts Options, command func(*Stage) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	s, err := newStage(ctx, name, opts)
	if err == nil {
		err = command(s)
		s.close()
	}
	interrupted := ctx.Err() != nil
	stop()
	if err != nil && !interrupted {
		fmt.Fprintln(os.Stderr, "local:", err)
		os.Exit(1)
	}
}

// newStage creates an empty folder bin/local/NAME for logs and kubeconfigs.
func newStage(ctx context.Context, name string, opts Options) (*Stage, error) {
	dir := filepath.Join(opts.Bin, "local", name)
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	s, err := program.NewStageIn(ctx, dir, os.Stdout)
	return &Stage{Stage: s, Options: opts, fixedPorts: name == "run" || name == "standalone"}, err
}

// OnClose adds a cleanup.
func (s *Stage) OnClose(f func()) { s.cleanup = append(s.cleanup, f) }

// close stops everything that the stage started, and waits for the end.
func (s *Stage) close() {
	s.Close()
	for _, f := range slices.Backward(s.cleanup) {
		f()
	}
	s.cleanup = nil
}

// Address returns a loopback address: with port base-port+offset for run and standalone, and
// with a free port otherwise.
func (s *Stage) Address(offset int) (string, error) {
	if !s.fixedPorts {
		return s.Ports.Free(s.Context)
	}
	a, err := loopback.Free(s.Context, s.Options.BasePort+offset)
	return a, explainPortInUse(err)
}

// explainPortInUse adds advice to an error about a port that is in use.
func explainPortInUse(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: stop the program that uses it, or choose other ports with BASE_PORT=9100 for make, or --base-port", err)
	}
	return err
}
