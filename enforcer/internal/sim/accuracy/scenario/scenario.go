// Package scenario simulates a pool of nodes that limit requests, with a load, a network and
// faults. It compares the admitted requests with those that one exact limiter would have admitted.
// The nodes run the project's engine, or a naive algorithm for comparison.
//
// The same Scenario and seed always give the same run. Requests arrive as a Poisson process with
// its own source of randomness. So every algorithm gets the same requests at the same times.
package scenario

import (
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Scenario describes one run, except for its seed. All times count from the start of the load. The
// pool has then been idle for Lead.
type Scenario struct {
	// Name must be unique.
	Name string

	// Nodes is the size of the pool, at least 1. The last Later nodes do not run at the start. A
	// Fault must boot them.
	Nodes, Later int

	// Limit applies to each key.
	Limit Limit

	// Keys is the number of clients, each with its own counter; 0 means 1. Hot is the part of the
	// keys that get ten times the load of the others, counted from the first key. Results about
	// admission are about the first key only. Results about traffic are about all keys.
	Keys int
	Hot  float64

	// Cost is the number of tokens that a request takes; 0 means 1.
	Cost limit.Amount

	// Load determines how many requests arrive, and Spread at which nodes. Train requests arrive
	// together at the same node; 0 means 1.
	Load   Load
	Spread Spread
	Train  int

	// Network connects the nodes.
	Network Network

	// Skew and Drift are the largest errors of the nodes' clocks, in both directions. Drift is in
	// seconds per second.
	Skew  limit.Span
	Drift float64

	// Faults happen during the run. Liveness determines when the nodes notice them.
	Faults   []Fault
	Liveness Liveness

	// Duration is the length of the load. Warm is the time until the pool is in a steady state.
	// Results about the steady state ignore the time before.
	Duration, Warm limit.Span
}

// Lead is the time between the start of the pool and of the load.
const Lead = 5 * limit.Second

// Fault is a change of the pool or its network.
type Fault struct {
	At limit.Span
	Do func(*Pool)
}

// Limit is the limit of each key.
type Limit struct {
	// Algorithm is policy.TokenBucket, FixedWindow or SlidingWindow; empty means TokenBucket.
	Algorithm string

	// Requests is the number of tokens in the time Per, which is at least 1 ms.
	Requests int64
	Per      limit.Span

	// Burst is the size of a token bucket; 0 means Requests. It must be 0 for windows.
	Burst int64

	// DefaultSharing makes Engine leave sharing out, instead of writing Gossip.
	DefaultSharing bool
}

// PerSecond returns a token bucket with a rate of n tokens per second and a burst of n.
func PerSecond(n int64) Limit { return Limit{Requests: n, Per: limit.Second} }

// Rate returns the limit in tokens per second.
func (l Limit) Rate() float64 { return float64(l.Requests) * float64(limit.Second) / float64(l.Per) }

// Depth returns the largest number of tokens that can be admitted at once.
func (l Limit) Depth() float64 {
	if l.Burst > 0 {
		return float64(l.Burst)
	}
	return float64(l.Requests)
}

func (l Limit) bucket() bool { return l.algorithm() == policy.TokenBucket }

func (l Limit) algorithm() string {
	if l.Algorithm == "" {
		return policy.TokenBucket
	}
	return l.Algorithm
}

// Network describes the links between nodes. The zero value is a local network with delays of 1 to
// 5 ms and without loss.
type Network struct {
	Min, Max limit.Span // range of the delay in one direction; if Max is 0, 1 to 5 ms

	// Loss, Repeat and Stall are probabilities for each frame: that it is lost, that it arrives
	// twice, and that it takes 50 to 250 ms longer.
	Loss, Repeat, Stall float64

	// Zones is the number of zones; 0 means 1. Nodes with neighbouring numbers share a zone.
	// ZoneMin and ZoneMax are the range of the delay between zones.
	Zones            int
	ZoneMin, ZoneMax limit.Span
}

// Liveness determines when nodes notice changes of the pool. The zero value stands for the
// defaults.
type Liveness struct {
	// Detect is the time until nodes notice a crash, a network split or its end. Each node takes up
	// to 50 ms longer. The default is 700 ms.
	Detect limit.Span

	// Gone is the time until nodes remove a crashed node from their view. The default is 2 s.
	Gone limit.Span

	// Announce is the longest time until a node learns of a planned stop or of a new node. The time
	// differs between nodes, and is at least 50 ms. The default is 200 ms.
	Announce limit.Span

	// Drain is the time that a leaving node continues to run. The default is 300 ms.
	Drain limit.Span
}

func (s *Scenario) setDefaults() {
	orInt(&s.Keys, 1)
	orInt(&s.Train, 1)
	or(&s.Cost, 1)
	if s.Network.Max == 0 {
		s.Network.Min = limit.Millisecond
		s.Network.Max = 5 * limit.Millisecond
	}
	or(&s.Liveness.Detect, 700*limit.Millisecond)
	or(&s.Liveness.Gone, 2*limit.Second)
	or(&s.Liveness.Announce, 200*limit.Millisecond)
	or(&s.Liveness.Drain, 300*limit.Millisecond)
}

// or sets v to a default if it is 0.
func or[T ~int64](v *T, fallback T) {
	if *v == 0 {
		*v = fallback
	}
}

// orInt is or for an int.
func orInt(v *int, fallback int) {
	if *v == 0 {
		*v = fallback
	}
}

func (s *Scenario) validate() error {
	var all []error
	reject := func(wrong bool, format string, args ...any) {
		if wrong {
			all = append(all, fmt.Errorf("scenario %q: "+format, append([]any{s.Name}, args...)...))
		}
	}
	reject(s.Nodes < 1, "%d nodes: use at least 1", s.Nodes)
	reject(s.Later < 0 || s.Later >= s.Nodes && s.Nodes > 0, "%d of %d nodes start later: use fewer", s.Later, s.Nodes)
	reject(s.Limit.Requests < 1 || s.Limit.Per < limit.Millisecond, "limit of %d per %v: use at least 1 per 1ms", s.Limit.Requests, s.Limit.Per.Duration())
	reject(s.Limit.Burst != 0 && !s.Limit.bucket(), "only a token bucket can have a burst")
	reject(s.Load.times == nil, "no load: use Constant, Step, OnOff or Flash")
	reject(s.Spread.weights == nil, "no spread: use Uniform, Zipf, One or Hop")
	reject(s.Duration < limit.Second, "duration of %v: use at least 1s", s.Duration.Duration())
	reject(s.Network.Max < s.Network.Min || s.Network.Min < 0, "delay from %v to %v: use a valid range", s.Network.Min.Duration(), s.Network.Max.Duration())
	reject(s.Liveness.Announce < minAnnounce, "announcements after %v: use at least %v", s.Liveness.Announce.Duration(), minAnnounce.Duration())
	return errors.Join(all...)
}
