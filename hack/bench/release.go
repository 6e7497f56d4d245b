package main

import (
	"fmt"
	"path/filepath"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// releaseCost compares the CPU of a decision with that of an earlier release, for short and for long limits.
func releaseCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	s.Say("building the enforcer of %s", s.opts.release)
	earlier, err := program.BuildEnforcerAt(s.Context, ".", s.opts.release, filepath.Join(s.opts.bin, "local"))
	if err != nil {
		return false, err
	}
	monthly := longQuota("720h", 30)
	met = true
	for _, c := range []struct {
		name  string
		quota quota
		most  float64
	}{
		{"limits per second", clientsQuota, 1.03},
		{"monthly limits", monthly, 1.15},
		{"monthly Exact limits", monthly.shared(monthly.domain, exactSharing), 1.15},
	} {
		ratio, err := s.compareReleases(t, c.name, c.quota, earlier)
		if err != nil {
			return false, err
		}
		line(t, fmt.Sprintf("CPU of a decision for %s, relative to %s", c.name, s.opts.release), fmt.Sprintf("%.2f", ratio), fmt.Sprintf("≤ %.2f", c.most), ratio <= c.most)
		met = met && ratio <= c.most
	}
	return met, nil
}

// compareReleases returns the CPU of a decision of this release, relative to that of an earlier binary.
func (s *stage) compareReleases(t *tabwriter.Writer, name string, q quota, earlier string) (ratio float64, err error) {
	var servers []*server
	for _, c := range []struct{ name, binary string }{{"this release", s.enforcer()}, {s.opts.release, earlier}} {
		pods, err := s.startPoolOf(c.binary, 3, []quota{q})
		if err != nil {
			return 0, err
		}
		defer stopPool(pods)
		one, err := newPoolServer(name+", "+c.name, pods)
		if err != nil {
			return 0, err
		}
		servers = append(servers, one)
	}
	if err := s.takeTurns(servers, len(servers)); err != nil {
		return 0, err
	}
	printCPU(t, servers)
	return median(servers[0].results, perDecision) / median(servers[1].results, perDecision), nil
}
