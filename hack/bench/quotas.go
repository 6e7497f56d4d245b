package main

import (
	"fmt"
	"path/filepath"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// quotaWarmUp is long enough for most of manyClients to have called each enforcer.
const quotaWarmUp = 8 * time.Second

// quotaGoals has the highest CPU of a call with manyClients, relative to a server that allows every call.
var quotaGoals = []struct {
	sharing string
	most    float64
}{{"Gossip", 1}, {exactSharing, 1.4}}

// quotaCost measures monthly quotas that no client comes near, for this release and the last one.
func quotaCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	commit, err := program.LastRelease(".")
	if err != nil {
		return false, err
	}
	s.Say("building the enforcer of %s", commit)
	earlier, err := program.BuildEnforcerAt(s.Context, ".", commit, filepath.Join(s.opts.bin, "local"))
	if err != nil {
		return false, err
	}
	met = true
	for _, clients := range s.opts.quotaClients {
		ok, err := s.compareQuotas(t, clients, commit, earlier)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
}

// compareQuotas measures one number of clients. Earlier is the binary of the commit.
func (s *stage) compareQuotas(t *tabwriter.Writer, clients int, commit, earlier string) (met bool, err error) {
	monthly := longQuota("720h", 30)
	monthly.over = nil
	var servers []*server
	for _, goal := range quotaGoals {
		for _, c := range []struct{ name, binary string }{{"this release", s.enforcer()}, {commit, earlier}} {
			pods, err := s.startPoolOf(c.binary, 3, []quota{monthly.shared(monthly.domain, goal.sharing)})
			if err != nil {
				return false, err
			}
			defer stopPool(pods)
			one, err := newPoolServer(fmt.Sprintf("%d clients, %s, %s", clients, goal.sharing, c.name), pods)
			if err != nil {
				return false, err
			}
			servers = append(servers, one)
		}
	}
	allowAll, end, err := s.startServer("a gRPC server that allows every call", 0, quota{}, false)
	if err != nil {
		return false, err
	}
	defer end()
	requests := make([]*rlsv3.RateLimitRequest, clients)
	for i := range requests {
		requests[i] = load.Call(monthly.domain, fmt.Sprint("client-", i))
	}
	if err := s.runRounds(append(servers, allowAll), requests, quotaWarmUp); err != nil {
		return false, err
	}
	printCPU(t, append(servers, allowAll))
	met = true
	for i, one := range servers {
		ratio, most := median(one.results, perDecision)/median(allowAll.results, perDecision), quotaGoals[i/2].most
		goal := ""
		if thisRelease := i%2 == 0; thisRelease && clients == manyClients {
			goal, met = fmt.Sprintf("≤ %.2f", most), met && ratio <= most
		}
		line(t, one.name+", relative to that server", fmt.Sprintf("%.2f", ratio), goal, ratio <= most)
	}
	return met, nil
}
