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

// payers has the quota of a client, and then its credits.
type payers [2]record.Payer

func newPayers(a, b record.Payer) *payers {
	if a.Rule.NeverRenews() {
		return &payers{b, a}
	}
	return &payers{a, b}
}

// ChargeResponse charges the cost of one more response to the client of a hold, which stays open.
func (e *Engine) ChargeResponse(now limit.Instant, h *ResponseHold, req *request.Request, resp *request.Response) {
	cost := e.costOf(h, req, resp)
	if h.IsTicket {
		for _, key := range h.Keys() {
			e.records.Fetch(now, key, nil) // for the next call of UsedUp
		}
	}
	if h.payers != nil {
		e.chargeEither(now, h.payers, cost)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addToChargeLocked(now, h.charge, cost)
	e.requestFlush()
}

// chargeEither charges a cost like the settlement of an empty hold, which the quota gets while it has a token.
func (e *Engine) chargeEither(now limit.Instant, p *payers, cost limit.Amount) {
	first, second := p[0], p[1]
	if e.firstWithRoom(now, p, 1, first) == second {
		first, second = second, first
	}
	h := record.Hold{Deadline: now.Add(paymentPatience)}
	e.records.Reserve(now, first.Key, first.Rule, 0, &h)
	h.Ticket.Alternative = &record.Alternative{Payer: second}
	e.Pay(now, h.Ticket, cost, true, nil)
}

// UsedUp reports whether the client of a hold has used its whole quota and its credits, as far as this node knows. If the limit has
// records, open holds do not count, and a ban counts as a used-up quota. The result is always false for shadow limits and bills.
func (e *Engine) UsedUp(now limit.Instant, h *ResponseHold) bool {
	rules := e.meters.rules()
	key := h.charge.Counter.Key
	l := rules.Snapshot.BodyReaders[h.LimitID]
	if l == nil || l.OnlyCounts() || h.charge.onBill {
		return false
	}
	if h.payers != nil {
		return e.isSpent(now, h.payers[0]) && e.isSpent(now, h.payers[1])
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
	ban := rules.Bans[l.ID]
	return e.isSpent(now, record.Payer{Key: key, Rule: rule}) || ban != nil && e.records.Banned(now, key, ban) > 0
}

func (e *core) isSpent(now limit.Instant, p record.Payer) bool { return e.refreshUnused(now, p) <= 0 }

// Keys returns the key of the hold's counter, or those of the client's quota and credits.
func (h *ResponseHold) Keys() []limit.Key {
	if h.payers != nil {
		return []limit.Key{h.payers[0].Key, h.payers[1].Key}
	}
	return []limit.Key{h.charge.Counter.Key}
}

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
	payer := record.Payer{Key: h.charge.Counter.Key}
	payer.Rule = e.records.LastKnown(now, payer.Key, e.deferRule(h))
	if payer.Rule == nil {
		return false
	}
	deadline := now
	if h.payers != nil {
		payer = e.firstWithRoom(now, h.payers, estimate, payer)
		deadline = now.Add(maxMoveTime) // the costs of other calls wait only for an open hold
	}
	if !e.records.Defer(now, payer.Key, payer.Rule, h.nameOf(id), estimate, deadline) {
		return false
	}
	e.lease.Refresh(payer.Key)
	return true
}

// firstWithRoom returns the quota or else the credits, if its usage leaves room for some tokens.
func (e *core) firstWithRoom(now limit.Instant, p *payers, tokens limit.Amount, otherwise record.Payer) record.Payer {
	for _, payer := range p {
		if tokens <= e.unused(now, payer) {
			return payer
		}
	}
	return otherwise
}

// SettleDeferred replaces the estimate charged for a model's background response by its real cost, once a later request has
// fetched that response. Only the first call in the pool counts. If it returns false, this node lacks the estimate: fetch the
// record, and try once more.
func (e *Engine) SettleDeferred(now limit.Instant, h *ResponseHold, resp *request.Response) (done bool) {
	if e.deferRule(h) == nil {
		return true
	}
	t := e.deferredTicket(h, resp.Background)
	if t == nil {
		return false
	}
	o := h.formula().Of(nil, resp)
	if o.Unpriced {
		e.noteUnpriced(h, resp)
	}
	if o.Reason == costs.Known && !t.Lapsed(now) {
		e.Pay(now, t, o.Cost, false, nil)
	}
	return true
}

// deferredTicket returns the ticket for the estimate of a background response, at the quota or the credits. It returns nil if this node
// lacks the estimate.
func (e *core) deferredTicket(h *ResponseHold, id string) *record.Ticket {
	for i, key := range h.Keys() {
		t := e.records.Deferred(key, h.nameOf(id))
		if t == nil {
			continue
		}
		if h.payers != nil {
			t.Alternative = &record.Alternative{Payer: h.payers[1-i]}
		}
		return t
	}
	return nil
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
