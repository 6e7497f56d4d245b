package robustness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// This file has the clients and the laws of a small limit without sharing. Change it together with docs/guarantees.md.

// Small is a limit of smallSize tokens in a minute or an hour. Each of its clients comes once, and sends its calls together.
const Small Kind = "small"

const smallSize = 5

// addSmallLimits lets half of the Gossip rates ask their owner, and adds a Small limit to half of the scripts. It has its own
// random numbers, so the seed keeps the rest.
func addSmallLimits(s *Script) {
	const stream = 0x736d616c6c
	r := rand.New(rand.NewPCG(s.Seed, stream))
	for i := range s.Limits {
		l := &s.Limits[i]
		l.Asks = l.Sharing == "" && !l.hasSlots() && !l.isFair() && r.IntN(2) == 0
	}
	if r.IntN(2) == 0 {
		algorithm := pick(r, policy.TokenBucket, policy.TokenBucket, policy.SlidingWindow)
		s.Limits = append(s.Limits, Limit{Kind: Small, Asks: true, Algorithm: algorithm, Seconds: pick(r, 60, 3600)})
	}
}

// visitors returns the clients of a Small limit.
func visitors() map[string]behaviour {
	return map[string]behaviour{
		"modest": {visits: true, every: 700 * time.Millisecond, further: smallSize - 1},
		"greedy": {visits: true, every: 900 * time.Millisecond, further: 3 * smallSize},
	}
}

// visit has the calls of one key.
type visit struct {
	Interval
	calls    []*Call
	outcomes map[Outcome]int
}

func (a *account) visitsByKey() (all []*visit) {
	byKey := map[string]*visit{}
	for _, c := range a.calls {
		v := byKey[c.Client]
		if v == nil {
			v = &visit{Interval: c.Interval, outcomes: map[Outcome]int{}}
			byKey[c.Client] = v
			all = append(all, v)
		}
		v.To = max(v.To, c.To)
		v.calls = append(v.calls, c)
		v.outcomes[c.Outcome]++
	}
	return all
}

// checkVisits checks that a healthy pool admits at most the limit of each burst. Calls whose owner was late come on top.
func (a *account) checkVisits() string {
	for _, v := range a.visitsByKey() {
		bound := smallSize
		for _, c := range v.calls {
			if c.Outcome == Admitted && (c.mayLackApproval() || a.followsStall(c)) {
				bound++
			}
		}
		if a.anyEvent(v.Interval, (*Event).movesOwners) {
			bound = smallSize * int(a.nodesIn(v.Interval))
		}
		if v.outcomes[Admitted] > bound && !a.mayBeIn(PauseLimits, v.Interval) {
			return fmt.Sprintf("got %d calls of a burst at %v; the bound is %d", v.outcomes[Admitted], v.From, bound)
		}
	}
	return ""
}

// mayLackApproval reports whether a call has lasted as long as it may wait for an owner.
func (c *Call) mayLackApproval() bool {
	if c.Deadline > 0 {
		return c.length() >= c.Deadline*3/8
	}
	return c.length() >= approval.MaxWait.Duration()
}

// checkDeniedVisits checks that every client gets its whole limit, during faults too.
func (a *account) checkDeniedVisits() string {
	for _, v := range a.visitsByKey() {
		if v.outcomes[Denied] > 0 && v.outcomes[Admitted]+v.outcomes[NoAnswer] < smallSize {
			return fmt.Sprintf("got only %d calls of a burst at %v", v.outcomes[Admitted], v.From)
		}
	}
	return ""
}

// checkVisitorsBill checks the sum of a long Small limit in the view, which has only the hashes of its keys. It removes these
// rows from usage.
func (h *History) checkVisitorsBill(position int, usage map[Payer]int64) []Violation {
	var got, low, high int64
	for payer, tokens := range usage {
		if payer.Limit == LimitName(position) {
			got += tokens
			delete(usage, payer)
		}
	}
	for _, a := range h.accounts {
		if a.position == position {
			want := a.bill()
			low += int64(want.low)
			high += int64(want.high)
		}
	}
	if got >= low && got <= high {
		return nil
	}
	detail := fmt.Sprintf("the visitors have %d tokens in the view, want %d to %d", got, low, high)
	return []Violation{{Law: Billed, Limit: h.Script.Limits[position], Detail: detail}}
}
