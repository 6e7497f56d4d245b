package call

import (
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// CostNeeds returns the parts of the response that can still change what the request pays. Trials are left out, but paused
// limits are not, because their counts stay. A WebSocket needs its usage only during a response. x may be nil.
func (x *Exchange) CostNeeds() (all request.Needs) {
	if x == nil {
		return all
	}
	var limits []*policy.CompiledLimit
	for decision := x; decision != nil; decision = decision.second {
		for i := range decision.holds.responses {
			limits = append(limits, decision.holds.responses[i].Limit)
		}
	}
	b := x.bodies
	switch {
	case b == nil:
	case b.isDenied():
		return all
	case b.awaited:
		limits = append(limits, b.final.Stage.Later...)
	default: // a stored response may bring the real cost of an earlier request
		for i := range b.final.Stage.Skipped {
			limits = append(limits, b.final.Stage.Skipped[i].Limit)
		}
	}
	for _, l := range limits {
		if l.Quota.Trial == 0 {
			all = union(all, l.Needs)
		}
	}
	if all.Usage != "" && b.IsSocket() && b.Model.Idle() {
		return request.Needs{}
	}
	return all
}
