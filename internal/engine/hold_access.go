package engine

import (
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// lockedHolds lets requests use the protocol of holds, which is not safe for concurrent use.
type lockedHolds struct {
	*hold.Node
	*sync.Mutex // the lock of the engine

	protocols                 *protocolList
	requestTick, requestFlush func()
}

// open takes the lock for using package hold, and starts that protocol on first use. Call close afterwards.
func (h *lockedHolds) open(now limit.Instant) {
	h.Lock()
	h.protocols.start(now, hold.Version)
}

// close asks the driver to send the pending messages about holds, and releases the lock.
func (h *lockedHolds) close() {
	defer h.Unlock()
	h.sendLocked()
}

// sendLocked asks the driver to send the pending messages about holds.
func (h *lockedHolds) sendLocked() {
	h.requestFlush()
	if h.NeedsTick() {
		h.requestTick()
	}
}

// askNumber derives the number that identifies a question to a hold's owner. It depends only on the operation and the hold,
// so a retry has the same number at any node, and takes effect only once.
func askNumber(op hold.Op, id hold.ID) uint64 {
	x := (id.Hi ^ id.Lo<<1 ^ uint64(op)<<56) * 0x9e3779b97f4a7c15
	return (x ^ x>>32) | 2
}

// holdWaiter converts a waiter for package hold. It returns nil if the caller cannot wait any longer.
func holdWaiter(w lease.Waiter) hold.Waiter {
	if _, givesUp := w.(lease.GivesUp); givesUp || w == nil {
		return nil
	}
	return w
}
