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
	most    float64 // the goal for the ratio of their CPU
	measure func([]*server) error
}

// releaseCost compares the CPU of a decision with that of an earlier release, for short and for long limits.
func releaseCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	s.Say("building the enforcer of %s", s.opts.release)
	earlier, err := program.BuildEnforcerAt(s.Context, ".", s.opts.release, filepath.Join(s.opts.bin, "local"))
	if err != nil {
		return false, err
	}
	monthly := longQuota("720h", 30)
	closedLoop := func(servers []*server) error { return s.takeTurns(servers, len(servers)) }
	met = true
	for _, c := range []releaseCase{
		{"limits per second", clientsQuota, 1.03, closedLoop},
		{"monthly limits", monthly, 1.15, closedLoop},
		{"monthly Exact limits", monthly.shared(monthly.domain, exactSharing), 1.15, closedLoop},
	} {
		ok, err := s.compareReleases(t, c, earlier)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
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
	line(t, fmt.Sprintf("CPU of a decision for %s, relative to %s", c.name, s.opts.release), fmt.Sprintf("%.2f", ratio), fmt.Sprintf("≤ %.2f", c.most), ratio <= c.most)
	return ratio <= c.most, nil
}
