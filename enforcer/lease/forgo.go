package lease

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
	if h := sh.holders.find(c.ID.Key); h != nil {
		h.forgone = h.forgone.Add(c.Cost)
		n.returnForgone(sh, h)
	}
}

// returnForgone returns the tokens of denied requests if the owner has only few others. Tokens that are still on their
// way are returned with their Grant.
func (n *Node) returnForgone(sh *shard, h *holder) {
	if back := min(h.forgone, h.held()); back > 0 && h.left/lastTokens < back {
		h.returned += uint64(back)
		h.forgone, h.mustAsk = h.forgone-back, true
		n.queueAsk(sh, h)
		n.queueUrgentAsk(sh, h)
	}
	if h.attempts == 0 && len(h.waiters) == 0 {
		h.forgone = 0
	}
}
