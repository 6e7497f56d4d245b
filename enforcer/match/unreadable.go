package match

import (
	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Unreadable is a value of the client that makes the cost of an enforced limit fail. The request must be refused, or the
// client could choose to pay 1.
type Unreadable struct {
	Quota *request.Quota // nil if there is no such value
	Value expression.Lookup
}

// Unreadable returns such a value of the last request. If it has one, Match has reported a failed expression.
func (m *Matcher) Unreadable() Unreadable { return m.unreadable }

func (m *Matcher) checkReadable(l *policy.CompiledLimit, cost *expression.Int, c *Charge) {
	if c.Unlimited || c.Deny || l.Shadow() {
		return
	}
	value, found := cost.Unreadable(&m.in)
	if !found {
		return
	}
	m.unreadable = Unreadable{c.Quota, value}
	if c.Awaited { // any other cost has been counted as failed
		m.failed++
	}
}
