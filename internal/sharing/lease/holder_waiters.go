package lease

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Waiter is a request that waits for the owner's answer.
type Waiter interface {
	// Wake says that Take should be called again. It runs under a lock, so it must not block
	// and must not call the Node. Additional calls do no harm.
	Wake()
}

// GivesUp is the Waiter of a request whose caller leaves before the owner can answer. If
// only the owner could decide, OnUnreachable does.
type GivesUp struct{}

// Wake does nothing, because a request that gives up is not waiting.
func (GivesUp) Wake() {}

// canWait reports whether a request is prepared to wait for another node.
func canWait(w Waiter) bool { return w != nil && w != Waiter(GivesUp{}) }

// waiters are the requests that lack tokens. No tokens are set aside for them: they are all woken together, and try again.
//
// Invariant: cost is at most the sum of the listed requests, so it is 0 without any. A cost of 0 counts as 1, because such a
// request is admitted only if a token is left.
type waiters struct {
	list      []Waiter
	cost      limit.Amount // of all that have not given up
	leastCost limit.Amount // of the cheapest one; it stays when they are woken

	retries   uint16 // requests that have waited, and will come again
	forgone   uint8  // requests that another limit has denied meanwhile, see Node.Forgo
	needLease bool   // an allowance would not serve all of them

	doubtBurst bool // one of them waits because its burst is below that of the last Ask
}

func (ws *waiters) empty() bool { return len(ws.list) == 0 }

func (ws *waiters) add(w Waiter, cost limit.Amount) {
	if ws.empty() || cost < ws.leastCost {
		ws.leastCost = max(1, cost)
	}
	ws.list = append(ws.list, w)
	ws.retries = min(ws.retries, math.MaxUint16-1) + 1
	ws.cost = ws.cost.Add(max(1, cost))
}

// giveUp notes that a request will not wait for the owner any longer, so that no tokens are leased for it.
func (ws *waiters) giveUp(cost limit.Amount) { ws.cost = max(0, ws.cost-max(1, cost)) }

// wake tells all requests to try again, and forgets them.
func (ws *waiters) wake() {
	for i, w := range ws.list {
		w.Wake()
		ws.list[i] = nil
	}
	ws.list = ws.list[:0]
	ws.cost = 0
	ws.needLease = false
}

// wait registers a request that lacks leased tokens. The next Ask includes its cost, and the owner's answer wakes w.
func (h *holder) wait(w Waiter, cost limit.Amount) {
	h.waiters.add(w, cost)
	h.mustAsk = true
}
