package robustness

import (
	"math/rand/v2"
	"slices"
	"time"
)

// This file has the changes of the policy, and says how large a limit is at any time.

// The bounds of version.factor. A script's change beyond them is skipped.
const minFactor, maxFactor = 0.5, 2

// version is one version of a script's policy.
type version struct {
	factor  float64 // multiplies the sizes of all limits
	flipped bool    // each Rate has the opposite of its Override
}

var firstVersion = version{factor: 1}

// after returns the version that a fault brings.
func (v version) after(kind FaultKind) version {
	switch kind {
	case Policy:
		v.factor = min(2*v.factor, maxFactor)
	case Halve:
		v.factor = max(v.factor/2, minFactor)
	case Overrides:
		v.flipped = !v.flipped
	}
	return v
}

// change is a new version of the policy. Each node has it at most policyDelay later.
type change struct {
	at time.Duration
	version
}

// addChanges lets some seeds halve their limits, or revert a change. It has its own random numbers, so the seed keeps the rest.
func addChanges(s *Script) {
	const stream = 0x6368616e676573
	r := rand.New(rand.NewPCG(s.Seed, stream))
	if r.IntN(5) == 0 {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), Fault{Kind: Halve})
	}
	for i := range s.Faults {
		if f := &s.Faults[i]; f.changesPolicy() {
			f.Millis = pick(r, 0, 0, 1500, 4000)
		}
	}
}

// changePolicy plays a fault that changes the policy.
func (r *runner) changePolicy(f Fault) {
	before := r.version
	r.setVersion(before.after(f.Kind))
	if f.Millis > 0 {
		r.wait(millis(f.Millis))
		r.setVersion(before)
	}
	r.wait(2 * time.Second) // enforcers read their files once a second
}

func (r *runner) setVersion(v version) {
	r.version = v
	r.changes = append(r.changes, change{r.cluster.Now(), v})
	r.cluster.SetPolicy(policyOf(&r.Script, v, r.cluster.Now()))
}

// factorsIn returns the lowest and the highest factor that any node may have had in an interval.
func (a *account) factorsIn(in Interval) (lowest, highest float64) {
	lowest = firstVersion.factor
	highest = firstVersion.factor
	for _, c := range a.changes {
		switch {
		case c.at+policyDelay < in.From:
			lowest = c.factor
			highest = c.factor
		case c.at <= in.To:
			lowest = min(lowest, c.factor)
			highest = max(highest, c.factor)
		}
	}
	if a.canBeRaised() && a.mayBeIn(Raise, in) {
		highest *= raiseFactor
	}
	if a.canBeRaised() && a.mustBeIn(Raise, in) {
		lowest *= raiseFactor
	}
	return lowest, highest
}

// sizeIn returns the most tokens or slots that the limit may have had in an interval. For a client with its own number, it is
// the highest one so far.
func (a *account) sizeIn(in Interval) float64 {
	if a.hasOwnNumber() {
		return float64(a.highestNumber(in.To))
	}
	_, factor := a.factorsIn(in)
	return factor * float64(a.size())
}

func (a *account) sizeAt(t time.Duration) float64 { return a.sizeIn(Interval{t, t}) }

// leastSizeIn returns the fewest tokens or slots that the limit may have had in an interval.
func (a *account) leastSizeIn(in Interval) float64 {
	factor, _ := a.factorsIn(in)
	return factor * float64(a.size())
}

// whilePoliciesDiffer returns the tokens that were admitted while only some nodes had a change of the event.
func (a *account) whilePoliciesDiffer(e *Event) (tokens float64) {
	for _, c := range a.changes {
		if e.contains(c.at) {
			tokens += a.sum(Interval{c.at, c.at + policyDelay}, nil)
		}
	}
	return tokens
}

// sizeSince returns how many tokens a quota or window that begins at some time may hold after an admission. If its size was
// lowered, the client keeps what it had got until then.
func (a *account) sizeSince(from time.Duration, last Interval, admitted tally) float64 {
	size := a.sizeIn(last)
	for _, c := range a.changes {
		if before := (Interval{from, c.at + policyDelay}); before.length() > 0 && before.To < last.From {
			size = max(size, min(a.sizeIn(before), admitted.touching(before)))
		}
	}
	return size
}
