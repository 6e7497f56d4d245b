package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// adopted is the usage that a ledger has learned from the lower levels of registering nodes.
//
// While an owner is frozen or cut off, nodes report to another one. When they return, the same tokens can arrive twice: in
// the level of one node, and in the total of the node that has used them. The ledger charges them once.
type adopted struct {
	tokens float64       // that no returning node has reported yet
	at     limit.Instant // when the level was last lowered
}

// adopt takes the lower level of a registering node, with its state.
func (l *Ledger) adopt(s decide.State, level float64) {
	before := l.level()
	l.setState(s, level)
	l.adopted = adopted{tokens: l.adopted.recent(l.now) + before - l.level(), at: l.now}
}

// recent returns the tokens for which a report may still arrive. Nodes return at about the same time, so older ones belong
// to an earlier change of the owner.
func (a *adopted) recent(now limit.Instant) float64 {
	if now.Sub(a.at) > acceptHandOverTime {
		return 0
	}
	return a.tokens
}

// leaveOut subtracts a registering node's own tokens, because its record has them and no report brings them again. It keeps
// the tokens that were adopted before this node registered.
func (a *adopted) leaveOut(own, before float64) {
	a.tokens = min(a.tokens, max(before, a.tokens-own))
}

// takeAdopted returns how many of the tokens that a node has reported to another owner are already in the level.
func (l *Ledger) takeAdopted(reported float64) float64 {
	tokens := max(0, math.Round(min(reported, l.adopted.recent(l.now))))
	l.adopted.tokens -= tokens
	return tokens
}

// skipAdopted adds the adopted tokens of a returning node to its record, so that its report does not charge them.
func (l *Ledger) skipAdopted(rec *record, rep *Report) {
	reported := float64(rep.Used-rep.Unreported) - rec.usedAt(l.now, l.integral)
	tokens := l.takeAdopted(reported)
	rec.Used += int64(tokens)
	l.totalUsed += tokens
}
