package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// releasedName selects this check in --only.
const releasedName = "released"

// checkReleased checks the facts with the files of the last release, which users have copied.
func (s *stage) checkReleased() error {
	if !s.opts.selects(releasedName) {
		return nil
	}
	if s.opts.previous == "" {
		return errors.New("--previous is missing: write the revision of the last release, as make proxies does")
	}
	pool, err := s.startPool(releasedName, 1)
	if err != nil {
		return err
	}
	defer pool[0].Kill()
	var errs []error
	for _, p := range proxies {
		p.release = s.opts.previous
		if err := s.checkReleasedFile(p, slices.Repeat(pool, poolSize)); err != nil {
			errs = append(errs, fmt.Errorf("%s with the file of %s: %w; files and logs are in %s", p.name, p.release, err, s.Dir))
		}
	}
	return errors.Join(errs...)
}

func (s *stage) checkReleasedFile(p proxy, pool program.Pool) error {
	path, err := s.programOf(releasedName, p.program)
	if path == "" {
		return err
	}
	i, err := s.startProxy(p, path, releasedName+"-"+p.name, true, pool)
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	if err := s.Eventually(i.Name+" to deny", func() error { return fieldsOfDenial(s.Context, i) }); err != nil {
		return err
	}
	for _, f := range facts {
		if p.lacks[f.name] != "" {
			continue
		}
		if err := f.check(s.Context, i); err != nil && !errors.Is(err, errSkipped) {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	s.Say("released: ✓ %s still works with its file of %s", p.name, p.release)
	return nil
}
