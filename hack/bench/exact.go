package main

import (
	"fmt"
	"text/tabwriter"
	"time"
)

const leastLocal = .9 // part of the decisions of a hot key without a call to the owner

// hotCost measures the part of decisions that need no call to the owner of the key. One client
// sends ten times its limit to ten enforcers.
func hotCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	main, _, _, _ := s.opts.quotas()
	main = main.shared("hot", exactSharing)
	pods, err := s.startPool(bigPool, []quota{main})
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	before, err := ownerCallsOf(pods)
	if err != nil {
		return false, err
	}
	sent, err := gossipOf(pods)
	if err != nil {
		return false, err
	}
	began := time.Now()
	c := scenario{name: "hot", quota: main, clients: 1, factor: 10, spread: uniform}
	f, err := s.offerScenario(pods, &c)
	if err != nil {
		return false, err
	}
	after, err := ownerCallsOf(pods)
	if err != nil {
		return false, err
	}
	sentAfter, err := gossipOf(pods)
	if err != nil {
		return false, err
	}
	local := after.localSince(before)
	met = local >= leastLocal && f.offered >= minOffered && !f.exceeded(&c)
	line(t, "decisions of a hot key without a call to its owner, ten enforcers at 10x", fmt.Sprintf("%s (%.0f %% offered, %s)", percent(local), 100*f.offered, f.accuracy()), "≥ 90 %, beyond 0", met)
	mean, most := rates(sent, sentAfter, time.Since(began))
	line(t, "traffic of each enforcer, mean (worst)", fmt.Sprintf("%.1f (%.1f) KB/s in %.0f frames/s", mean.bytes/1e3, most.bytes/1e3, mean.frames), "", true)
	return met, nil
}

// ownerCalls counts the decisions of Exact limits, and those that waited for the owner of the
// key.
type ownerCalls struct{ decisions, waits float64 }

// localSince returns the part of the decisions since before that did not wait for the owner.
func (a ownerCalls) localSince(before ownerCalls) float64 {
	return 1 - (a.waits-before.waits)/(a.decisions-before.decisions)
}

func ownerCallsOf(pods []*pod) (sum ownerCalls, err error) {
	for _, p := range pods {
		m, err := p.Metrics()
		if err != nil {
			return sum, err
		}
		sum.decisions += m.Sum("sluice_exact_decisions_total")
		sum.waits += m.Sum("sluice_exact_waits_total")
	}
	return sum, nil
}

// contender is a pool in the comparison of part exact.
type contender struct {
	*server
	pods  []*pod
	goals string // "" for none
}

// exactCost compares three enforcers with Exact limits, three with Gossip limits, gubernator if
// it is given, and a server that allows every call. It compares the CPU of a decision, and the
// number of admitted calls.
func exactCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	main, _, low, _ := s.opts.quotas()
	quotas := []quota{clientsQuota, main, low}
	var contenders []contender
	for _, r := range []struct{ sharing, goals string }{{exactSharing, "≥ 98 %, beyond 0"}, {"Gossip", ""}} {
		for i := range quotas {
			quotas[i].sharing = r.sharing
		}
		pods, err := s.startPool(3, quotas)
		if err != nil {
			return false, err
		}
		defer stopPool(pods)
		one, err := newPoolServer("three enforcers, sharing: "+r.sharing, pods)
		if err != nil {
			return false, err
		}
		contenders = append(contenders, contender{one, pods, r.goals})
	}
	if len(s.opts.gubernator) > 0 {
		r, err := s.gubernator(quotas)
		if err != nil {
			return false, err
		}
		contenders = append(contenders, r)
	}
	if err := s.compareCPU(t, contenders); err != nil {
		return false, err
	}
	return s.compareAccuracy(t, contenders, []scenario{
		{name: fmt.Sprintf("%d/s 3x even", main.requests), quota: main, clients: 1, factor: 3, spread: uniform},
		{name: "20/s 10x skewed", quota: low, clients: 10, factor: 10, spread: skewed},
	})
}

// compareCPU prints the CPU of a decision for the contenders with known processes, and for a
// server that allows every call.
func (s *stage) compareCPU(t *tabwriter.Writer, contenders []contender) error {
	var servers []*server
	for _, r := range contenders {
		if len(r.processes) > 0 {
			servers = append(servers, r.server)
		}
	}
	allowAll, addresses, err := s.startAllowAll(1, nil, overGRPC)
	if err != nil {
		return err
	}
	defer stop(allowAll)
	one, err := newServer(comparisons[0].name, allowAll, addresses, dial)
	if err != nil {
		return err
	}
	servers = append(servers, one)
	before, err := ownerCallsOf(contenders[0].pods)
	if err != nil {
		return err
	}
	if err := s.takeTurns(servers, len(servers)-1); err != nil {
		return err
	}
	after, err := ownerCallsOf(contenders[0].pods)
	if err != nil {
		return err
	}
	printCPU(t, servers)
	printRatios(t, servers, goal{})
	line(t, "decisions without a call to the owner: "+contenders[0].name, percent(after.localSince(before)), "", true)
	for _, one := range servers {
		if len(one.pods) > 0 {
			line(t, "sent by each: "+one.name, fmt.Sprintf("%.1f KB/s in %.0f frames/s", median(one.results, sentBytes)/1e3, median(one.results, sentFrames)), "", true)
		}
	}
	return nil
}

func sentBytes(r result) float64  { return r.sent.bytes }
func sentFrames(r result) float64 { return r.sent.frames }

// compareAccuracy prints how many calls each contender admits under the same load.
func (s *stage) compareAccuracy(t *tabwriter.Writer, contenders []contender, scenarios []scenario) (met bool, err error) {
	met = true
	for i := range scenarios {
		for _, r := range contenders {
			c := scenarios[i]
			if r.goals != "" {
				c.quota.sharing = exactSharing
			}
			f, err := s.offerScenario(r.pods, &c)
			if err != nil {
				return false, err
			}
			ok := r.goals == "" || f.met(&c)
			met = met && ok
			line(t, fmt.Sprintf("admitted, %s: %s", c.name, r.name), f.accuracy(), r.goals, ok)
		}
	}
	return met, nil
}

// accuracy returns the figures in one line.
func (f *figures) accuracy() string {
	return fmt.Sprintf("%s of exact, worst 10 s %s, beyond exact %d (%.1f), p50 / p99 %s / %s ms", percent(f.exact), percent(f.window), f.beyond, f.debt, millis(f.median), millis(f.slow))
}
