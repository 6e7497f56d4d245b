package main

import (
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

// The closed loop: each caller waits for an answer before its next call.
const (
	callers     = 64
	connections = 4
	loopWarmUp  = time.Second
	loopFor     = 4 * time.Second
	manyClients = 10_000
	overEvery   = 10 // every tenth client exceeds its limit
)

// clientsQuota is never used up by normal clients. The clients named over-* have a much lower
// limit, and exceed it many times: each client makes 1 to 5 calls per second.
var clientsQuota = quota{
	domain: "clients", requests: 20, per: "1s", seconds: 1, burst: 20,
	over: &quota{requests: 1, per: "4s", seconds: 4, burst: 1},
}

// server is a set of processes that the closed loop calls.
type server struct {
	name      string
	processes []*process
	pods      []*pod // the same processes, if they are enforcers
	conns     []conn
	results   []result
}

// result has the figures of one run of the closed loop.
type result struct {
	perDecision time.Duration // CPU of the server's processes
	perSecond   float64
	denied      float64 // part of the answers
	waits       float64 // for an owner, per answer
	rows        float64 // written to a database, per answer
	median, p99 time.Duration
	sent        gossip // per second, by one enforcer
}

// newServer opens the connections, distributed over the addresses.
func newServer(name string, all []*process, addresses []string, connect func(string) (conn, error)) (*server, error) {
	s := &server{name: name, processes: all}
	for i := range connections {
		c, err := connect(addresses[i%len(addresses)])
		if err != nil {
			return nil, err
		}
		s.conns = append(s.conns, c)
	}
	return s, nil
}

// newPoolServer is newServer for a pool of enforcers.
func newPoolServer(name string, pods []*pod) (*server, error) {
	var addresses []string
	for _, p := range pods {
		addresses = append(addresses, p.RLS)
	}
	s, err := newServer(name, processes(pods), addresses, dial)
	if err != nil {
		return nil, err
	}
	s.pods = pods
	return s, nil
}

// comparison is a number of servers that allow every call, to compare enforcers with.
type comparison struct {
	name    string
	servers int
	env     []string
}

// comparisons begins with the server that the goal refers to. The others are closer to the
// pool: the same number of servers, then also the same environment.
var comparisons = []comparison{
	{"one server that allows every call", 1, nil},
	{"three servers that allow every call", 3, nil},
	{"three of those with GOMAXPROCS=1, like the enforcers", 3, podEnvironment},
}

// decisionCost compares the CPU of a decision by three enforcers with that of servers that
// allow every call.
func decisionCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	pods, err := s.startPool(3, []quota{clientsQuota})
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	pool, err := newPoolServer("three enforcers, 10k clients, a tenth over their limit", pods)
	if err != nil {
		return false, err
	}
	servers := []*server{pool}
	for _, c := range comparisons {
		all, addresses, err := s.startAllowAll(c.servers, c.env, overGRPC)
		if err != nil {
			return false, err
		}
		defer stop(all)
		one, err := newServer(c.name, all, addresses, dial)
		if err != nil {
			return false, err
		}
		servers = append(servers, one)
	}
	if err := s.takeTurns(servers, 1); err != nil {
		return false, err
	}
	printCPU(t, servers)
	return printRatios(t, servers, decisionGoal), nil
}

// takeTurns runs the closed loop on each server in turn, so that other load on this machine
// affects all of them. Before the first round, the first servers (counting) get a run that
// creates their 10,000 counters.
func (s *stage) takeTurns(servers []*server, counting int) error {
	p := oneOf(clientCalls())
	for _, one := range servers[:counting] {
		if _, err := s.turn(one, p); err != nil {
			return err
		}
	}
	return s.runRounds(servers, p, s.opts.rounds)
}

// clientCalls returns a call of each client.
func clientCalls() []*rlsv3.RateLimitRequest {
	requests := make([]*rlsv3.RateLimitRequest, manyClients)
	for i := range requests {
		name := fmt.Sprintf("client-%d", i)
		if i%overEvery == 0 {
			name = fmt.Sprint(overPrefix, i)
		}
		requests[i] = load.Call(clientsQuota.domain, name)
	}
	return requests
}

// printCPU prints the median of all rounds for each server.
func printCPU(t *tabwriter.Writer, servers []*server) {
	for _, one := range servers {
		cpu := median(one.results, perDecision)
		rate := median(one.results, callsPerSecond)
		slow := median(one.results, p99)
		line(t, "CPU of a decision: "+one.name, fmt.Sprintf("%.1f µs (%.0f/s, p99 %s ms)", cpu, rate, millis(time.Duration(slow))), "", true)
	}
}

// printRatios prints the CPU of the first server relative to each of the others. The goal
// applies to the first ratio; printRatios returns whether it was met.
func printRatios(t *tabwriter.Writer, servers []*server, g goal) (met bool) {
	met = true
	for _, one := range servers[1:] {
		ratio := median(servers[0].results, perDecision) / median(one.results, perDecision)
		met = g.judge(t, "ratio to "+one.name, ratio) && met
		g = goal{}
	}
	return met
}

func perDecision(r result) float64 { return micros(r.perDecision) }

func callsPerSecond(r result) float64 { return r.perSecond }

func p99(r result) float64 { return float64(r.p99) }

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// median returns the median of one figure.
func median[R any](all []R, of func(R) float64) float64 {
	figures := make([]float64, len(all))
	for i, r := range all {
		figures[i] = of(r)
	}
	slices.Sort(figures)
	half := len(figures) / 2
	if len(figures)%2 == 0 {
		return (figures[half-1] + figures[half]) / 2
	}
	return figures[half]
}
