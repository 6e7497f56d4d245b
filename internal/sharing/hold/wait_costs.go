package hold

import "github.com/sluice-dev/sluice/internal/limit"

// ReportCost tells the queue of a shared rate what a request has really cost. It ignores the Corrections of other limits.
func (n *Node) ReportCost(now limit.Instant, c Correction) {
	if n.queueRules[c.Counter.Limit].SharedRate == nil {
		return
	}
	reserved := Part{c.Counter, c.Cost - c.Tokens}
	if !n.tellOwner(c.Counter.Limit, appendCost(n.message[:0], n.nextNotice(), reserved, c.Cost, c.IsEstimate)) {
		n.receiveCost(now, reserved, c.Cost, c.IsEstimate)
	}
}

// tellOwner sends a notice to the owner of a capacity. It returns false if this node is the owner.
func (n *Node) tellOwner(limitID uint64, message []byte) (isPeer bool) {
	owner, _ := n.keepers(ID(Capacity(limitID)))
	if p := n.peers[owner]; p != nil {
		n.sendNotice(p, message)
	}
	return owner != self
}

func (n *Node) receiveCost(now limit.Instant, reserved Part, cost limit.Amount, isEstimate bool) {
	q := n.byLimit[reserved.Counter.Limit]
	if q == nil || q.SharedRate == nil {
		return
	}
	if cost < reserved.Tokens {
		q.refundAt = now
	}
	q.order.Correct(now, reserved.Counter.Key, reserved.Tokens, cost, isEstimate)
	n.noteClient(reserved.Counter)
}
