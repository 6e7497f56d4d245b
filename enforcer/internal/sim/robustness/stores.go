package robustness

import (
	"math/rand/v2"
	"slices"
	"time"
)

// This file has the mishaps around stored counts: volumes that are empty or late, a rollout beside a dead peer, and usage that was
// stored under a wrong clock. None of them may lose usage, so the usual laws judge them.

// takeUpTime is how long enforcers may take to read the volumes that have become readable, and to agree on their counts.
const takeUpTime = 10 * time.Second

// Storekeeper is a Cluster that can play these mishaps.
type Storekeeper interface {
	// HandsOver reports whether a node that runs still sends records to their keepers, or waits for some.
	HandsOver(node int) bool

	// Mount says whether a node can open the files on its volume.
	Mount(node int, isMounted bool)
}

// GenerateStores returns the script of a seed with one of these mishaps. It has the pool, the limits and the first fault of
// GenerateYear.
func GenerateStores(seed uint64) Script {
	const stream = 0x73746f726573
	const hour = 3_600_000
	r := rand.New(rand.NewPCG(seed, stream))
	s := GenerateYear(seed)
	s.Milestones = nil
	s.Guests = 0
	s.Storage = true
	s.Faults = slices.DeleteFunc(s.Faults[:1], func(f Fault) bool { return f.Kind == Scale })
	mishap := Fault{Kind: Restart, Node: r.IntN(s.Enforcers), Millis: 100, Orderly: r.IntN(2) == 0}
	switch r.IntN(4) {
	case 0:
		s.Enforcers = max(3, s.Enforcers)
		mishap.Volume = EmptyVolume
		mishap.Gap = pick(r, 700, 2000, 4000)
	case 1:
		s.OwnSeeds = r.IntN(2) == 0
		mishap.Volume = LateVolume
	case 2:
		s.Enforcers = max(3, s.Enforcers)
		s.Static = true
		s.Storage = r.IntN(2) == 0
		mishap = Fault{Kind: Kill, Node: mishap.Node, Count: 1, Millis: pick(r, 3000, 8000), RollsOut: true}
	default:
		s.Clocks = &Clocks{Ahead: pick(r, 2*hour, 10_000*hour)}
		s.Storage = s.Static || r.IntN(2) == 0
		s.Checkpoints = !s.Storage
	}
	s.Faults = append([]Fault{mishap}, s.Faults...)
	for i := range s.Faults {
		if f := &s.Faults[i]; !s.Storage {
			f.Volume = ""
			f.Gap = 0
		}
	}
	return s
}

// mountLate takes the volumes from enforcers that are about to start, and returns the function that gives them back. Until the
// pool has read them, it gets no calls: it has no counts to judge them by.
func (r *runner) mountLate(enforcers []int) (mount func()) {
	volumes := r.storekeeper
	r.avoided = enforcers
	for _, node := range enforcers {
		volumes.Mount(node, false)
	}
	return func() {
		for _, node := range enforcers {
			volumes.Mount(node, true)
		}
		r.wait(takeUpTime)
		r.avoided = nil
	}
}

// rollOutBeside replaces the enforcers that an event has left running. Each hand-over must end within maxWait.
func (r *runner) rollOutBeside(e *Event) {
	all := r.enforcers
	r.enforcers = slices.DeleteFunc(slices.Clone(all), func(node int) bool { return slices.Contains(e.Nodes, node) })
	r.inject(Fault{Kind: Rollout, RollsOut: true})
	r.enforcers = all
	e.Fewest--
}

// runAhead puts most clocks ahead, corrects them, and restarts the pool, all before the load begins. Each client of a quota uses a
// token meanwhile. Unless the clocks are so far ahead that it must not count afterwards, it does so under another name.
func (r *runner) runAhead() {
	const year = 365 * 24 * time.Hour
	clocks, ok := r.cluster.(Timekeeper)
	if !ok || r.Script.Clocks == nil || r.Script.Clocks.Ahead == 0 {
		return
	}
	ahead := millis(r.Script.Clocks.Ahead)
	r.waitUntil(FirstCorrection)
	most := r.enforcers[:len(r.enforcers)/2+1]
	for _, node := range most {
		clocks.SetClock(node, ahead)
	}
	r.wait(time.Duration(len(r.enforcers))*time.Second + takeover) // until each enforcer has asked all others
	for _, c := range r.clients {
		call := &Call{Node: pick(r.rand, r.enforcers...), Client: c.name, Limits: c.limits, Cost: 1}
		if ahead < year {
			call.Client += "-ahead"
		}
		if len(c.limits) == 1 && r.Script.Limits[c.limits[0]].Kind == Quota {
			r.send(call, func() {})
		}
	}
	r.wait(stored)
	for _, node := range most {
		clocks.SetClock(node, 0)
	}
	r.stop(r.enforcers...)
	r.start(Enforcer, r.enforcers...)
	r.wait(aftermath)
}
