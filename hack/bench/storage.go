package main

import (
	"path/filepath"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// longQuota is clientsQuota for a period of some days.
func longQuota(per string, days float64) quota {
	q := clientsQuota
	seconds := days * 86_400
	q.requests = 1_000_000
	q.per = per
	q.seconds = seconds
	q.burst = 1_000_000
	q.over = &quota{requests: 10, per: per, seconds: seconds, burst: 10}
	return q
}

// storageCost compares two pools with daily quotas. One of them stores its counts.
func storageCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	daily := longQuota("24h", 1)
	stored := func(e *program.Enforcer) {
		e.Flags = append(e.Flags, "--storage", filepath.Join(s.Dir, "counts-of-"+e.Name))
	}
	var servers []*server
	for _, c := range []struct {
		name string
		args []func(*program.Enforcer)
	}{{"three enforcers that store their counts", []func(*program.Enforcer){stored}}, {"three enforcers without storage", nil}} {
		pods, err := s.startPool(3, []quota{daily}, c.args...)
		if err != nil {
			return false, err
		}
		defer stopPool(pods)
		one, err := newPoolServer(c.name, pods)
		if err != nil {
			return false, err
		}
		servers = append(servers, one)
	}
	if err := s.takeTurns(servers, len(servers)); err != nil {
		return false, err
	}
	printCPU(t, servers)
	return storageGoal.judge(t, "CPU of a decision with storage, relative to one without", servers[0].medianRatio(servers[1])), nil
}
