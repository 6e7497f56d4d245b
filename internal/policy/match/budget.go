package match

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// Expressions count the work that depends on the texts of a request. The Matcher counts the rest against the other half of
// expression.MaxCallCost: each limit that it checks, each key that it hashes, and each counter that the engine will charge.
// If a call cannot afford a limit, all expressions of that limit fail. So the limit applies.

const (
	// unchecked is the number of steps up to which the size of the request is ignored. Most calls need no more.
	unchecked = 256

	// skipSteps is the work for a limit that the call cannot afford, and chargeSteps the work of the engine for a charge.
	skipSteps, chargeSteps = 16, 96

	keyBytesPerStep = 8

	// maxCharges bounds the charges of limits that a call cannot afford. It is more than the budget allows otherwise.
	maxCharges = 12_000
)

// affordsQuickly counts a cost, and reports whether the call is still so cheap that it needs no check. Otherwise call affords.
func (m *Matcher) affordsQuickly(c *expression.Cost) bool {
	if spent := m.spent + c.Fixed; spent <= unchecked {
		m.spent = spent
		return true
	}
	return false
}

// affords reports whether the budget allows a cost, and counts it. Nothing may take more than half of what is left, so
// cheaper limits still get theirs.
func (m *Matcher) affords(c *expression.Cost, out []Charge) bool {
	m.spent += m.keySteps()
	m.parts = m.parts[:0]
	steps := c.Steps(&m.in)
	if 2*steps >= expression.MaxCallCost/2-m.spent-chargeSteps*int64(len(out)-m.first) {
		m.spent += skipSteps
		m.short = true
		return false
	}
	m.spent += steps
	return true
}

// keySteps returns the work of hashing the last key.
func (m *Matcher) keySteps() (steps int64) {
	for _, part := range m.parts {
		steps += int64(len(part) / keyBytesPerStep)
	}
	return steps
}

// failLimit is apply for a limit that the call cannot afford.
func (m *Matcher) failLimit(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge) []Charge {
	const fewEntries = 32 // a search in more is not affordable either
	if d := m.in.Descriptor; d != nil && len(d.Entries) <= fewEntries && !hasEntries(d, l.Reads.Entries) {
		return out
	}
	return m.applyFailed(l, cost, descriptor, out)
}

// failRequest applies all limits that read no descriptor, because the call cannot afford to select among them.
func (m *Matcher) failRequest(domain *policy.Domain, cost limit.Amount, out []Charge) []Charge {
	for _, l := range domain.Limits {
		if !l.Reads.Descriptor {
			out = m.applyFailed(l, cost, AllDescriptors, out)
		}
	}
	return out
}

// failDescriptors applies the limits for the descriptors from a position on, which the call cannot afford. All their keys
// are empty, so each limit has one charge, with the highest of their costs.
func (m *Matcher) failDescriptors(domain *policy.Domain, req *request.Request, from int, out []Charge) []Charge {
	present := map[string]bool{}
	cost := limit.Amount(0)
	for i := from; i < len(req.Descriptors); i++ {
		if d := &req.Descriptors[i]; d.Own == nil {
			cost = max(cost, costOf(req, d))
			for _, e := range d.Entries {
				present[e.Key] = true
			}
		}
	}
	for _, l := range domain.Limits {
		applies := l.Reads.Descriptor
		for _, name := range l.Reads.Entries {
			applies = applies && present[name]
		}
		if applies {
			out = m.applyFailed(l, cost, from, out)
		}
	}
	return out
}

// applyFailed appends the charge of a limit whose expressions all fail. It refunds nothing, because the client is unknown.
//
// Above maxCharges, it denies the request instead: a limit that is left out could be escaped.
func (m *Matcher) applyFailed(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge) []Charge {
	if l.Reads.HTTP && m.in.HTTP == nil {
		return out
	}
	m.failed += max(1, len(l.When)+len(l.Key))
	full := len(out)-m.first >= maxCharges
	if full && (l.Shadow() || out[len(out)-1].Deny && !out[len(out)-1].Quota.Shadow) {
		return out
	}
	if m.hasOwnCost(l, cost) {
		cost = 1
	}
	var empty [policy.MaxKey]string
	parts := empty[:len(l.Key)]
	c := Charge{Quota: l.Quota, Meter: l.Meter, Cost: max(0, cost), Descriptor: descriptor, Limit: l.ID, Group: l.Group, Deny: full}
	if l.ResponseCost != nil {
		c.Cost = 0
		c.ResponseCost = true
		c.Awaited = true
	}
	if at, _ := l.Select(parts, nil, nil); at >= 0 && !full {
		c.apply(l.Exception(at))
	}
	c.Key = m.keys.compute(l.ID, parts)
	if l.PlainKey {
		m.noteName(&c, make([]string, len(parts))) // parts would escape to the heap for all limits
	}
	return append(out, c)
}
