package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// backend decides one kind of limit. The engine asks the backends in the order of Engine.backends, and a
// request charges all its limits or none. Each backend has its own list of charges in the scratch, and
// writes a result for each of them.
type backend interface {
	// add appends the charge of s.Matched[i] to the backend's list, and returns its position.
	add(s *scratch, i int) int32

	// take charges the request. If allowed is false, another limit has denied it: then only shadow limits
	// and costs that are already incurred are charged. If take denies or returns pending, it leaves nothing to
	// undo.
	take(now limit.Instant, s *scratch, allowed bool, w lease.Waiter) outcome

	// undo reverts an admitted take, because a later backend has denied the request.
	undo(now limit.Instant, s *scratch)

	// peek writes the results that take would, as far as this node knows. It changes nothing, and reports
	// whether the enforced limits admit.
	peek(now limit.Instant, s *scratch, allowed bool) bool

	// adjust changes a counter outside of a request. The tokens count in any case.
	adjust(now limit.Instant, c counter, tokens limit.Amount, why cause)

	// owner returns the only node that knows the count of a match, or "" if all nodes estimate it.
	owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID
}

// outcome is the decision of a backend about all its enforced limits.
type outcome uint8

const (
	denied outcome = iota
	admitted
	pending // another node must answer first
)

func outcomeOf(admits bool) outcome {
	if admits {
		return admitted
	}
	return denied
}

// counter identifies a counter for backend.adjust.
type counter struct {
	estimate.ID
	ref   account.Ref
	meter *policy.Meter // nil for a limit that a caller sent
	rule  *record.Rule  // nil without a record
}

// cause is the reason for backend.adjust.
type cause uint8

const (
	settled  cause = iota // a hold has ended; tokens are the real cost less the reserved one
	restored              // tokens were stored before a restart of the pool
	reset                 // an operator resets a client; tokens are 0
)

// adjustLocked changes the counter of a meter in the store.
func (e *Engine) adjustLocked(now limit.Instant, id estimate.ID, ref account.Ref, tokens limit.Amount, why cause) {
	rules := e.meters.Rules()
	c, k := counter{ID: id, ref: ref, meter: rules.ByRef[ref]}, ruleset.InStore
	if c.meter != nil {
		k, c.rule = rules.KindOf(c.meter), rules.RuleOf(c.meter.Limit, c.meter.Variant)
	} else if c.rule = e.RecordRule(id.Limit, id.Variant); c.rule != nil {
		k = ruleset.Recorded
	}
	e.backends[k].adjust(now, c, tokens, why)
}
