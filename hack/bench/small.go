package main

import (
	"fmt"
	"math/rand/v2"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const (
	// askingRate is 800 calls a second for each of three enforcers. Above 1,000, they would not ask the owner about every call.
	askingRate = 2400

	// smallEvery makes a few calls a second of the closed loop go to the small limit.
	smallEvery = 3000
)

// smallCost compares the CPU of a call with that of an earlier release, for a small limit and for a large limit beside it.
func smallCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	earlier, err := s.buildRelease()
	if err != nil {
		return false, err
	}
	large := farQuota
	large.beside = `{name: small, key: ["descriptor['login']"], rate: {requests: 5, per: 1m}}`
	met = true
	for _, c := range []releaseCase{
		{"a small limit", quota{domain: clientsQuota.domain, requests: 60, per: "1m"}, s.offerInTurns},
		{"a large limit beside a small one", large, s.loopBesideSmallLimit},
	} {
		ok, err := s.compareReleases(t, c, earlier)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
}

// offerInTurns gives each pool an open loop in each round, after one round of warm-up.
func (s *stage) offerInTurns(servers []*server) error {
	for round := range s.opts.rounds + 1 {
		for _, one := range servers {
			r, err := s.offerTo(one)
			if err != nil {
				return err
			}
			if round > 0 {
				one.results = append(one.results, r)
				s.Say("round %d, %s: %.1f µs, %.1f %% denied, load %s", round, one.name, micros(r.perDecision), 100*r.denied, loadAverage())
			}
		}
	}
	return nil
}

func (s *stage) offerTo(one *server) (r result, err error) {
	l := load.Load{Domain: clientsQuota.domain, Rate: askingRate}
	l.To = func(random *rand.Rand, _ time.Duration, _ int) grpc.ClientConnInterface {
		return one.pods[random.IntN(len(one.pods))].conn
	}
	for i := range manyClients {
		l.Clients = append(l.Clients, fmt.Sprint("client-", i))
	}
	rand.Shuffle(manyClients, func(i, j int) { l.Clients[i], l.Clients[j] = l.Clients[j], l.Clients[i] }) // each Offer draws the same numbers
	before, err := cpuOf(one.processes)
	if err != nil {
		return r, err
	}
	offered := l.Offer(s.Context, loopFor)
	calls := len(offered.Answers)
	if calls == 0 || offered.Failed > 0 {
		return r, fmt.Errorf("%s answered %d calls, and %d failed", one.name, calls, offered.Failed)
	}
	after, err := cpuOf(one.processes)
	r.perDecision = (after - before) / time.Duration(calls)
	r.perSecond = float64(calls) / loopFor.Seconds()
	r.denied = float64(offered.Refused()) / float64(calls)
	r.p99 = offered.Latency(.99)
	return r, err
}

// loopBesideSmallLimit runs the closed loop. A few of its calls come from new clients of the small limit.
func (s *stage) loopBesideSmallLimit(servers []*server) error {
	usual := make([]*rlsv3.RateLimitRequest, manyClients)
	for i := range usual {
		usual[i] = load.Call(farQuota.domain, fmt.Sprint("client-", i))
	}
	call := func(random *rand.Rand) *rlsv3.RateLimitRequest {
		if random.IntN(smallEvery) > 0 {
			return usual[random.IntN(len(usual))]
		}
		login := load.Call(farQuota.domain, fmt.Sprint(random.Uint64()))
		login.Descriptors[0].Entries[0].Key = "login"
		return login
	}
	return s.runRounds(servers, plan{call: call, warmUp: loopWarmUp, lasts: loopFor}, s.opts.rounds)
}
