package scenario

import (
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// exactEngines is like engines, but its nodes are an AsyncLimiter.
type exactEngines struct{ *engines }

func (e exactEngines) Boot(id Identity) (Limiter, error) {
	node, err := e.engines.Boot(id)
	if err != nil {
		return nil, err
	}
	return &exactNode{engineNode: node.(*engineNode), now: id.Now}, nil
}

// exactNode is a node with exact sharing.
type exactNode struct {
	*engineNode
	now func() limit.Instant
}

// IsOwner reports whether the node owns any key. Scenarios that use it have only one.
func (n *exactNode) IsOwner(int) bool {
	for _, u := range n.engine.Inspector().Report().Usage {
		if u.Active > 0 {
			return true
		}
	}
	return false
}

// wakeUpTime is the time from the owner's answer until the waiting request continues.
const wakeUpTime = 20 * limit.Millisecond / 1000

// DecideAsync implements AsyncLimiter. It waits for the owner like a front end.
func (n *exactNode) DecideAsync(key int, after func(limit.Span, func()), done func(admitted bool)) {
	r := &waitingRequest{node: n, key: key, after: after, report: done}
	if r.try(r) {
		after(lease.Patience, func() {
			if !r.done {
				r.waiting = false
				r.try(nil)
			}
		})
	}
}

// waitingRequest is a request that may wait for the owner.
type waitingRequest struct {
	node    *exactNode
	key     int
	after   func(limit.Span, func())
	report  func(admitted bool)
	waiting bool
	done    bool
}

// Wake implements lease.Waiter.
func (r *waitingRequest) Wake() {
	if r.waiting {
		r.waiting = false
		r.after(wakeUpTime, func() {
			if !r.done {
				r.try(r)
			}
		})
	}
}

// try decides the request if possible, and reports whether it still waits. If w is nil, the request
// must not wait.
func (r *waitingRequest) try(w lease.Waiter) (waits bool) {
	n := r.node
	if w == nil {
		n.engine.Decide(n.now(), n.requests[r.key], &n.answer, nil)
	} else if n.engine.Decide(n.now(), n.requests[r.key], &n.answer, &engine.Attempt{Waiter: w}) {
		r.waiting = true
		return true
	}
	r.done = true
	r.report(n.answer.Outcome == request.Admitted)
	return false
}
