package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/podspec"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	// warmUpCalls is the number of calls for each client before the first round. By then 95 % of the clients have been seen.
	warmUpCalls = 3

	// A turn lasts as long as one sweep of the records, so that it includes that work. Its warm-up renews what has expired
	// while the other servers had their turns.
	clientsWarmUp, clientsFor = 3 * time.Second, 10 * time.Second

	// leaseWarmUp is the term of a long lease, see crowd.leases.
	leaseWarmUp = time.Minute

	// With few busy clients, busyClients of them make busyPart of the calls.
	busyClients, busyPart = 100, .9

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

	// leases means that granting and returning long leases is much of the work of sharing Exact. In a short turn, they would
	// return while the pool is idle, and that work would not be measured.
	leases bool

	// A goal of 0 is not checked. The goals for CPU are ratios to a server that allows every call.
	mostGossip, mostExact float64
	mostMemory            float64 // bytes of an enforcer
}

var crowds = []crowd{
	{name: "10k", clients: 10_000, mostGossip: 1, mostExact: 1.2},
	{name: "100k", clients: 100_000, leases: true, mostGossip: 1.2, mostExact: 1.6},
	{name: "1m", clients: 1_000_000, mostGossip: 1.4, mostExact: 2, mostMemory: 300 * mebibyte},
	{name: "postgres", clients: 100_000, leases: true, database: true},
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
	return load.Call(monthlyQuota.domain, "client-"+strconv.Itoa(random.IntN(clients)))
}

// turn returns the plan for one turn of a server.
func (c crowd) turn(sharing string) plan {
	p := plan{call: c.call, warmUp: clientsWarmUp, lasts: clientsFor}
	if sharing == exactSharing && c.leases {
		p.poolWarmUp = leaseWarmUp
	}
	return p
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
	fmt.Fprintln(t, "case\tsharing\tserver\tCPU µs\tratio\tgoal\tcalls/s\tp99 ms\tpeak MiB\tgoal\t")
	met = true
	for _, c := range crowds {
		for _, sharing := range s.opts.sharings {
			if !slices.Contains(s.opts.crowds, c.name) {
				continue
			}
			ok, err := s.measureCrowd(t, c, sharing, builds)
			if err != nil {
				return false, err
			}
			met = met && ok
		}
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

// measureCrowd gives a pool of each build, and a server that allows every call, their turns in each round.
func (s *stage) measureCrowd(t *tabwriter.Writer, c crowd, sharing string, builds []build) (met bool, err error) {
	var servers []*server
	for _, b := range builds {
		pool, end, err := s.startCrowdPool(c, sharing, b)
		if err != nil {
			return false, err
		}
		defer end()
		warmUp := plan{call: c.call, warmUpCalls: int64(warmUpCalls * c.clients), lasts: time.Second}
		if _, err := s.turn(pool, warmUp); err != nil {
			return false, err
		}
		servers = append(servers, pool)
	}
	processes, addresses, err := s.startAllowAll(1, nil, overGRPC)
	if err != nil {
		return false, err
	}
	defer stop(processes)
	allowAll, err := newServer("allows every call", processes, addresses, dial)
	if err != nil {
		return false, err
	}
	allowAll.conns = allowAll.conns[:poolSize]
	servers = append(servers, allowAll)
	if err := s.runRounds(servers, c.turn(sharing)); err != nil {
		return false, err
	}
	if met, err = c.print(t, sharing, servers); err != nil || !s.opts.profile {
		return met, err
	}
	return met, s.profile(servers[0], c.turn(sharing), c.name+"-"+sharing)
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
	pool = &server{name: b.name, processes: processes(pods), pods: pods}
	for _, p := range pods {
		pool.conns = append(pool.conns, p.conn)
	}
	return pool, end, nil
}

// print prints the medians of all rounds. The goals apply to the first server, and the last one allows every call.
func (c crowd) print(t *tabwriter.Writer, sharing string, servers []*server) (met bool, err error) {
	met = true
	for i, one := range servers {
		if slices.ContainsFunc(one.results, func(r result) bool { return r.denied > mostDenied }) {
			return false, errors.New(one.name + " denied calls, so its figures say nothing: try again on a quieter machine")
		}
		peak, err := one.peakMemory()
		if err != nil {
			return false, err
		}
		ratio := one.medianRatio(servers[len(servers)-1])
		var mostRatio, mostMemory float64
		if i == 0 {
			mostRatio = c.mostRatio(sharing)
			mostMemory = c.mostMemory
		}
		cpuGoal, cpuMet := judge(ratio, mostRatio)
		memoryGoal, memoryMet := judge(peak/mebibyte, mostMemory/mebibyte)
		met = met && cpuMet && memoryMet
		fmt.Fprintf(t, "%s\t%s\t%s\t%.1f\t%.2f\t%s\t%.0f\t%s\t%.0f\t%s\t\n", c.name, sharing, one.name,
			median(one.results, perDecision), ratio, cpuGoal,
			median(one.results, callsPerSecond), millis(time.Duration(median(one.results, p99))),
			peak/mebibyte, memoryGoal)
	}
	return met, nil
}

// mostDenied is the part of the calls that a stall of the machine may deny, because an owner answers too late.
const mostDenied = .01

func (c crowd) mostRatio(sharing string) float64 {
	if sharing == exactSharing {
		return c.mostExact
	}
	return c.mostGossip
}

// judge compares a figure with its goal, which may be 0 for none.
func judge(figure, most float64) (verdict string, met bool) {
	switch {
	case most == 0:
		return "", true
	case figure <= most:
		return fmt.Sprintf("≤ %g ok", most), true
	}
	return fmt.Sprintf("≤ %g MISSED", most), false
}

// medianRatio returns the CPU of a decision relative to another server. It compares the turns of the same round, because the
// speed of a machine drifts.
func (s *server) medianRatio(other *server) float64 {
	ratios := make([]float64, len(s.results))
	for i := range ratios {
		ratios[i] = perDecision(s.results[i]) / perDecision(other.results[i])
	}
	return median(ratios, func(ratio float64) float64 { return ratio })
}

// peakMemory returns the largest resident size that one of the processes has had, in bytes.
func (s *server) peakMemory() (most float64, err error) {
	for _, p := range s.processes {
		peak, err := p.PeakMemory()
		if err != nil {
			return 0, err
		}
		most = max(most, peak)
	}
	return most, nil
}
