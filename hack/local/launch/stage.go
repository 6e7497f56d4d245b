package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// options are the flags of every command.
type options struct {
	bin, assets string
	basePort    int
}

// stage is one run of a command. close stops all programs at once, then runs the cleanups, last
// first.
type stage struct {
	*program.Stage
	opts       options
	fixedPorts bool // people type the addresses, so they follow opts.basePort
	cleanup    []func()
}

// newStage creates an empty folder bin/local/NAME for logs and kubeconfigs.
func newStage(ctx context.Context, name string, opts options) (*stage, error) {
	dir := filepath.Join(opts.bin, "local", name)
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	s, err := program.NewStageIn(ctx, dir, os.Stdout)
	return &stage{Stage: s, opts: opts, fixedPorts: name == "run" || name == "standalone"}, err
}

func (s *stage) onClose(f func()) { s.cleanup = append(s.cleanup, f) }

// close stops everything that the stage started, and waits for the end.
func (s *stage) close() {
	s.Close()
	for _, f := range slices.Backward(s.cleanup) {
		f()
	}
	s.cleanup = nil
}

// address returns a loopback address: with port base-port+offset for run and standalone, and
// with a free port otherwise.
func (s *stage) address(offset int) (string, error) {
	if !s.fixedPorts {
		return s.Ports.Free(s.Context)
	}
	a, err := loopback.Free(s.Context, s.opts.basePort+offset)
	return a, explainPortInUse(err)
}

// explainPortInUse adds advice to an error about a port that is in use.
func explainPortInUse(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: stop the program that uses it, or choose other ports with BASE_PORT=9100 for make, or --base-port", err)
	}
	return err
}
