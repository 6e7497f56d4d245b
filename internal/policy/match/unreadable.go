package match

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// A limit that cannot read a request has one charge, which denies and has a refusal. That is the same in both modes.

const badRequest = 400

// Unreadable is a value of the client for which an enforced limit refuses a request.
type Unreadable struct {
	Quota    *request.Quota // nil if there is no such value
	Value    expression.Lookup
	Repeated bool // parameters have too many values; otherwise the cost does not allow Value
}

// Refused returns the charge of a limit that refuses the whole request.
func Refused(l *policy.CompiledLimit, why *request.Refusal) Charge {
	return Charge{
		Quota: l.Quota, Meter: l.Meter, Cost: 1, Descriptor: AllDescriptors, Deny: true, Limit: l.ID, Group: l.Group,
		Doubt: &request.Doubt{Refusal: why},
	}
}

// ConflictOf returns the refusal of a limit that reads one of some headers with different values, or nil. Its conditions
// do not matter, because they may depend on that header.
func ConflictOf(l *policy.CompiledLimit, conflicts []string) *request.Refusal {
	lookups := l.Lookups().WithMethodOverrides()
	for _, name := range conflicts {
		if name != "" && lookups.Has(expression.Lookup{From: expression.Header, Name: name}) {
			return &request.Refusal{Status: badRequest, Detail: headers.ConflictMessage(name), OfValue: true, Reason: request.ConflictingHeaders}
		}
	}
	return nil
}

// RespellingOf is ConflictOf for the result of policy.Domain.RespelledHeaders. A computed name does not count.
func RespellingOf(l *policy.CompiledLimit, respelled []string) *request.Refusal {
	for _, name := range respelled {
		if slices.Contains(l.Lookups().WithMethodOverrides(), expression.Lookup{From: expression.Header, Name: name}) {
			return ConflictOf(l, []string{name})
		}
	}
	return nil
}

// refusesInvalidCost reports whether a request comes from ext_proc or the module. The callers of other front ends rely on an
// answer, unless the limit says otherwise.
func refusesInvalidCost(req *request.Request) bool {
	return req.Body != request.BodyUnseen && !req.ToleratesInvalidCost
}

func (m *Matcher) refuse(l *policy.CompiledLimit, descriptor int, why *request.Refusal) Charge {
	m.failed = max(m.failed, 1)
	if !l.Shadow() {
		m.unreadable = Unreadable{Quota: l.Quota, Value: m.invalid, Repeated: why.Reason == request.TooManyValues}
	}
	c := Refused(l, why)
	c.Descriptor = descriptor
	return c
}

// checkCost looks for a value of the client in a cost that has failed, is 0, or awaits the response.
func (m *Matcher) checkCost(cost *expression.Int, c *Charge, failed bool) {
	var value expression.Lookup
	var invalid bool
	if failed || c.Awaited {
		value, invalid = cost.Unreadable(&m.in)
	} else {
		var fromClient bool
		value, invalid, fromClient = cost.NotPositive(&m.in)
		if fromClient { // many applications take 0 for their default, so it costs as much as a missing value
			c.Cost = 1
		}
	}
	if invalid && !c.Unlimited && !c.Deny {
		m.invalid = value
	}
	if !c.Awaited {
		return
	}
	for _, l := range cost.Lookups() { // their readings must fit the budget now, while the request can be refused
		if l.From == expression.Query || l.From == expression.JSON || l.From == expression.Method {
			l.Get(&m.in)
		}
	}
}

// endInvalid handles the invalid cost of a limit whose charges begin at first.
func (m *Matcher) endInvalid(l *policy.CompiledLimit, out []Charge, first int) []Charge {
	c := &out[first]
	if m.refuses || l.DeniesInvalidCost {
		detail := m.invalid.Variable() + " has a value that the cost does not allow. Send a number as a plain integer, such as 50."
		*c = m.refuse(l, c.Descriptor, &request.Refusal{Status: badRequest, Detail: detail, OfValue: true, Reason: request.InvalidCost})
		out = out[:first+1]
	} else {
		c.Doubt = cmp.Or(c.Doubt, new(request.Doubt))
		c.Doubt.InvalidCost = m.invalid.Variable()
	}
	m.invalid = expression.Lookup{}
	return out
}
