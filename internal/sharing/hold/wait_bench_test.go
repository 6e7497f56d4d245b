package hold_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// busyOwner is one node whose capacity has many waiting clients.
type busyOwner struct {
	*hold.Node
	now     limit.Instant
	number  uint64
	running []hold.Ask
}

// busyRequest is a Take that waits at a busyOwner.
type busyRequest struct {
	owner *busyOwner
	take  hold.Ask
}

func (r *busyRequest) Wake() { r.owner.running = append(r.owner.running, r.take) }

func (o *busyOwner) take(client limit.Key, slots int) {
	o.number += 4
	r := &busyRequest{o, hold.Ask{
		Op: hold.Take, Hold: hold.Slot(hold.Capacity(1), o.number), Number: o.number, Most: limit.Amount(slots), Timeout: limit.Hour, Wait: limit.Hour,
		Parts: []hold.Part{{Counter: estimate.ID{Key: client, Limit: 1}}},
	}}
	if o.Do(o.now, r.take, r) == hold.Done {
		r.Wake()
	}
}

// BenchmarkGrant measures one slot that returns, goes to the next of many waiting clients, and is asked for again.
func BenchmarkGrant(b *testing.B) {
	for _, c := range []struct {
		slots, clients, parallel int
		invented                 bool // each request has a new key
	}{{20, 1000, 2, false}, {20, 10_000, 1, false}, {20, 10_000, 1, true}, {2000, 1000, 4, false}, {2000, 10_000, 1, false}} {
		b.Run(fmt.Sprintf("slots=%d/clients=%d/invented=%v", c.slots, c.clients, c.invented), func(b *testing.B) {
			o := &busyOwner{Node: hold.New(hold.Options{Life: 1, MaxHolds: 10_000}), now: start}
			o.SetCapacities(map[uint64]*fair.Rule{1: {Total: float64(c.slots), Classes: []fair.Class{{Weight: 1}}}})
			o.SetQueues(o.now, map[uint64]hold.QueueRule{1: {
				Rule: queueing.Rule{UpTo: limit.Minute, Requests: queueing.MaxRequests}, Most: map[uint16]limit.Amount{0: limit.Amount(c.slots)},
			}})
			for i := range c.clients * c.parallel {
				o.take(limit.Key{Hi: uint64(1 + i%c.clients)}, c.slots)
			}
			random := rand.New(rand.NewPCG(1, 1))
			for grants := 0; b.Loop(); grants++ {
				at := random.IntN(len(o.running))
				ended := o.running[at]
				o.running[at] = o.running[len(o.running)-1]
				o.running = o.running[:len(o.running)-1]

				o.now = o.now.Add(100_000)
				o.Do(o.now, hold.Ask{Op: hold.Settle, Hold: ended.Hold, Number: ended.Number + 2}, nil)
				client := ended.Parts[0].Counter.Key
				if c.invented {
					client.Lo++
				}
				o.take(client, c.slots)
				if grants%50 == 0 {
					o.Tick(o.now, nil)
				}
				o.Flush(o.now, nil)
			}
		})
	}
}
