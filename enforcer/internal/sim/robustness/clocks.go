package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the clocks that differ, and their law. Change it together with "Clocks" in docs/guarantees.md.
//
// All other laws judge by the true time, and get no excuse for a wrong clock. At most one enforcer has one at a time, in a pool
// of at least three.

// Timely is the law that each node that gets calls has the true time.
const Timely Law = "timely"

// Clocks describes the machines of a script whose nodes compare their clocks. Offsets are milliseconds ahead of the true time.
type Clocks struct {
	First  int `json:"first,omitempty"`  // offset of all enforcers until FirstCorrection
	Guests int `json:"guests,omitempty"` // offset of all guests
	Ahead  int `json:"ahead,omitempty"`  // offset of most enforcers for a moment, until a restart of all; see runAhead
}

// FirstCorrection is when NTP corrects Clocks.First. The pool is running by then, and the load begins later.
const FirstCorrection = 3 * time.Second

// The faults of clocks. Each of them first corrects the clock of the previous one.
const (
	WrongStart FaultKind = "wrongStart" // an enforcer crashes, and starts with an Offset; NTP corrects a far one after Millis
	ClockStep  FaultKind = "clockStep"  // the wall clock of a running enforcer gets an Offset
	Suspend    FaultKind = "suspend"    // a Pause in which the machine's monotonic clock stops too
)

const (
	// farOffset is the smallest offset with which an enforcer must not join.
	farOffset = 31 * time.Second

	// catchUp is how long a node may have the wrong time after a suspension.
	catchUp = 1500 * time.Millisecond
)

// Timekeeper is a Cluster that can play the faults of clocks.
type Timekeeper interface {
	// SetClock puts the wall clock of a node ahead of the true time.
	SetClock(node int, offset time.Duration)

	// Suspend is Cluster.Pause with a monotonic clock that stops.
	Suspend(node int, d time.Duration)

	// TimeOf returns the time by which a node that runs decides, since the Epoch.
	TimeOf(node int) time.Duration
}

// GenerateClocks returns the script of a seed with wrong clocks. It has the limits of GenerateYear, and a month that ends while
// a clock is wrong.
func GenerateClocks(seed uint64) Script {
	const stream = 0x636c6f636b73
	const second, hour = 1000, 3_600_000
	r := rand.New(rand.NewPCG(seed, stream))
	s := GenerateYear(seed)
	s.Enforcers = max(3, s.Enforcers)
	s.Clocks = &Clocks{First: pick(r, 0, 0, -10*second, -2*hour), Guests: pick(r, -2*hour, -20*second, 2*second)}
	s.Faults = nil
	for range pick(r, 1, 2) {
		f := Fault{Kind: pick(r, WrongStart, WrongStart, ClockStep, Suspend), Node: r.IntN(s.Enforcers), Count: 1, Millis: pick(r, 700, 3000, 6000)}
		if f.Kind != Suspend {
			f.Offset = pick(r, -1, 1) * pick(r, 100, 2*second, 20*second, 60*second, 2*hour, 1000*hour)
		}
		s.Faults = append(s.Faults, f)
	}
	s.Milestones = []Milestone{{Kind: MonthEnd, At: int(warmUp.Milliseconds()) + pick(r, 1000, 4000, 7000)}}
	if slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind == Suspend }) {
		// Until it has caught up, the enforcer may grant the tokens of a window that has ended during its suspension.
		s.Milestones[0].At = int((warmUp - time.Second).Milliseconds())
		s.Limits = slices.DeleteFunc(s.Limits, func(l Limit) bool { return !l.isLong() && l.Sharing == "Exact" && l.Algorithm == policy.FixedWindow })
	}
	return s
}

func (k FaultKind) hitsClock() bool { return k == WrongStart || k == ClockStep || k == Suspend }

// injectClockFault plays the fault of a clock. To the other laws, it is a crash, a pause or nothing.
func (r *runner) injectClockFault(f Fault) {
	clocks, ok := r.cluster.(Timekeeper)
	if !ok || r.Script.Clocks == nil {
		r.problems = append(r.problems, `the script has faults of clocks: give it "clocks":{}, and run it in virtual time`)
		return
	}
	for _, node := range r.enforcers {
		clocks.SetClock(node, 0)
	}
	size := len(r.enforcers)
	if f != r.Script.Faults[0] {
		r.wait(time.Duration(size) * time.Second) // until each enforcer has asked all others again
	}
	e := Event{Fault: f, Nodes: r.selected(f.Node, 1), Before: size, Fewest: size}
	e.From = r.cluster.Now()
	node := e.Nodes[0]
	switch f.Kind {
	case WrongStart:
		e.Kind = Kill
		e.Fewest--
		r.cluster.Kill(node)
		clocks.SetClock(node, millis(f.Offset))
		r.wait(unreplicated)
		r.cluster.Start(node, Enforcer)
		if millis(f.Offset).Abs() >= farOffset {
			r.wait(millis(f.Millis))
			if r.cluster.State(node) != Starting {
				r.untimely = append(r.untimely, fmt.Sprintf("node %d has joined, although its clock is off by %v", node, millis(f.Offset)))
			}
			clocks.SetClock(node, 0)
		}
		r.awaitState(Ready, "to be ready", e.Nodes)
	case Suspend:
		e.Kind = Pause
		e.Avoided = true
		r.avoided = e.Nodes
		r.wait(unreplicated) // for the calls that are on their way
		clocks.Suspend(node, millis(f.Millis))
		r.wait(millis(f.Millis) + catchUp)
		r.avoided = nil
	default:
		clocks.SetClock(node, millis(f.Offset))
		return
	}
	e.To = r.cluster.Now()
	r.Events = append(r.Events, e)
}

// watchClocks notes the first node that gets calls without the true time.
func (r *runner) watchClocks(ready []int) {
	clocks, ok := r.cluster.(Timekeeper)
	if !ok || r.Script.Clocks == nil || !r.loading || len(r.untimely) > 0 {
		return
	}
	now := r.cluster.Now()
	if i := slices.IndexFunc(ready, func(node int) bool { return (clocks.TimeOf(node) - now).Abs() > clockError }); i >= 0 {
		r.untimely = append(r.untimely, fmt.Sprintf("at %v, the time of node %d is off by %v", now, ready[i], clocks.TimeOf(ready[i])-now))
	}
}

func (h *History) checkClocks() (all []Violation) {
	for _, detail := range h.untimely {
		all = append(all, Violation{Law: Timely, Detail: detail})
	}
	return all
}
