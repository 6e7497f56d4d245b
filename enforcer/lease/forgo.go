package lease

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Forgo says that another limit has denied the request of a charge. Call it after Undo, or when the outcome is Pending.
// If the node has leased some of the last tokens of a slow quota for the request, it returns them to the owner at once.
// The client would otherwise be denied at other nodes, although it has tokens left.
func (n *Node) Forgo(c *Charge) {
	if !refillsSlowly(c.Params) {
		return
	}
	sh := n.shardOf(c.ID.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	switch h := sh.holders.find(c.ID.Key); {
	case h == nil:
	case c.Outcome != Pending || len(h.waiters) == 0:
		n.returnLastTokens(sh, h, c.Cost)
	case h.forgone < math.MaxUint8:
		h.forgone++
	}
}

// returnForgone returns the tokens that a Grant has brought for requests that no longer wait.
func (n *Node) returnForgone(sh *shard, h *holder) {
	if h.forgone > 0 && (h.held() > 0 || h.attempts == 0) {
		n.returnLastTokens(sh, h, limit.Amount(h.forgone)*h.leastCost)
		h.forgone = 0
	}
}

// returnLastTokens gives up to the given number of leased tokens back at once if the owner is nearly out of tokens, so that
// the client can use them at other nodes.
func (n *Node) returnLastTokens(sh *shard, h *holder, tokens limit.Amount) {
	tokens = min(tokens, h.held())
	if tokens > 0 && h.left/lastTokens < tokens {
		h.returned += uint64(tokens)
		h.mustAsk = true
		n.queueAsk(sh, h)
		n.queueUrgentAsk(sh, h)
	}
}
