package launch

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// newTestStage creates a stage that starts programs from /bin.
func newTestStage(t *testing.T) *Stage {
	t.Helper()
	if _, err := os.Stat("/bin/sh"); err != nil {
		t.Skip("there is no /bin/sh to start")
	}
	s, err := newStage(t.Context(), "test", Options{Bin: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s.Options.Bin = "/bin"
	t.Cleanup(s.close)
	return s
}

func start(t *testing.T, s *Stage, script string) *program.Program {
	t.Helper()
	p, err := s.StartProgram("program", "sh", "-c", script)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// awaitOutput waits until the log of a program has a line a number of times.
func awaitOutput(t *testing.T, p *program.Program, line string, times int) {
	t.Helper()
	wait.For(t, line, func() error {
		text, err := os.ReadFile(p.Log)
		if err == nil && strings.Count(string(text), line) < times {
			err = os.ErrNotExist
		}
		return err
	})
}

func TestAProgramThatEndsIsReportedWithItsLog(t *testing.T) {
	s := newTestStage(t)
	p := start(t, s, "echo the disk is full; exit 3")
	if !s.ended(p) {
		t.Fatal("the context ended first")
	}
	err := p.Failed()
	if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "the disk is full") {
		t.Errorf("error %v, want the exit code and the output", err)
	}
}

func TestTheMemoryOfAProgram(t *testing.T) {
	s := newTestStage(t)
	p := start(t, s, "exec sleep 60")
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skip("there is no /proc")
	}
	wait.For(t, "the program to be loaded", func() error {
		now, err := p.Memory()
		if err != nil {
			return err
		}
		most, err := p.PeakMemory()
		if err == nil && (now < 100e3 || now > 100e6 || most < now) {
			err = fmt.Errorf("%.0f bytes are resident, at most %.0f", now, most)
		}
		return err
	})
}

func TestRestartWritesTheNewProcessID(t *testing.T) {
	s := newTestStage(t)
	p := start(t, s, "echo up; exec sleep 60")
	awaitOutput(t, p, "up", 1)
	if err := p.Failed(); err != nil {
		t.Errorf("it runs, but %v", err)
	}
	first := p.PID()
	p.Kill()
	if err := Restart(p); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, p, "up", 2)
	text, err := os.ReadFile(PIDFile(p))
	if err != nil {
		t.Fatal(err)
	}
	id, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || id == first || id != p.PID() {
		t.Errorf("%s says %d (%v); it was %d and is %d", PIDFile(p), id, err, first, p.PID())
	}
}

func TestCloseStopsAllPrograms(t *testing.T) {
	s := newTestStage(t)
	// The second program has already ended, and the third stops with a delay.
	all := []*program.Program{
		start(t, s, "exec sleep 60"),
		start(t, s, "exit 0"),
		start(t, s, "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.01; done"),
	}
	awaitOutput(t, all[2], "up", 1)
	s.close()
	for i, p := range all {
		if p.Exit() == nil {
			t.Errorf("program %d still runs", i)
		}
	}
	awaitOutput(t, all[2], "bye", 1)
}
