package robustness

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// This file has the clients and the law of a capacity that one-time visitors overload. Change it together with docs/guarantees.md.

// steady is the client of an Overrun capacity that asks for a tenth of it.
const steady = "steady"

// addOverrun adds such a capacity to some seeds that have no shared queue. It has its own random numbers, so the seed keeps the rest.
func addOverrun(s *Script) {
	const stream = 0x6f76657272756e
	r := rand.New(rand.NewPCG(s.Seed, stream))
	if len(sharedQueuesOf(s)) == 0 && r.IntN(12) == 0 {
		s.Limits = append(s.Limits, Limit{Kind: pick(r, FairRate, FairSlots), Wait: true, Overrun: true})
	}
}

// overrunClients returns the steady client, and visitors that ask for five thirds of a capacity, however long they wait.
func overrunClients(l Limit) map[string]behaviour {
	full := behaviour{every: time.Second / capacity} // it would use the whole capacity
	if l.hasSlots() {
		const length = 200 * time.Millisecond
		full = behaviour{every: length / slots, keeps: length, parallel: longQueueLength}
	}
	regular := full
	regular.every = 10 * full.every
	crowd := full
	crowd.every = full.every * 3 / 5 // the runner would round a longer time up to its next step
	crowd.visits = true
	crowd.begins = time.Second
	return map[string]behaviour{steady: regular, "visitors": crowd}
}

// checkSteadyClient checks that a healthy pool admits nearly all calls of the steady client. The backlog of an event may last
// for one more wait.
func (a *account) checkSteadyClient() string {
	const leastAdmitted = 0.95
	var calls, admitted float64
	for _, c := range a.calls {
		if c.Client != steady || c.Op == Settle || c.audit || a.anyEvent(c.widen(upTo, 0), (*Event).disturbsPool) {
			continue
		}
		calls++
		if c.Outcome == Admitted {
			admitted++
		}
	}
	if admitted >= leastAdmitted*calls {
		return ""
	}
	return fmt.Sprintf("admitted only %.0f of %.0f calls of a steady client beside a crowd", admitted, calls)
}

func (e *Event) disturbsPool() bool { return !e.changesPolicy() }
