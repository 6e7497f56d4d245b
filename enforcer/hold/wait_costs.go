package hold

import "github.com/sluice-dev/sluice/enforcer/limit"

// ReportCost tells the queue of a shared rate what a request has really cost. It ignores the Corrections of other limits.
// The message is sent once, because it changes no count, and only the order of clients.
func (n *Node) ReportCost(now limit.Instant, c Correction) {
	if n.queueRules[c.Counter.Limit].SharedRate == nil {
		return
	}
	reserved := Part{c.Counter, c.Cost - c.Tokens}
	owner, _ := n.keepers(ID(Capacity(c.Counter.Limit)))
	if owner == self {
		n.receiveCost(now, reserved, c.Cost)
	} else if p := n.peers[owner]; p != nil && p.Revision >= loadRevision {
		n.send(p, appendCost(n.message[:0], reserved, c.Cost))
	}
}

func (n *Node) receiveCost(now limit.Instant, reserved Part, cost limit.Amount) {
	q := n.byLimit[reserved.Counter.Limit]
	if q == nil || q.SharedRate == nil {
		return
	}
	if cost < reserved.Tokens {
		q.refundAt = now
	}
	q.order.Correct(now, reserved.Counter.Key, reserved.Tokens, cost)
	n.noteClient(reserved.Counter)
}
