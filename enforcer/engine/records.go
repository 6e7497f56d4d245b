package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Records returns the usage records of this node. Call only the methods that are safe for concurrent use.
func (e *Engine) Records() *record.Node { return e.records }

// RecordRule returns the rule for the records of a limit's variant. It returns nil if there is no such variant, or
// if the limit has no records now.
func (e *Engine) RecordRule(id uint64, variant uint16) *record.Rule {
	rules := e.rules.Load()
	if r, sent := rateByID(id, variant); sent && rules.records(id, variant) {
		return e.callers.rule(r)
	}
	return rules.recordRuleOf[meterID{id, variant}]
}

// Recording reports whether long limits have records. They have none while a node of an earlier release is in
// the pool. Changes grows whenever a limit begins to have records.
func (e *Engine) Recording() (recording bool, changes uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.upgrade.mixed, e.upgrade.changes
}

// SettleTicket replaces a hold by its real cost, see record.Node.Settle. Check MayHaveMoved first.
func (e *Engine) SettleTicket(now limit.Instant, t *record.Ticket, cost limit.Amount, w record.Waiter) *record.Query {
	q, isNew := e.records.Settle(now, t, cost, w)
	rule := t.Rule()
	if e.lease.Refresh(t.Key); !isNew || rule.OnlyBills() {
		return q
	}
	if ref, ok := e.store.Ref(rule.Limit, 0); ok && e.rules.Load().records(rule.Limit, 0) {
		e.store.TallyCall(ref, true, cost-t.Estimate(), false)
		if cost > 0 && cost != t.Estimate() { // an estimate that stays says nothing about real costs
			e.costs.observe(rule.Limit, cost)
		}
	}
	return q
}

// signatureSize is the number of bytes of a signature.
const signatureSize = 12

// Sign appends a signature that all nodes of the pool can verify, for as long as it has the same hash seed.
func (e *Engine) Sign(b []byte) []byte {
	seed := e.rules.Load().seed
	mac := hmac.New(sha256.New, seed[:])
	mac.Write(b)
	return mac.Sum(b)[:len(b)+signatureSize]
}

// Verify reverses Sign. It returns false if the signature is wrong.
func (e *Engine) Verify(signed []byte) (b []byte, ok bool) {
	if len(signed) < signatureSize {
		return nil, false
	}
	b = slices.Clip(signed[:len(signed)-signatureSize])
	return b, hmac.Equal(e.Sign(b), signed)
}
