package program

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// Stage is one run of a test or a benchmark: its folder, its ports, and the programs that it starts and
// stops.
type Stage struct {
	Context context.Context // a stage is one command: its context ends with it
	Dir     string          // for files and logs
	Ports   *loopback.Ports

	out     io.Writer // for progress
	began   time.Time
	started []*Program
}

// NewStage makes the folder BIN/local/NAME-PID.
func NewStage(ctx context.Context, bin, name string, out io.Writer) (*Stage, error) {
	return NewStageIn(ctx, filepath.Join(bin, "local", fmt.Sprintf("%s-%d", name, os.Getpid())), out)
}

// NewStageIn makes a stage in a given folder.
func NewStageIn(ctx context.Context, dir string, out io.Writer) (*Stage, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	return &Stage{Context: ctx, Dir: dir, Ports: loopback.OfProcess(), out: out, began: time.Now()}, os.MkdirAll(dir, 0o755)
}

// Close stops all programs.
func (s *Stage) Close() { Stop(s.started...) }

// Kill ends all programs at once, for tests that need no graceful shutdown.
func (s *Stage) Kill() {
	for _, p := range s.started {
		p.Kill()
	}
}

// Say prints a line of progress with the time since the start.
func (s *Stage) Say(format string, args ...any) {
	fmt.Fprintf(s.out, "%6.1fs  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

// Eventually is wait.For for a stage. It gives up at once if ok reports that a program has ended.
func (s *Stage) Eventually(what string, ok func() error) error {
	_, err := s.Within(what, wait.Patience, ok)
	return err
}

// Within is wait.Within with the context of the stage.
func (s *Stage) Within(what string, timeout time.Duration, ok func() error) (time.Duration, error) {
	return wait.Within(s.Context, what, timeout, ok)
}

// Start runs a program with its output in NAME.log.
func (s *Stage) Start(name string, env []string, path string, args ...string) (*Program, error) {
	p := newProgram(name, s.Dir, func() *exec.Cmd { return command(env, path, args) })
	if err := s.start(p); err != nil {
		return nil, err
	}
	return p, nil
}

// start runs a program, and registers it for Close.
func (s *Stage) start(p *Program) error {
	if err := p.Restart(); err != nil {
		return err
	}
	if !slices.Contains(s.started, p) {
		s.started = append(s.started, p)
	}
	return nil
}
