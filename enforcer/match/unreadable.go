package match

import (
	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Unreadable is a value of the client that an enforced limit may read differently from the application. The request must
// be refused, or the client could choose its key or its cost.
//
// Only requests from ext_proc and the Envoy module have such values. The callers of other front ends rely on an answer.
type Unreadable struct {
	Quota    *request.Quota // nil if there is no such value
	Value    expression.Lookup
	Repeated bool // it is a parameter with several values; otherwise the cost does not allow it
}

// Unreadable returns such a value of the last request. If it has one, Match has reported a failed expression.
func (m *Matcher) Unreadable() Unreadable { return m.unreadable }

// checkValues looks for an Unreadable of a limit that applies. Failed means that its own cost has failed.
func (m *Matcher) checkValues(l *policy.CompiledLimit, c *Charge, failed bool) {
	if c.Unlimited || c.Deny || l.Shadow() {
		return
	}
	u := Unreadable{Quota: c.Quota}
	var found bool
	switch {
	case failed:
		u.Value, found = l.Cost.Unreadable(&m.in)
	case c.Awaited:
		u.Value, found = l.ResponseCost.Unreadable(&m.in)
	case c.Cost == 0 && l.Cost != nil:
		var notPositive bool
		u.Value, found, notPositive = l.Cost.NotPositive(&m.in)
		if notPositive { // many applications take 0 for their default, so it costs as much as a missing value
			c.Cost = 1
		}
	}
	if !found {
		u.Value, found = m.repeatedParameter(l)
		u.Repeated = true
	}
	if !found {
		return
	}
	m.unreadable = u
	if !failed {
		m.failed++
	}
}

func (m *Matcher) repeatedParameter(l *policy.CompiledLimit) (_ expression.Lookup, found bool) {
	query, ok := m.in.HTTP.Query.(interface{ Contradicts(name string) bool })
	for i := 0; ok && i < len(l.Parameters); i++ {
		if query.Contradicts(l.Parameters[i]) {
			return expression.Lookup{From: expression.Query, Name: l.Parameters[i]}, true
		}
	}
	return expression.Lookup{}, false
}
