package call

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// ErrInvalidSettlement means that a settlement does not fit the limits. It has had no effect.
var ErrInvalidSettlement = errors.New("the hold is still open")

var errPolicyLags = noAnswer("this enforcer does not have the policy of the hold yet: try again")

// noAnswer is an ErrNoAnswer with another reason.
type noAnswer string

func (e noAnswer) Error() string { return string(e) }
func (noAnswer) Unwrap() error   { return ErrNoAnswer }

// SettleItemized settles the holds of a handle with a separate cost for each limit. Besides the errors of Settle, it returns
// ErrInvalidSettlement if the costs do not fit the limits.
func (f *Frontend) SettleItemized(ctx context.Context, handle string, s *request.Settlement) error {
	op, err := NewItemized(f.Runner.now(), f.Engine, handle, s, random())
	if err != nil {
		return err
	}
	return f.Runner.Run(ctx, op)
}

// Release returns the slots of a handle, and leaves its estimates charged as the real cost. It serves callers that let the
// limits choose the estimate, and so cannot pass it to Settle.
func (f *Frontend) Release(ctx context.Context, handle string) error {
	holds, err := ParseHandle(f.Runner.now(), f.Engine, handle)
	if err != nil {
		return err
	}
	return f.Runner.Run(ctx, newSettle(f.Engine, holds, keepEstimate, nil, random()))
}

// ResponseLimits returns the limits with a response cost for which a handle has a hold.
func (f *Frontend) ResponseLimits(handle string) (limits []*policy.CompiledLimit) {
	holds, _ := ParseHandle(f.Runner.now(), f.Engine, handle) // an invalid handle has no holds
	for i := range holds.responses {
		if l := f.Engine.LimitIndex().ByID(holds.responses[i].LimitID); l != nil && l.ResponseCost != nil {
			limits = append(limits, l.CompiledLimit)
		}
	}
	return limits
}

// ReadsUsage reports whether a handle has a hold whose cost reads usage.
func (f *Frontend) ReadsUsage(handle string) bool {
	return slices.ContainsFunc(f.ResponseLimits(handle), func(l *policy.CompiledLimit) bool { return l.Reads.Usage })
}

// itemizer finds the cost of each hold of a settlement.
type itemizer struct {
	*request.Settlement
	holds  Holds
	limits *engine.LimitIndex
	costs  ownCosts

	namespace string // to which the handle is bound, or ""
	domain    string // of the holds; "" if none of them names a limit
	lostLimit bool   // the limit of a hold has been deleted, so its name is unknown
}

// NewItemized returns the Update for a settlement with a cost for each limit. Any node can make it, so it uses the policies in
// force. The argument random identifies the call, so that it takes effect only once. The errors are ErrInvalidSettlement and
// those of ParseHandle.
func NewItemized(now limit.Instant, e *engine.Engine, handle string, s *request.Settlement, random uint64) (*Update, error) {
	holds, err := ParseHandle(now, e, handle)
	if err != nil {
		return nil, err
	}
	it := &itemizer{Settlement: s, holds: holds, limits: e.LimitIndex(), costs: ownCosts{}}
	if _, bound, ok := strings.Cut(handle, boundSeparator); ok {
		it.namespace, _, _ = strings.Cut(bound, boundSeparator)
	}
	if it.lags(now) {
		return nil, errPolicyLags
	}
	if err := it.addNamedCosts(); err != nil {
		return nil, fmt.Errorf("%w; %w", err, ErrInvalidSettlement)
	}
	if err := it.addResponseCosts(e); err != nil {
		return nil, fmt.Errorf("%w; %w", err, ErrInvalidSettlement)
	}
	common := keepEstimate
	if s.Cost != nil {
		common = realCost(*s.Cost)
	}
	u := newSettle(e, holds, common, it.costs, random)
	u.setRemark(remarkOf(s))
	return u, nil
}

// lags reports whether this node lacks the cost expression of a hold, and may just be late in getting the policy. The caller
// should then try again.
func (it *itemizer) lags(now limit.Instant) bool {
	if len(it.holds.tickets) == 0 || !it.limits.MayLag(now, &it.holds.tickets[0]) {
		return false
	}
	return slices.ContainsFunc(it.holds.responses, func(h engine.ResponseHold) bool {
		l := it.limits.ByID(h.LimitID)
		return l == nil || l.ResponseCost == nil
	})
}

// addNamedCosts gives each hold the cost that the settlement lists under the name of its limit. It returns an error for a
// name that cannot have a cost of its own.
func (it *itemizer) addNamedCosts() error {
	unused := maps.Clone(it.Costs)
	add := func(id hold.ID, limitID uint64) {
		l := it.limits.ByID(limitID)
		if l == nil {
			it.lostLimit = true
			return
		}
		for name, cost := range it.Costs {
			if slices.Contains(it.limits.ByName(name), l) {
				it.costs[id] = cost
				delete(unused, name)
			}
		}
		if cost, named := it.Costs[l.Name]; named { // it wins over the former name
			it.costs[id] = cost
		}
		it.domain = l.Domain
	}
	for i := range it.holds.tickets {
		add(hold.ID(it.holds.tickets[i].ID()), it.holds.tickets[i].Rule().Limit)
	}
	for _, h := range it.holds.responses {
		add(h.ID, h.LimitID)
	}
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		if reason := it.refusalOf(name); reason != "" {
			return fmt.Errorf("costs[%.200q]: %s", name, reason)
		}
	}
	return nil
}

// refusalOf checks a limit name for which the settlement has a cost, but the handle has no hold. It returns a message for the
// caller, or "" if that is not a mistake: the limit may not have applied to the request, or the client may be unlimited.
func (it *itemizer) refusalOf(name string) string {
	at := slices.IndexFunc(it.limits.ByName(name), func(l *engine.IndexedLimit) bool {
		return (it.domain == "" || l.Domain == it.domain) && (it.namespace == "" || l.Quota.Namespace == it.namespace)
	})
	if at < 0 && it.lostLimit {
		return ""
	}
	if at < 0 {
		return "the domain of the hold has no such limit: write POLICY/LIMIT, as the answers do"
	}
	switch l := it.limits.ByName(name)[at]; {
	case l.Quota.InFlight:
		return "a limit with inFlight has no cost: remove the entry"
	case l.Cost != nil, l.Local:
		return "the reservation has charged the final cost, because the limit computes it or has sharing: Local: remove the entry"
	case l.ResponseCost == nil && !l.HasRecord:
		return `limits without usage records share one cost: send it as "cost", or give the limit charge: Always`
	}
	return ""
}

// addResponseCosts computes the response cost of each hold for which the caller has sent no cost. It returns an error if an
// expression reads the request, and the settlement has only the response.
func (it *itemizer) addResponseCosts(e *engine.Engine) error {
	var priced []engine.ResponseHold
	for _, h := range it.holds.responses {
		l := it.limits.ByID(h.LimitID)
		if _, named := it.costs[h.ID]; named || l == nil || l.ResponseCost == nil || it.Response == nil && it.Cost != nil {
			continue
		}
		h.Limit = l.CompiledLimit
		if it.Response != nil && it.Request == nil && h.ReadsRequest() {
			return fmt.Errorf(`the cost of %s reads the request too: repeat it as "request", or send the cost in "costs"`, l.Name)
		}
		priced = append(priced, h)
	}
	if it.Response != nil {
		it.Response.RequestedModel = it.holds.model
	}
	for i := range priced { // only now, because a metric counts them
		it.costs[priced[i].ID] = e.ResponseCost(&priced[i], it.Request, it.Response)
	}
	return nil
}
