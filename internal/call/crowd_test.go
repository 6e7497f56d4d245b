package call

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// crowd sends requests that may wait to a simulated pool, and plays the service behind it.
type crowd struct {
	*simulatedPool
	maxWait limit.Span
	costs   map[string]limit.Amount // by client; the default is 1

	moves            int // of waiting requests to another limit
	inUse, mostInUse int
	work             map[string]limit.Span // of the admitted requests, by client
	ended            []*visit
}

// visit is one request. It drives its Operation as a Runner does.
type visit struct {
	*crowd
	Reserve
	client string
	node   int
	length limit.Span // of its work
	then   func()     // runs after the work, or after the denial

	decided func() // plays the service in place of the crowd; may be nil

	realCost limit.Amount // -1: its estimate

	began  limit.Instant
	took   limit.Span // until the answer
	over   bool
	wakeAt limit.Instant
}

func newCrowd(p *simulatedPool) *crowd {
	return &crowd{simulatedPool: p, maxWait: limit.Minute, work: map[string]limit.Span{}}
}

// send begins a request at a node, or with a negative number at a random one.
func (c *crowd) send(client string, node int, length limit.Span, then func()) *visit {
	v := c.newVisit(client, node, length, then)
	v.step()
	return v
}

// newVisit returns a request that has not begun.
func (c *crowd) newVisit(client string, node int, length limit.Span, then func()) *visit {
	if node < 0 {
		node = c.Rand().IntN(len(c.nodes))
	}
	req := &request.Request{Domain: "web", Cost: max(1, c.costs[client]), MaxWait: c.maxWait, HTTP: &request.HTTP{Headers: request.Values{"client": client}}}
	v := &visit{crowd: c, client: client, node: node, length: length, then: then, realCost: -1, began: c.Now()}
	v.Check = Check{Engine: c.nodes[node], Request: req, Answer: new(request.Answer)}
	v.Reservation = engine.Reservation{Hold: hold.ID{Hi: c.Rand().Uint64(), Lo: c.Rand().Uint64()}, SlotsOnly: true}
	return v
}

// loops keeps some requests of a client going, each of about the same length.
func (c *crowd) loops(client string, node, parallel int, mean limit.Span) {
	var again func()
	again = func() {
		if node < len(c.nodes) {
			c.send(client, node, mean/2+limit.Span(c.Rand().Int64N(int64(mean))), again)
		}
	}
	for range parallel {
		again()
	}
}

// measure runs the pool, and returns the part of the slots' time that each client has used.
func (c *crowd) measure(d limit.Span, slots int) map[string]float64 {
	c.Run(d / 5)
	clear(c.work)
	c.Run(d)
	parts := map[string]float64{}
	for client, work := range c.work {
		parts[client] = float64(work) / float64(d) / float64(slots)
	}
	return parts
}

// denied returns the denied requests of a client.
func (c *crowd) denied(client string) []*visit {
	return slices.DeleteFunc(slices.Clone(c.ended), func(v *visit) bool { return v.client != client || v.granted })
}

func (v *visit) alive() bool { return !v.over && slices.Contains(v.nodes, v.Engine) }

// Wake implements Waiter.
func (v *visit) Wake() { v.At(v.Now(), v.step) }

func (v *visit) step() {
	if !v.alive() {
		return
	}
	if pending, _ := v.Step(v.Now(), v); pending {
		v.setTimer()
	} else {
		v.finish()
	}
	if v.turn.Moves {
		v.moves++
	}
	v.flush()
}

func (v *visit) setTimer() {
	at := v.Now().Add(v.Timeout(v.Now()))
	v.wakeAt = at
	v.At(at, func() {
		switch {
		case !v.alive() || v.wakeAt != at:
		case v.Timeout(v.Now()) > 0:
			v.setTimer()
		case AsksOwner(v):
			v.step()
		default:
			_ = v.Expire(v.Now())
			v.finish()
			v.flush()
		}
	})
}

func (v *visit) flush() { v.Engine.Driver().Flush(v.Now(), v.Outbox(fmt.Sprint(v.node))) }

// leave is the end of a request whose caller has left.
func (v *visit) leave() {
	v.over = true
	v.Cancel(v.Now())
	v.flush()
}

func (v *visit) finish() {
	v.over = true
	v.took = v.Now().Sub(v.began)
	if v.decided != nil {
		v.decided()
		return
	}
	v.ended = append(v.ended, v)
	if !v.granted {
		v.after(100 * limit.Millisecond)
		return
	}
	v.inUse++
	v.mostInUse = max(v.mostInUse, v.inUse)
	v.work[v.client] += v.length
	v.At(v.Now().Add(v.length), func() {
		v.inUse--
		if slices.Contains(v.nodes, v.Engine) {
			NewEnd(v.Engine, v.Holds(), v.realCost, nil, nil, v.Rand().Uint64()).Send(v.Now())
			v.flush()
		}
		v.after(0)
	})
}

func (v *visit) after(pause limit.Span) {
	if v.then != nil {
		v.At(v.Now().Add(pause), v.then)
	}
}
