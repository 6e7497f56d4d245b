package robustness

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// This file has the faults and the laws of a pool that keeps checkpoints in Secrets:
//
//   - If all enforcers get SIGTERM, no record loses usage.
//   - If all or two of them crash, the records lose at most the usage of one round of saves.
//   - A used-up or banned client gets no request while the pool starts again.

// WithCheckpoints gives a script without storage the checkpoints of a default pool, and may add a stop of all its enforcers. It
// has its own random numbers, so the seed keeps the rest. Only virtual time has Secrets.
func WithCheckpoints(s Script) Script {
	const stream = 0x73746f70
	if s.stores() || s.Static {
		return s
	}
	s.Checkpoints = true
	if r := rand.New(rand.NewPCG(s.Seed, stream)); r.IntN(4) == 0 {
		stop := Fault{Kind: Restart, Node: r.IntN(s.Enforcers), Millis: pick(r, 100, 2000), Orderly: true}
		s.Faults = slices.Insert(slices.Clone(s.Faults), r.IntN(len(s.Faults)+1), stop)
	}
	return s
}

// unsaved returns the interval whose usage the checkpoints may lack after an event that has lost both copies of some records.
func (e *Event) unsaved() Interval {
	round := time.Duration(v1alpha1.UsageSecrets*e.Before) * time.Second // each enforcer writes in its turn
	return e.start().widen(round+unsent, unreplicated)
}

// mayBeUnsaved reports whether an event may lose what a pool with checkpoints has known since some time.
func (h *History) mayBeUnsaved(e *Event, since time.Duration) bool {
	return h.Script.Checkpoints && e.losesBoth() && e.Kind != Split && !e.Orderly && since >= e.unsaved().From
}
