package engine

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// lockedHolds lets requests use the protocol of holds, which is not safe for concurrent use.
type lockedHolds struct {
	*hold.Node
	*sync.Mutex // the lock of the engine

	protocols                 *protocolList
	requestTick, requestFlush func()
}

// open takes the lock, and starts the protocol.
func (h *lockedHolds) open(now limit.Instant) {
	h.Lock()
	h.protocols.start(now, hold.Version)
}

// close has the messages about holds sent, and releases the lock.
func (h *lockedHolds) close() {
	defer h.Unlock()
	h.sendLocked()
}

// sendLocked has the messages about holds sent.
func (h *lockedHolds) sendLocked() {
	h.requestFlush()
	if h.NeedsTick() {
		h.requestTick()
	}
}

// askNumber returns the number of an Ask. A repeated request has the same one, at each node.
func askNumber(op hold.Op, id hold.ID) uint64 {
	x := (id.Hi ^ id.Lo<<1 ^ uint64(op)<<56) * 0x9e3779b97f4a7c15
	return (x ^ x>>32) | 2
}

// holdWaiter returns nil for a caller that cannot wait any longer.
func holdWaiter(w lease.Waiter) hold.Waiter {
	if _, givesUp := w.(lease.GivesUp); givesUp || w == nil {
		return nil
	}
	return w
}
