package robustness

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
)

// Script describes one run. Its JSON is what a failure prints, and what the flag -script reads.
type Script struct {
	Seed      uint64 `json:"seed"` // for routing, the network and the enforcers
	Enforcers int    `json:"enforcers"`
	Guests    int    `json:"guests,omitempty"`
	Storage   bool   `json:"storage,omitempty"`

	// Database stores the counts in PostgreSQL, instead of Storage. Enforcers then start again under new names.
	Database bool `json:"database,omitempty"`

	// Checkpoints saves the records of a pool without storage in Secrets. It needs virtual time.
	Checkpoints bool `json:"checkpoints,omitempty"`

	// OwnSeeds makes each enforcer without stored counts invent a hash seed, as it does without a gossip key. It needs virtual time.
	OwnSeeds bool `json:"ownSeeds,omitempty"`

	// Static gives the enforcers a fixed list of peers. Otherwise discovery follows them, as in Kubernetes.
	Static bool `json:"static,omitempty"`

	// Previous starts the enforcers with the previous release. Enforcers that start later run this release.
	Previous bool `json:"previous,omitempty"`

	// UDP is what a firewall does to datagrams. Simulated enforcers have no transport: with Closed, they only get late frames.
	UDP Firewall `json:"udp,omitempty"`

	// Crowd is the number of further clients that use each quota once, and CrowdSlots the number that keep a
	// slot. They make hand-overs large.
	Crowd      int `json:"crowd,omitempty"`
	CrowdSlots int `json:"crowdSlots,omitempty"`

	// Honest is the number of further clients of each limit that stay within it, and wait for their answers.
	Honest int `json:"honest,omitempty"`

	// OnlyPaced leaves out all clients but one for each limit, which keeps its Pace and waits for its answers.
	OnlyPaced bool `json:"onlyPaced,omitempty"`

	// Staggered makes the clients begin one after another. Otherwise most of them call at the same instants, and real
	// enforcers that share a few cores need longer for such a wave than envoyDeadline allows.
	Staggered bool `json:"staggered,omitempty"`

	// Slowdown multiplies the CPU time of each simulated frame, so that a small crowd can cause a storm.
	Slowdown int `json:"slowdown,omitempty"`

	Limits []Limit `json:"limits"`
	Faults []Fault `json:"faults"`

	// Milestones are the events of a customer's year. They need virtual time, and a script without a crowd.
	Milestones []Milestone `json:"milestones,omitempty"`

	// Clocks makes the nodes compare their clocks, and allows faults of clocks. It needs virtual time.
	Clocks *Clocks `json:"clocks,omitempty"`
}

// String returns the script as JSON.
func (s Script) String() string {
	text, _ := json.Marshal(s) // never fails for these types
	return string(text)
}

// stores reports whether counts outlast all enforcers.
func (s Script) stores() bool { return s.Storage || s.Database }

// Firewall says when datagrams are dropped although TCP passes. The zero value means never.
type Firewall string

// The firewalls.
const (
	Closed  Firewall = "closed"  // all the time
	Closing Firewall = "closing" // between all nodes, in place of each Split or Link
)

// Fault is one event in a script. The pool has recovered before the next one begins.
type Fault struct {
	Kind FaultKind `json:"kind"`

	// Node selects the first enforcer that it affects, and Count their number. For Scale, Count is the new size.
	Node  int `json:"node,omitempty"`
	Count int `json:"count,omitempty"`

	At     int    `json:"at,omitempty"`     // it begins no earlier than so many milliseconds after the start of the load
	Millis int    `json:"millis,omitempty"` // how long it lasts; a change of the policy is then reverted
	Volume Volume `json:"volume,omitempty"` // of the first enforcer, when it starts again
	Gap    int    `json:"gap,omitempty"`    // milliseconds between the starts of two enforcers after a Restart

	// Orderly makes a Restart begin with SIGTERM for all nodes, instead of a crash.
	Orderly bool `json:"orderly,omitempty"`

	// Avoided makes clients use the other enforcers during a Pause, as after a failed health check.
	Avoided bool `json:"avoided,omitempty"`

	// Offset is by how many milliseconds the fault of a clock puts it ahead.
	Offset int `json:"offset,omitempty"`

	// ScalesTo is the size to which the pool scales during a Pause, or 0.
	ScalesTo int `json:"scalesTo,omitempty"`

	// RollsOut replaces the other enforcers one by one while that of a Kill is down.
	RollsOut bool `json:"rollsOut,omitempty"`

	// Outage is a fault of the database that begins before this one, and ends after it.
	Outage FaultKind `json:"outage,omitempty"`
}

// FaultKind is what happens in a Fault.
type FaultKind string

// The kinds of fault. database.go and credits.go have more.
const (
	Rollout    FaultKind = "rollout"    // the enforcers are replaced one by one
	Scale      FaultKind = "scale"      // enforcers stop or start together
	Policy     FaultKind = "policy"     // all limits double
	Halve      FaultKind = "halve"      // all limits are halved
	Overrides  FaultKind = "overrides"  // each Rate gains or loses its Override
	Kill       FaultKind = "kill"       // enforcers crash, and start again
	KillGuests FaultKind = "killGuests" // all guests but one crash, and others replace them
	Pause      FaultKind = "pause"      // an enforcer gets no CPU time
	Split      FaultKind = "split"      // some enforcers cannot reach the others
	Link       FaultKind = "link"       // two enforcers cannot reach each other
	Restart    FaultKind = "restart"    // all enforcers and guests crash, and start again
)

// Volume is the state of an enforcer's storage after a crash. The zero value is an intact one.
type Volume string

