package launch

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// RestartDelay is the time before KeepUp restarts a program. It is long enough to see how the
// others work without it.
const RestartDelay = 5 * time.Second

// StartProgram starts a program. Its output is in NAME.log, and its process ID in NAME.pid.
func (s *Stage) StartProgram(name, binary string, args ...string) (*program.Program, error) {
	p, err := s.Start(name, nil, filepath.Join(s.Options.Bin, binary), args...)
	if err != nil {
		return nil, err
	}
	return p, writePID(p)
}

// Restart starts a program again after it has ended.
func Restart(p *program.Program) error {
	if err := p.Restart(); err != nil {
		return err
	}
	return writePID(p)
}

// PIDFile returns the path of the file with the process ID of a program.
func PIDFile(p *program.Program) string { return filepath.Join(filepath.Dir(p.Log), p.Name+".pid") }

func writePID(p *program.Program) error {
	return os.WriteFile(PIDFile(p), []byte(strconv.Itoa(p.PID())+"\n"), 0o644)
}

// KeepUp restarts each program that ends, until the context of the stage ends.
func (s *Stage) KeepUp(all []*program.Program) {
	var watching sync.WaitGroup
	for _, p := range all {
		watching.Go(func() {
			for s.ended(p) {
				s.Say("%s ended (%v); it will be restarted in %v", p.Name, p.Exit(), RestartDelay)
				if SleepUntil(s.Context, time.Now().Add(RestartDelay)) != nil {
					return
				}
				if err := Restart(p); err != nil {
					s.Say("%s cannot be restarted: %v", p.Name, err)
					return
				}
				s.Say("%s is restarted", p.Name)
			}
		})
	}
	watching.Wait()
}

// ended waits until a program has ended, and returns true. It returns false if the context of
// the stage ends first.
func (s *Stage) ended(p *program.Program) bool {
	select {
	case <-s.Context.Done():
		return false
	case <-p.Done():
		return s.Context.Err() == nil
	}
}

// SleepUntil returns an error if ctx ends first.
func SleepUntil(ctx context.Context, when time.Time) error {
	wait := time.Until(when)
	if wait <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
