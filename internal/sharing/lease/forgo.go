package lease

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Forgo tells the node that the tokens for c are not needed, because another limit has denied the request. Call it after Undo,
// or when the outcome is Pending. If they are among the last tokens of a slowly refilling quota, they go back to the owner at
// once, so that the client can use them at other nodes.
func (n *Node) Forgo(c *Charge) {
	if !refillsSlowly(c.Params) {
		return
	}
	sh := n.shardOf(c.ID.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	switch h := sh.holders.find(c.ID.Key); {
	case h == nil:
	case c.Outcome != Pending || h.waiters.empty():
		n.returnLastTokens(sh, h, c.Cost)
	case h.waiters.forgone < math.MaxUint8:
		h.waiters.forgone++
	}
}

// returnForgone handles tokens that were granted for requests that another limit denied while they waited. If the owner is
// nearly out of tokens, they go back at once, so that the client can use them at other nodes.
func (n *Node) returnForgone(sh *shard, h *holder) {
	if h.waiters.forgone > 0 && (h.lease.held() > 0 || !h.lastAsk.isOpen()) {
		n.returnLastTokens(sh, h, limit.Amount(h.waiters.forgone)*h.waiters.leastCost)
		h.waiters.forgone = 0
	}
}

// returnLastTokens gives up to the given number of leased tokens back at once if the owner is nearly out of tokens, so that
// the client can use them at other nodes.
func (n *Node) returnLastTokens(sh *shard, h *holder, tokens limit.Amount) {
	tokens = min(tokens, h.lease.held())
	if tokens > 0 && h.answer.left/lastTokens < tokens {
		h.lease.returned += uint64(tokens)
		h.mustAsk = true
		n.queueAsk(sh, h)
		n.queueUrgentAsk(sh, h)
	}
}
