package engine

import (
	"hash/fnv"

	"github.com/sluice-dev/sluice/internal/engine/internal/costs"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file has the costs that a hold cannot settle: a WebSocket has many responses, and a later request reads the
// usage of a background response. The holds must come from a Reservation of this node.

// ChargeResponse charges the cost of one more response to the counter of a hold, which stays open.
func (e *Engine) ChargeResponse(now limit.Instant, h *ResponseHold, req *request.Request, resp *request.Response) {
	cost := e.costOf(h, req, resp)
	if h.IsTicket {
		e.records.Fetch(now, h.Key(), nil) // for the next call of UsedUp
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addToChargeLocked(now, h.charge, cost)
	e.requestFlush()
}

// UsedUp reports whether the client of a hold has used its whole quota, as far as this node knows. If the limit has records,
// open holds do not count, and a ban counts as a used-up quota. The result is always false for shadow limits and bills.
func (e *Engine) UsedUp(now limit.Instant, h *ResponseHold) bool {
	rules := e.meters.rules()
	key := h.charge.Counter.Key
	l := rules.Snapshot.BodyReaders[h.LimitID]
	if l == nil || l.OnlyCounts() || h.charge.onBill {
		return false
	}
	variant := h.charge.counterIn(rules).Variant
	m := match.Charge{Key: key, Meter: l.Meter}
	for i := l.Meter; i < len(rules.Snapshot.Meters) && rules.Snapshot.Meters[i].Limit == l.ID; i++ {
		if rules.Snapshot.Meters[i].Variant == variant {
			m.Meter = i
		}
	}
	rule := e.records.LastKnown(now, key, rules.RecordRules[m.Meter])
	m.Quota = rules.Snapshot.Meters[m.Meter].Quota
	if rule == nil {
		return e.read(now, rules, m).Remaining == 0
	}
	e.records.Take(now, &record.Charge{Key: key, Rule: rule}) // asks the owner for the entries of other nodes
	if ban := rules.Bans[l.ID]; ban != nil && e.records.Banned(now, key, ban) > 0 {
		return true
	}
	return e.records.Balance(now, key, rule).Used >= rule.Params.Burst()
}

// Key returns the key of the hold's counter.
func (h *ResponseHold) Key() limit.Key { return h.charge.Counter.Key }

// deferRule returns the rule under which to record the estimate for a model's background response, or nil if the cost cannot
// be settled later. The request that fetches such a response is not the one that created it, so a cost that reads the request
// keeps its estimate.
func (e *core) deferRule(h *ResponseHold) *record.Rule {
	if h.Limit.Needs.Usage == "" || h.ReadsRequest() {
		return nil
	}
	if h.charge.onBill {
		return e.billRuleOf(h.charge)
	}
	rules := e.meters.rules()
	return rules.RuleOf(h.LimitID, h.charge.counterIn(rules).Variant)
}

// Defer charges an estimate for a response that a model goes on computing in the background. It is recorded under the response's
// ID, so that any node can settle it later with SettleDeferred. If Defer returns true, settle h with 0; otherwise nothing was
// charged.
func (e *Engine) Defer(now limit.Instant, h *ResponseHold, id string, estimate limit.Amount) bool {
	rule := e.records.LastKnown(now, h.Key(), e.deferRule(h))
	if rule == nil || !e.records.Defer(now, h.Key(), rule, h.nameOf(id), estimate) {
		return false
	}
	e.lease.Refresh(h.Key())
	return true
}

// SettleDeferred replaces the estimate charged for a model's background response by its real cost, once a later request has
// fetched that response. Only the first call in the pool counts. If it returns false, this node lacks the estimate: fetch the
// record, and try once more.
func (e *Engine) SettleDeferred(now limit.Instant, h *ResponseHold, resp *request.Response) (done bool) {
	if e.deferRule(h) == nil {
		return true
	}
	t := e.records.Deferred(h.Key(), h.nameOf(resp.Background))
	if t == nil {
		return false
	}
	o := h.formula().Of(nil, resp)
	if o.Unpriced {
		e.noteUnpriced(h, resp)
	}
	if o.Reason == costs.Known && !t.Lapsed(now) {
		e.SettleTicket(now, t, o.Cost, nil)
	}
	return true
}

// nameOf hashes the ID of a background response into the name under which its estimate is recorded. A bill gets another name
// than the counter, because both estimates may be in one record.
func (h *ResponseHold) nameOf(id string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(id))
	if h.charge.onBill {
		return ^hash.Sum64()
	}
	return hash.Sum64()
}
