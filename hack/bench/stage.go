package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// stage is one run of a command. Only one goroutine starts its programs.
type stage struct {
	*program.Stage
	opts  options
	out   io.Writer // for the table
	pools int       // started so far
}

// newStage makes the folder BIN/local/bench-PID.
func newStage(ctx context.Context, opts options, out, progress io.Writer) (*stage, error) {
	s, err := program.NewStage(ctx, opts.bin, "bench", progress)
	if err != nil {
		return nil, err
	}
	s.Ports = loopback.From(opts.basePort)
	return &stage{Stage: s, opts: opts, out: out}, nil
}

// address returns a loopback address that is free now.
func (s *stage) address() (string, error) {
	address, err := s.Ports.Free(s.Context)
	if err != nil {
		return "", fmt.Errorf("choose another --base-port than %d: %w", s.opts.basePort, err)
	}
	return address, nil
}

// wait waits for a time. If the run is interrupted, it returns an error.
func (s *stage) wait(d time.Duration) error {
	select {
	case <-s.Context.Done():
		return context.Cause(s.Context)
	case <-time.After(d):
		return nil
	}
}

// process is a program whose CPU time is measured. Program is nil if this run did not start it.
type process struct {
	*program.Program
	name string
	pid  int
}

// podEnvironment is the environment that the operator sets in pods that request less than one
// core, which is the default (controllers/workload/runtime.go).
var podEnvironment = []string{"GOMAXPROCS=1"}

// start runs a program with its output in NAME.log.
func (s *stage) start(name string, env []string, path string, args ...string) (*process, error) {
	started, err := s.Start(name, env, path, args...)
	if err != nil {
		return nil, err
	}
	return &process{started, name, started.PID()}, nil
}

// stop stops several programs at the same time.
func stop(all []*process) {
	programs := make([]*program.Program, len(all))
	for i, p := range all {
		programs[i] = p.Program
	}
	program.Stop(programs...)
}

// cpuOf sums the processor time of several programs.
func cpuOf(all []*process) (total time.Duration, err error) {
	for _, p := range all {
		used, err := p.cpu()
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// loadAverage returns the average number of runnable tasks in the last minute.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "?"
	}
	first, _, _ := strings.Cut(string(text), " ")
	return first
}
