package main

import (
	"fmt"
	"path/filepath"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// releaseCase is one comparison with an earlier release.
type releaseCase struct {
	name    string
	quota   quota
	measure func([]*server) error
}

// buildRelease returns the path of the enforcer of --release.
func (s *stage) buildRelease() (string, error) {
	s.Say("building the enforcer of %s", s.opts.release)
	return program.BuildEnforcerAt(s.Context, ".", s.opts.release, filepath.Join(s.opts.bin, "local"))
}

// compareReleases prints the CPU of a decision of this release, relative to that of an earlier binary.
func (s *stage) compareReleases(t *tabwriter.Writer, c releaseCase, earlier string) (met bool, err error) {
	var servers []*server
	for _, release := range []struct{ name, binary string }{{"this release", s.enforcer()}, {s.opts.release, earlier}} {
		pods, err := s.startPoolOf(release.binary, 3, []quota{c.quota})
		if err != nil {
			return false, err
		}
		defer stopPool(pods)
		one, err := newPoolServer(c.name+", "+release.name, pods)
		if err != nil {
			return false, err
		}
		servers = append(servers, one)
	}
	if err := c.measure(servers); err != nil {
		return false, err
	}
	printCPU(t, servers)
	ratio := median(servers[0].results, perDecision) / median(servers[1].results, perDecision)
	met = asBefore.judge(t, fmt.Sprintf("CPU of a decision for %s, relative to %s", c.name, s.opts.release), ratio)
	return met, nil
}