// The damaged volumes.
const (
	EmptyVolume Volume = "empty"
	OldVolume   Volume = "old"  // as it was before the first fault
	LateVolume  Volume = "late" // intact, but like those of all enforcers that start with it, it is mounted after their start
)

// Generate returns the script of a seed.
func Generate(seed uint64) Script {
	if s, applies := pauseDuringScaling(seed); applies {
		return s
	}
	r := rand.New(rand.NewPCG(seed, 0))
	s := Script{Seed: seed, Enforcers: pick(r, 1, 2, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7), Storage: r.IntN(4) == 0, Static: r.IntN(3) == 0}
	if r.IntN(4) == 0 {
		s.Guests = pick(r, 1, 2, 4)
	}
	if r.IntN(10) == 0 {
		s.Crowd = 4000
		s.CrowdSlots = 2000
		s.Slowdown = 10
	}
	for range pick(r, 1, 2, 3, 4) {
		s.Limits = append(s.Limits, generateLimit(r))
	}
	for range pick(r, 1, 2, 2, 3) {
		s.Faults = append(s.Faults, generateFault(r, &s))
	}
	vary(seed, s.Limits)
	s.Limits = append(s.Limits, banningLimit(seed)...)
	s.Limits = append(s.Limits, pricedLimit(seed)...)
	makeOrdinary(&s)
	addQueues(&s)
	addGaps(&s)
	addPlans(seed, s.Limits)
	addSharedQueues(&s)
	addChanges(&s)
	addSmallLimits(&s)
	varySharedQueues(&s)
	addAbandoning(&s)
	addOverrun(&s)
	addBursts(&s)
	return s
}

// addGaps lets the enforcers of some restarts return one by one. It has its own random numbers, so the seed keeps the rest.
func addGaps(s *Script) {
	const stream = 0x67617073
	r := rand.New(rand.NewPCG(s.Seed, stream))
	if s.Storage && s.Enforcers > 1 && r.IntN(2) == 0 {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), Fault{Kind: Restart, Node: r.IntN(s.Enforcers), Millis: 100})
	}
	for i := range s.Faults {
		if f := &s.Faults[i]; f.Kind == Restart && s.Storage {
			f.Gap = pick(r, 0, 700, 2000, 2000, 4000)
		}
	}
}

func generateFault(r *rand.Rand, s *Script) Fault {
	f := Fault{Kind: pick(r, Rollout, Rollout, Scale, Scale, Policy, Kill, Kill, Pause, Split, Split, Link, Restart), Node: r.IntN(s.Enforcers), Count: 1}
	if s.Guests > 0 && r.IntN(3) == 0 {
		f.Kind = KillGuests
	}
	switch f.Kind {
	case Rollout, Policy:
		return Fault{Kind: f.Kind}
	case Scale:
		return Fault{Kind: Scale, Node: f.Node, Count: 1 + r.IntN(maxEnforcers)}
	case Pause:
		f.Millis = pick(r, 250, 700, 3000)
	case Split, Link:
		f.Millis = pick(r, 400, 3000, 6000, 13_000)
	default:
		f.Millis = pick(r, 100, 2000, 5000)
	}
	if (f.Kind == Kill || f.Kind == Split) && r.IntN(5) == 0 {
		f.Count = 2
	}
	if (f.Kind == Kill || f.Kind == Restart) && s.Storage {
		f.Volume = pick(r, "", "", EmptyVolume, OldVolume)
	}
	return f
}

const maxEnforcers = 7

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// Shrink returns a smaller script for which fails still returns true. It calls fails at most maxRuns times.
func Shrink(s Script, maxRuns int, fails func(Script) bool) Script {
	for shrunk := true; shrunk; {
		shrunk = false
		for _, smaller := range simplifications(s) {
			maxRuns--
			if maxRuns < 0 {
				return s
			}
			shrunk = fails(smaller)
			if shrunk {
				s = smaller
				break
			}
		}
	}
	return s
}

// simplifications returns the scripts that lack one part of s.
func simplifications(s Script) (all []Script) {
	with := func(applies bool, change func(*Script)) {
		if applies {
			smaller := s
			change(&smaller)
			all = append(all, smaller)
		}
	}
	with(s.Crowd+s.CrowdSlots > 0, func(s *Script) {
		s.Crowd = 0
		s.CrowdSlots = 0
		s.Slowdown = 0
	})
	for i := range s.Limits {
		with(len(s.Limits) > 1, func(s *Script) { s.Limits = slices.Delete(slices.Clone(s.Limits), i, i+1) })
	}
	for i, l := range s.Limits {
		with(l.Plans != "", func(s *Script) { s.Limits = slices.Clone(s.Limits); s.Limits[i].Plans = "" })
	}
	for i := range s.Faults {
		with(true, func(s *Script) { s.Faults = slices.Delete(slices.Clone(s.Faults), i, i+1) })
	}
	for i := range s.Milestones {
		with(true, func(s *Script) { s.Milestones = slices.Delete(slices.Clone(s.Milestones), i, i+1) })
	}
	for i, f := range s.Faults {
		with(f.Outage != "", func(s *Script) { s.Faults = slices.Clone(s.Faults); s.Faults[i].Outage = "" })
		with(f.Gap > 0, func(s *Script) { s.Faults = slices.Clone(s.Faults); s.Faults[i].Gap = 0 })
	}
	with(s.Guests > 0, func(s *Script) { s.Guests = 0 })
	with(s.Storage && !s.HasCredits(), func(s *Script) { s.Storage = false })
	with(s.Enforcers > 3, func(s *Script) { s.Enforcers = 3 })
	return all
}
