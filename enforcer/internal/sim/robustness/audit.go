package robustness

import (
	"fmt"
	"slices"
	"time"
)

const (
	// crowdCost is what each client of the crowd uses of a quota. Enforcers report that much at once.
	crowdCost = quota / 4

	// crowdParallel is the number of the crowd's calls that are open at a time.
	crowdParallel = 50

	// auditGap is the time between two calls of the audit for one client. It is longer than a report takes.
	auditGap = 20 * time.Millisecond

	// auditDenials is the number of denials in a row after which a quota counts as used up. They take longer
	// than a lease lasts.
	auditDenials = 60
)

// crowdMember is a client with one call, which was admitted or got no answer.
type crowdMember struct {
	limit         int
	name          string
	used, counted int // by its call, and by the pool at the end
	call          *Call
}

// sendCrowd lets each client of the crowd use every quota once, or keep one slot.
func (r *runner) sendCrowd() {
	for i, l := range r.Script.Limits {
		template := Call{Limits: []int{i}, Cost: crowdCost}
		size := r.Script.Crowd
		if l.Kind == Slots {
			template.Op = Reserve
			template.Cost = 1
			template.Timeout = holdTimeout
			size = r.Script.CrowdSlots
		} else if l.Kind != Quota {
			continue
		}
		for n := range size {
			r.await("the crowd", func() bool { return r.open < crowdParallel })
			call := template
			ready := r.ready()
			if len(ready) == 0 {
				return
			}
			call.Client = fmt.Sprint("crowd-", n)
			call.Node = pick(r.rand, ready...)
			r.send(&call, func() {
				if call.Outcome == Admitted || call.Outcome == NoAnswer {
					r.crowd = append(r.crowd, crowdMember{limit: i, name: call.Client, used: call.Cost, call: &call})
				}
			})
		}
	}
	r.await("the crowd", func() bool { return r.open == 0 })
}

// audit finds out what the pool has counted. It asks for the crowd's counts, and lets the other clients use
// all tokens and slots that they have left.
func (r *runner) audit() {
	for i := range r.crowd {
		m := &r.crowd[i]
		m.counted = r.Script.Limits[m.limit].inUnits(r.cluster.Used(m.limit, m.name), m.used)
	}
	type drain struct {
		client                *client
		limit, calls, denials int
		cost                  int // falls to 1 after a denial
		open                  bool
	}
	var drains []*drain
	for _, c := range r.clients {
		for _, i := range c.limits {
			if l := r.Script.Limits[i]; l.isLong() && c.adjusts == pays || l.Kind == Slots || l.hasSlots() && l.Wait && (c.honest || l.Overrun && !c.visits) {
				drains = append(drains, &drain{client: c, limit: i, cost: max(1, 4*(l.size()/quota-1))})
			}
		}
	}
	for ready := r.ready(); len(drains) > 0 && len(ready) > 0; r.wait(auditGap) {
		drains = slices.DeleteFunc(drains, func(d *drain) bool { return !d.open && (d.denials >= auditDenials || d.calls > 4*quota) })
		for _, d := range drains {
			if d.open {
				continue
			}
			call := &Call{Node: ready[d.calls%len(ready)], Client: d.client.name, Limits: []int{d.limit}, Cost: d.cost, client: d.client, audit: true}
			if l := r.Script.Limits[d.limit]; l.hasSlots() || l.Kind == Priced || l.Kind == Always { // a check would count in any case
				call.Op = Reserve
				call.Timeout = holdTimeout
				call.Priced = l.Kind == Priced
			}
			d.calls++
			d.open = true
			r.send(call, func() {
				d.open = false
				d.denials++
				if call.Outcome == Admitted {
					d.denials = 0
				} else {
					d.cost = 1
				}
			})
		}
	}
}
