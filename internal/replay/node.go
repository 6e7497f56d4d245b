package replay

import (
	"container/heap"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

const (
	// warmUp is how long the node runs before the first request. By then it has joined its pool and owns all counters.
	warmUp = 10 * limit.Second

	// Without FairShare, Tick only frees memory, and costs as much as hundreds of decisions. So it waits for
	// minRequestsPerTick requests. If they leave no holds behind, it waits until they may have filled 1/ticksPerTable of the
	// engine's table.
	minRequestsPerTick, ticksPerTable = 256, 256

	// maxIdle is how long a node with FairShare goes on ticking after a request. By then, no client is active any more.
	maxIdle = 10 * limit.Second

	// holdMargin is how long a hold outlasts its request. A front end would renew it instead.
	holdMargin = limit.Minute
)

// node drives one engine in virtual time, as the only enforcer of its pool.
type node struct {
	engine *engine.Engine
	now    limit.Instant

	tickAt    limit.Instant
	sinceTick int  // requests
	perTick   int  // the least number of requests between two calls of Tick
	fairShare bool // Tick computes the shares, so it must be on time

	reserves bool // a limit has slots, or a cost from the response
	serial   uint64
	open     openRequests
	response request.Response
}

// newNode returns a node that is ready at start. Its hash seed is constant, so equal input gives equal results.
func newNode(snapshot *policy.Snapshot, start limit.Instant, maxKeys int) (*node, error) {
	born := start.Add(-warmUp)
	e, err := engine.New(engine.Options{Node: "replay", MaxKeys: maxKeys, Seed: match.Seed{1}, Born: born})
	if err != nil {
		return nil, err
	}
	e.Driver().SetView(born, gossip.View{})
	e.Driver().SetPolicy(born, snapshot)
	n := &node{engine: e, now: start, tickAt: born, reserves: e.HasSlots() || e.HasResponseCosts()}
	n.perTick = minRequestsPerTick
	if !n.reserves {
		n.perTick = max(minRequestsPerTick, maxKeys/ticksPerTable)
	}
	for i := range snapshot.Meters {
		n.fairShare = n.fairShare || snapshot.Meters[i].Fair != nil
	}
	for n.tickAt <= start {
		n.tick(n.tickAt)
	}
	return n, nil
}

// noPeers is the network of a node without peers.
type noPeers struct{}

func (noPeers) Send(string, []byte) {}

func (n *node) tick(now limit.Instant) {
	n.tickAt = now.Add(max(limit.Millisecond, n.engine.Driver().Tick(now, noPeers{})))
	n.sinceTick = 0
}

// advance ends the requests that are over at a time, and moves the clock there. The clock never goes back.
func (n *node) advance(to limit.Instant) {
	for len(n.open) > 0 && n.open[0].end <= to {
		r := heap.Pop(&n.open).(*openRequest)
		n.setClock(r.end)
		n.settle(r)
	}
	n.setClock(to)
}

func (n *node) setClock(to limit.Instant) {
	for until := min(to, n.now.Add(maxIdle)); n.fairShare && n.tickAt <= until; {
		n.tick(n.tickAt)
	}
	n.now = max(n.now, to)
	if n.now >= n.tickAt && (n.fairShare || n.sinceTick >= n.perTick) {
		n.tick(n.now)
	}
}

// decide decides a request that starts now, and gets the response of its entry in the log. It reports whether the engine had
// room for the holds of the request.
func (n *node) decide(req *request.Request, ans *request.Answer, e *accesslog.Entry) (hadRoom bool) {
	n.sinceTick++
	if !n.reserves {
		n.engine.Decide(n.now, req, ans, nil)
		return true
	}
	n.serial++
	id := n.serial * 0x9e3779b97f4a7c15 // the IDs of holds must look random
	timeout := e.Duration + holdMargin
	r := &openRequest{end: n.now.Add(e.Duration), Reservation: engine.Reservation{
		Hold: hold.ID{Hi: id, Lo: id}, Timeout: timeout, SlotTimeout: timeout, SlotsOnly: true, AwaitsResponse: true, WantsTickets: true,
	}}
	if _, err := n.engine.Reserve(n.now, req, ans, &r.Reservation, nil); err != nil {
		return false
	}
	holds := r.ResponseHolds()
	if ans.Outcome == request.Denied || len(holds)+len(r.Handle().Slots) == 0 {
		return true
	}
	n.response.Status = e.Status
	n.response.Usage = e.Usage
	for i := range holds { // now, because the next line of the log overwrites the request
		r.costs = append(r.costs, n.engine.ResponseCost(&holds[i], req, &n.response))
	}
	heap.Push(&n.open, r)
	return true
}

// settle returns the slots of a request, and replaces its estimates by the costs from its response.
func (n *node) settle(r *openRequest) {
	for _, slot := range r.Handle().IDs()[1:] {
		n.settleHold(slot, 0)
	}
	tickets := r.Tickets()
	for i, h := range r.ResponseHolds() {
		if !h.IsTicket {
			n.settleHold(h.ID, r.costs[i])
		}
		for j := range tickets {
			if h.IsTicket && hold.ID(tickets[j].ID()) == h.ID {
				n.engine.Pay(n.now, &tickets[j], r.costs[i], true, nil)
			}
		}
	}
}

func (n *node) settleHold(id hold.ID, cost limit.Amount) {
	n.serial++
	n.engine.AskHold(n.now, hold.Ask{Op: hold.Settle, Hold: id, Cost: cost, Number: n.serial<<2 | 2}, nil) // 0 and 1 are reserved
}

// openRequest is an admitted request with slots or reserved tokens.
type openRequest struct {
	engine.Reservation
	end   limit.Instant
	costs []limit.Amount // by position in ResponseHolds
}

// openRequests is a heap with the earliest end first. The engine's room for holds bounds its length.
type openRequests []*openRequest

func (h openRequests) Len() int           { return len(h) }
func (h openRequests) Less(i, j int) bool { return h[i].end < h[j].end }
func (h openRequests) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *openRequests) Push(r any)        { *h = append(*h, r.(*openRequest)) }

func (h *openRequests) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return r
}
