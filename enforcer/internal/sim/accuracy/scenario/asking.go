package scenario

import (
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// askingEngines is like engines, but its nodes wait for the approval of owners, as a default limit does.
type askingEngines struct{ *engines }

func (e askingEngines) Boot(id Identity) (Limiter, error) {
	node, err := e.engines.Boot(id)
	if err != nil {
		return nil, err
	}
	return &askingNode{engineNode: node.(*engineNode), now: id.Now}, nil
}

type askingNode struct {
	*engineNode
	now func() limit.Instant
}

// DecideAsync implements AsyncLimiter.
func (n *askingNode) DecideAsync(key int, after func(limit.Span, func()), done func(admitted bool)) {
	r := &askingRequest{node: n, key: key, after: after, report: done, questions: approval.Request{MaxWait: approval.MaxWait}}
	r.try()
	if r.report != nil {
		after(approval.MaxWait, r.try)
	}
}

// askingRequest is a request that may wait for an approval.
type askingRequest struct {
	node      *askingNode
	key       int
	after     func(limit.Span, func())
	report    func(admitted bool) // nil once it is decided
	questions approval.Request
}

// Wake implements lease.Waiter.
func (r *askingRequest) Wake() { r.after(wakeUpTime, r.try) }

func (r *askingRequest) try() {
	n := r.node
	switch {
	case r.report == nil:
	case n.engine.Decide(n.now(), n.requests[r.key], &n.answer, &engine.Attempt{Questions: &r.questions, Waiter: r}):
		if r.questions.Timeout(n.now()) < wakeUpTime { // a node's clock may be slow
			r.Wake()
		}
	default:
		r.report(n.answer.Outcome == request.Admitted)
		r.report = nil
	}
}
