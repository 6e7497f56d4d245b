package main

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/test/podspec"
)

const (
	// A turn lasts as long as one sweep of the records, so that it includes that work. Its warm-up renews what has expired
	// while the other servers had their turns.
	clientsWarmUp, clientsFor = 3 * time.Second, 10 * time.Second

	// With few busy clients, busyClients of them make busyPart of the calls.
	busyClients, busyPart = 100, .9

	clientPrefix = "client-"

	poolSize = 3
	mebibyte = 1 << 20
)

// monthlyQuota is never used up. It is a calendar month, because a token bucket would soon forget a rare client.
var monthlyQuota = quota{domain: "monthly", requests: 1_000_000, per: "Month", algorithm: "FixedWindow"}

// crowd is one case of the command clients.
type crowd struct {
	name     string
	clients  int
	fewBusy  bool // see busyClients
	database bool

	gossip, exact crowdGoals // of the returning calls
}

// crowdGoals has the highest figures that are good enough. A goal of 0 is not checked.
type crowdGoals struct {
	toAllowAll, toGossip float64 // ratios of CPU time
	waits                float64 // percent of the calls
	memory               float64 // MiB of an enforcer
}

var crowds = []crowd{
	{name: "10k", clients: 10_000, gossip: crowdGoals{toAllowAll: 1}, exact: crowdGoals{toAllowAll: 1.2}},
	{name: "100k", clients: 100_000, gossip: crowdGoals{toAllowAll: 1.3}, exact: crowdGoals{toAllowAll: 1.6, toGossip: 1.15, waits: 2}},
	{name: "1m", clients: 1_000_000, gossip: crowdGoals{toAllowAll: 1.3, memory: 300}, exact: crowdGoals{toAllowAll: 1.6, toGossip: 1.15, waits: 2, memory: 300}},
	{name: "postgres", clients: 100_000, database: true, exact: crowdGoals{toAllowAll: 2.5}},
	{name: "few-busy", clients: 100_000, fewBusy: true},
}

func crowdNames() (names []string) {
	for _, c := range crowds {
		names = append(names, c.name)
	}
	return names
}

// call returns the call of a random client. Calls that are made in advance would slow down the collector of this program.
func (c crowd) call(random *rand.Rand) *rlsv3.RateLimitRequest {
	clients := c.clients
	if c.fewBusy && random.Float64() < busyPart {
		clients = busyClients
	}
	return monthlyCall(random.IntN(clients))
}

func monthlyCall(client int) *rlsv3.RateLimitRequest {
	return load.Call(monthlyQuota.domain, clientPrefix+strconv.Itoa(client))
}

// tour returns the plan in which the clients of one round each call some enforcers in turn, always beginning with the same one.
func (c crowd) tour(round, rounds, enforcers int) plan {
	first := c.clients * round / rounds
	clients := c.clients*(round+1)/rounds - first
	return plan{listed: int64(clients * enforcers), listedCall: func(i int) (*rlsv3.RateLimitRequest, int) {
		client := first + i%clients
		return monthlyCall(client), (client + i/clients) % poolSize
	}}
}

// build is an enforcer binary to measure.
type build struct {
	name, binary string
	current      bool
}

// clientsCost measures a monthly quota with many clients. It returns whether all goals were met.
func clientsCost(s *stage) (met bool, err error) {
	builds := []build{{"this tree", s.enforcer(), true}}
	if s.opts.lastRelease {
		last, err := s.buildLastRelease()
		if err != nil {
			return false, err
		}
		builds = append(builds, last)
	}
	t := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	defer func() { _ = t.Flush() }()
	fmt.Fprintln(t, "case\tcalls\tserver\tCPU µs\tratio\tto Gossip\twaits %\trows\tcalls/s\tp99 ms\tpeak MiB\t")
	met = true
	for _, c := range crowds {
		if !slices.Contains(s.opts.crowds, c.name) {
			continue
		}
		report := &crowdReport{crowd: c, table: t}
		if err := s.measureCrowd(report, builds); err != nil {
			return false, err
		}
		met = met && !report.missed
	}
	return met, nil
}

