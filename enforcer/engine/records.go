package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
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

// RecordOf returns the key and the rule of a client's record. The rule is nil if the client has none, or if Look
// returns false.
func (e *Engine) RecordOf(name policy.Name, key []string) (limit.Key, *record.Rule) {
	rules := e.rules.Load()
	c, ok := rules.client(name, key)
	if !ok || c.Deny || c.Unlimited {
		return limit.Key{}, nil
	}
	return c.Key, rules.recordRules[c.Meter]
}

// recordedPart is a charge of a reservation whose counter has a record.
type recordedPart struct {
	hold.Part
	rule *record.Rule
}

// separateRecorded moves the parts with a record to toRecord.
func (r *Reservation) separateRecorded(rules *ruleset) {
	r.parts = slices.DeleteFunc(r.parts, func(p hold.Part) bool {
		rule := rules.recordRuleOf[meterID{p.Counter.Limit, p.Counter.Variant}]
		if rule != nil {
			r.toRecord = append(r.toRecord, recordedPart{p, rule})
		}
		return rule != nil
	})
}

// issueTickets turns the charges of a granted reservation into holds in their records.
func (e *Engine) issueTickets(now limit.Instant, r *Reservation) {
	for _, p := range r.toRecord {
		r.tickets = append(r.tickets, e.records.Hold(now, p.Counter.Key, p.rule, p.Tokens, now.Add(r.Timeout), r.KeepsEstimate))
	}
	r.toRecord = nil
}

// SettleTicket replaces a hold by its real cost, see record.Node.Settle.
func (e *Engine) SettleTicket(now limit.Instant, t *record.Ticket, cost limit.Amount, w record.Waiter) *record.Query {
	q, isNew := e.records.Settle(now, t, cost, w)
	rule := t.Rule()
	if e.lease.Refresh(t.Key); !isNew {
		return q
	}
	if cost > 0 {
		e.costs.observe(rule.Limit, cost)
	}
	if ref, ok := e.store.Ref(rule.Limit, 0); ok && e.rules.Load().records(rule.Limit, 0) {
		e.store.TallyCall(ref, true, cost-t.Estimate(), false)
		return q
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	part := hold.Part{Counter: idOf(t.Key, &policy.Meter{Limit: rule.Limit, Variant: rule.Variant}), Tokens: cost - t.Estimate()}
	e.correctLocked(now, hold.Correction{Part: part, Since: t.ReservedAt()}) // the limit has lost its records meanwhile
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
