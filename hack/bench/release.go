package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// releaseCase is one comparison with an earlier release.
type releaseCase struct {
	name        string
	quota       quota
	cpu, memory goal // for the ratios
	measure     func([]*server) error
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
	file, err := os.Stat(s.enforcer())
	if err != nil {
		return false, err
	}
	met = fileGoal.judge(t, "the enforcer's file, in MB", float64(file.Size())/1e6)
	for _, c := range []releaseCase{
		{"limits per second", clientsQuota, asBefore, goal{most: .6, ceiling: .95}, closedLoop},
		{"monthly limits", monthly, asBefore, goal{}, closedLoop},
		{"monthly Exact limits", monthly.shared(monthly.domain, exactSharing), asBefore, goal{}, closedLoop},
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
	met = c.cpu.judge(t, fmt.Sprintf("CPU of a decision for %s, relative to %s", c.name, s.opts.release), ratio)
	own, ownErr := servers[0].peakMemory()
	theirs, theirErr := servers[1].peakMemory()
	fits := c.memory.judge(t, fmt.Sprintf("peak memory, %.0f MiB relative to %.0f MiB", own/mebibyte, theirs/mebibyte), own/theirs)
	return met && fits, errors.Join(ownErr, theirErr)
}
