package main

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// restartDelay is the time before keepUp restarts a program. It is long enough to see how the
// others work without it.
const restartDelay = 5 * time.Second

// start starts a program. Its output is in NAME.log, and its process ID in NAME.pid.
func (s *stage) start(name, binary string, args ...string) (*program.Program, error) {
	p, err := s.Start(name, nil, filepath.Join(s.opts.bin, binary), args...)
	if err != nil {
		return nil, err
	}
	return p, writePID(p)
}

// restart starts a program again after it has ended.
func restart(p *program.Program) error {
	if err := p.Restart(); err != nil {
		return err
	}
	return writePID(p)
}

// pidFile returns the path of the file with the process ID of a program.
func pidFile(p *program.Program) string { return filepath.Join(filepath.Dir(p.Log), p.Name+".pid") }

func writePID(p *program.Program) error {
	return os.WriteFile(pidFile(p), []byte(strconv.Itoa(p.PID())+"\n"), 0o644)
}

// keepUp restarts each program that ends, until the context of the stage ends.
func (s *stage) keepUp(all []*program.Program) {
	var watching sync.WaitGroup
	for _, p := range all {
		watching.Go(func() {
			for s.ended(p) {
				s.Say("%s ended (%v); it will be restarted in %v", p.Name, p.Exit(), restartDelay)
				if sleepUntil(s.Context, time.Now().Add(restartDelay)) != nil {
					return
				}
				if err := restart(p); err != nil {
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
func (s *stage) ended(p *program.Program) bool {
	select {
	case <-s.Context.Done():
		return false
	case <-p.Done():
		return s.Context.Err() == nil
	}
}
