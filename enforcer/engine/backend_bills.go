package engine

import (
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// billPart returns the charge of a match on its bill. Such a part never leaves this node, and its variant has the client's start day.
func billPart(m *match.Charge) hold.Part {
	return hold.Part{Counter: estimate.ID{Key: m.Key, Limit: m.Limit, Variant: record.BillVariant | uint16(m.BillDay)}, Tokens: m.Cost}
}

// isBillPart reports whether a part comes from billPart.
func isBillPart(p hold.Part) bool { return p.Counter.Variant&record.BillVariant != 0 }

// billRuleOf returns the rule for a part from billPart, or nil if its limit is no longer billed.
func (b *backendSet) billRuleOf(p hold.Part) *record.Rule {
	return b.meters.rules().BillRuleOf(p.Counter.Limit, uint8(p.Counter.Variant&^record.BillVariant))
}