func (s *stage) buildLastRelease() (build, error) {
	commit, err := program.LastRelease(".")
	if err != nil {
		return build{}, err
	}
	s.Say("building the enforcer of %s", commit)
	binary, err := program.BuildEnforcerAt(s.Context, ".", commit, filepath.Join(s.opts.bin, "local"))
	return build{name: commit, binary: binary}, err
}

// crowdPool is a pool of one build with one kind of sharing.
type crowdPool struct {
	*server
	build   build
	sharing string
}

// measureCrowd starts a pool for each build and kind of sharing, and a server that allows every call. Then it measures them.
func (s *stage) measureCrowd(r *crowdReport, builds []build) error {
	var pools []crowdPool
	for _, b := range builds {
		for _, sharing := range s.opts.sharings {
			pool, end, err := s.startCrowdPool(r.crowd, sharing, b)
			if err != nil {
				return err
			}
			defer end()
			pools = append(pools, crowdPool{pool, b, sharing})
		}
	}
	allowAll, end, err := s.startServer("allows every call", 0, quota{}, overGRPC)
	if err != nil {
		return err
	}
	defer end()
	allowAll.conns = allowAll.conns[:poolSize]
	r.allowAll = allowAll
	return s.measurePhases(r, pools)
}

// The phases of a case, see README.md.
const firstCalls, askingCalls, returningCalls = "first", "asking", "returning"

func (s *stage) measurePhases(r *crowdReport, pools []crowdPool) error {
	current := slices.DeleteFunc(slices.Clone(pools), func(p crowdPool) bool { return !p.build.current })
	exact := slices.DeleteFunc(slices.Clone(current), func(p crowdPool) bool { return p.sharing != exactSharing })
	returning := plan{call: r.call, warmUp: clientsWarmUp, lasts: clientsFor}
	for _, phase := range []struct {
		name  string
		pools []crowdPool
		plan  func(round int) plan
	}{
		{firstCalls, pools, func(round int) plan { return r.tour(round, s.opts.rounds, poolSize) }},
		{askingCalls, exact, func(round int) plan { return r.tour(round, s.opts.rounds, 1) }},
		{returningCalls, pools, func(int) plan { return returning }},
	} {
		s.Say("%s: %s calls", r.name, phase.name)
		for round := range s.opts.rounds {
			for _, pool := range phase.pools {
				if err := s.takeTurn(round, pool.server, phase.plan(round)); err != nil {
					return err
				}
			}
			if err := s.takeTurn(round, r.allowAll, plan{call: r.call, warmUp: loopWarmUp, lasts: loopFor}); err != nil {
				return err
			}
		}
		if err := r.print(phase.name, phase.pools); err != nil {
			return err
		}
	}
	for i := 0; s.opts.profile && i < len(current); i++ {
		if err := s.profile(current[i].server, returning, r.name+"-"+current[i].sharing); err != nil {
			return err
		}
	}
	return nil
}

// startCrowdPool starts the enforcers of one build, and their database if the case has one.
func (s *stage) startCrowdPool(c crowd, sharing string, b build) (pool *server, end func(), err error) {
	var flags []string
	closeDatabase := func() {}
	if c.database {
		database, err := s.startDatabase()
		if err != nil {
			return nil, nil, err
		}
		closeDatabase = func() { _ = database.Close() }
		flags = append(flags, "--postgres-url", database.URL())
	}
	if b.current && s.opts.profile {
		flags = append(flags, "--profiling")
	}
	pods, err := s.startPoolOf(b.binary, poolSize, []quota{monthlyQuota.shared(monthlyQuota.domain, sharing)}, func(e *program.Enforcer) {
		e.Flags = append(e.Flags, flags...)
		e.Env = podspec.DefaultsFor(account.DefaultMaxKeys, c.database).Env
	})
	if err != nil {
		closeDatabase()
		return nil, nil, err
	}
	end = func() {
		for _, p := range pods {
			p.Kill() // they would first hand all records over
		}
		stopPool(pods)
		closeDatabase()
	}
	return serverOf(sharing+", "+b.name, pods), end, nil
}

// serverOf returns a pool with one connection to each enforcer.
func serverOf(name string, pods []*pod) *server {
	pool := &server{name: name, processes: processes(pods), pods: pods}
	for _, p := range pods {
		pool.conns = append(pool.conns, p.conn)
	}
	return pool
}
