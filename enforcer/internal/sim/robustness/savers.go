package robustness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has savers: slow clients of a large Exact quota that suddenly want all of it. Every enforcer has an allowance for
// them by then.

// saving says when a client asks for the rest of its quota.
type saving uint8

const (
	savesNothing saving = iota
	untilCalm           // it takes the rest before the first fault, and then stops
	untilFault          // it asks for one token too many during each fault, and also for the exact rest during the last one
)

// savers returns such clients by name.
func savers() map[string]behaviour {
	all := map[string]behaviour{"calm-saver": {honest: true, every: slowGap, saves: untilCalm}}
	for i := range 4 { // some have just been admitted at whichever node fails
		all[fmt.Sprint("saver-", i)] = behaviour{every: slowGap / 2, begins: slowGap / 8 * time.Duration(i), saves: untilFault}
	}
	return all
}

// costOfSaver returns the cost of a saver's next call, at a time since the load began.
func (r *runner) costOfSaver(c *client, now time.Duration) int {
	sinceFault := r.cluster.Now() - r.faultAt
	switch {
	case c.saves == untilCalm && now > warmUp/2:
		c.next = forever
		return r.restOf(c)
	case c.saves == untilCalm, r.faultAt == 0, sinceFault < takeover, sinceFault > aftermath:
		return 1
	case r.isLastFault && sinceFault > 2*takeover:
		return max(1, r.restOf(c))
	}
	return max(1, r.restOf(c)+1)
}

// restOf returns the tokens that a saver has left. An honest one assumes that calls without an answer have counted.
func (r *runner) restOf(c *client) int {
	l := r.Script.Limits[c.limits[0]]
	rest := int(r.version.factor * float64(l.size()))
	if r.Script.isIn(Raise, r.cluster.Now()) {
		rest *= raiseFactor
	}
	began := r.periodBegan(l)
	for _, call := range c.calls {
		mayCount := c.honest && call.Outcome == NoAnswer
		if call.From >= began && (call.Outcome == Admitted || mayCount) {
			rest -= call.Cost
		}
	}
	return rest
}

// pauseDuringScaling gives some seeds a script in which owners change while an enforcer is paused. It has its own random numbers,
// so the other seeds keep their scripts.
func pauseDuringScaling(seed uint64) (s Script, applies bool) {
	const stream = 0x736176657273
	r := rand.New(rand.NewPCG(seed, stream))
	if r.IntN(16) != 0 {
		return s, false
	}
	size := pick(r, 4, 4, 5)
	return Script{
		Seed: seed, Enforcers: size, Storage: r.IntN(4) == 0,
		Limits: []Limit{{Kind: Quota, Sharing: "Exact", Algorithm: pick(r, policy.TokenBucket, policy.FixedWindow), OnUnreachable: "Deny", Large: true}},
		Faults: []Fault{{Kind: Pause, Node: r.IntN(size), Millis: 6000, ScalesTo: pick(r, 3, 3, maxEnforcers)}},
	}, true
}
