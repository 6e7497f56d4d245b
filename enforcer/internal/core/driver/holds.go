package driver

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Holds lets requests use the protocol of holds, which is not safe for concurrent use.
type Holds struct {
	*hold.Node
	*sync.Mutex // the lock of the engine

	Protocols                 *Protocols
	RequestTick, RequestFlush func()
}

// Open takes the lock, and starts the protocol.
func (h *Holds) Open(now limit.Instant) {
	h.Lock()
	h.Protocols.Start(now, hold.Version)
}

// Close has the messages about holds sent, and releases the lock.
func (h *Holds) Close() {
	defer h.Unlock()
	h.SendLocked()
}

// SendLocked has the messages about holds sent.
func (h *Holds) SendLocked() {
	h.RequestFlush()
	if h.NeedsTick() {
		h.RequestTick()
	}
}

// AskNumber returns the number of an Ask. A repeated request has the same one, at each node.
func AskNumber(op hold.Op, id hold.ID) uint64 {
	x := (id.Hi ^ id.Lo<<1 ^ uint64(op)<<56) * 0x9e3779b97f4a7c15
	return (x ^ x>>32) | 2
}

// Waiter returns nil for a caller that cannot wait any longer.
func Waiter(w lease.Waiter) hold.Waiter {
	if _, givesUp := w.(lease.GivesUp); givesUp || w == nil {
		return nil
	}
	return w
}
