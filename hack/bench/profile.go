package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// profile gives a pool one more turn, and writes the profiles of its first enforcer to NAME.cpu and NAME.heap.
func (s *stage) profile(pool *server, call randomCall, name string) error {
	path := filepath.Join(s.Dir, name)
	save := func(suffix, profile string) error {
		b, err := pool.pods[0].Profile(profile)
		if err != nil {
			return err
		}
		return os.WriteFile(path+suffix, b, 0o644)
	}
	saved := make(chan error)
	go func() {
		saved <- errors.Join(s.wait(clientsWarmUp), save(".cpu", fmt.Sprint("profile?seconds=", clientsFor.Seconds())), save(".heap", "heap"))
	}()
	_, err := s.turn(pool, plan{call: call, warmUp: clientsWarmUp, lasts: clientsFor})
	s.Say("profiles: %[1]s.cpu and %[1]s.heap", path)
	return errors.Join(err, <-saved)
}
