package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// profile gives a pool one more turn, and writes the profiles of its first enforcer to NAME.cpu and NAME.heap.
func (s *stage) profile(pool *server, p plan, name string) error {
	path := filepath.Join(s.Dir, name)
	save := func(suffix, profile string) error {
		b, err := pool.pods[0].Profile(profile)
		if err != nil {
			return err
		}
		return os.WriteFile(path+suffix, b, 0o644)
	}
	p.observe = func() error {
		return errors.Join(save(".cpu", fmt.Sprint("profile?seconds=", p.lasts.Seconds())), save(".heap", "heap"))
	}
	if _, err := s.turn(pool, p); err != nil {
		return err
	}
	s.Say("profiles: %[1]s.cpu and %[1]s.heap", path)
	return nil
}
