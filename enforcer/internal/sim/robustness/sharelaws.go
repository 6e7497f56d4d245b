package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// This file has what a capacity with a queue can have beyond waitlaws.go: a reserved slot, costs from the response, and a
// second such capacity. Change it together with docs/guarantees.md.

// privileged is the client that has the slot of Limit.Reserved.
const privileged = "honest"

// varySharedQueues adds these to some seeds. It has its own random numbers, so the seed keeps the rest.
func varySharedQueues(s *Script) {
	const stream = 0x726976616c73
	r := rand.New(rand.NewPCG(s.Seed, stream))
	if len(sharedQueuesOf(s)) == 1 && r.IntN(3) == 0 {
		s.Limits = append(s.Limits, Limit{Kind: pick(r, FairRate, FairSlots), Wait: true})
	}
	for _, i := range sharedQueuesOf(s) {
		if l := &s.Limits[i]; r.IntN(2) == 0 {
			l.Reserved = l.hasSlots()
			l.Usage = !l.hasSlots()
		}
	}
}

// sharedQueuesOf returns the positions of the capacities with a queue.
func sharedQueuesOf(s *Script) (positions []int) {
	for i, l := range s.Limits {
		if l.isSharedQueue() {
			positions = append(positions, i)
		}
	}
	return positions
}

// clientsOfTwoQueues returns a client that waits at all capacities with a queue, if there are several. Other clients keep
// each of them busy, so their order changes.
func clientsOfTwoQueues(s *Script) []*client {
	limits := sharedQueuesOf(s)
	if len(limits) < 2 {
		return nil
	}
	return []*client{{name: "everywhere", limits: limits, node: -1, behaviour: behaviour{every: 10 * time.Millisecond, parallel: 2, keeps: 50 * time.Millisecond}}}
}

// mayStayFree returns how many slots of a capacity may be reserved, or kept for requests that wait at another one.
func (a *account) mayStayFree() (slots float64) {
	if !a.isSharedQueue() {
		return 0
	}
	if a.Reserved {
		slots++
	}
	for _, c := range clientsOfTwoQueues(&a.Script) {
		slots += float64(c.parallel)
	}
	return slots
}

// checkReservedSlot checks that the other clients never have all slots.
func (a *account) checkReservedSlot() string {
	others := *a
	others.calls = slices.DeleteFunc(slices.Clone(a.calls), func(c *Call) bool { return c.Client == privileged })
	if detail := others.checkSlotsBelow(1); detail != "" {
		return fmt.Sprintf("lent its reserved slot: the other clients %s", detail)
	}
	return ""
}
