package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file finds the rate of a counter that a message names. The key is a hash, so the owner cannot match the client itself.
//
// The message has a variant, which is the position of an override in the sender's policy. Nodes get a new policy one after
// another, so for a moment this node may have another override at that position, or none. The Ask of a counter with a record
// therefore carries the override's number of requests too.

// maxVariant is policy.MaxOverrides.
const maxVariant = 256

// Renumber changes the variants of the ledgers and leases after an edit has moved overrides.
func (n *Node) Renumber(newVariant func(limit uint64, variant uint16) uint16) {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.ledgers.each(0, sh.ledgers.slots, func(l *ledger) { l.id.Variant = newVariant(l.id.Limit, l.id.Variant) })
		sh.holders.each(0, sh.holders.slots, func(h *holder) { h.id.Variant = newVariant(h.id.Limit, h.id.Variant) })
		sh.mu.Unlock()
	}
}

// ruleOf returns the rule by which package record counts a counter's usage, or nil if the counter has no record.
func (n *Node) ruleOf(id estimate.ID) *record.Rule {
	if n.rule == nil {
		return nil
	}
	return n.rule(id.Limit, id.Variant)
}

// anyRuleOf is ruleOf, but returns the limit's own rule if this node lacks the override.
func (n *Node) anyRuleOf(id estimate.ID) *record.Rule {
	if rule := n.ruleOf(id); rule != nil {
		return rule
	}
	return n.ruleOf(estimate.ID{Limit: id.Limit})
}

// rateOf looks up the parameters of a counter by its ID, and its rule if it has a record. The parameters are nil if this
// node does not know the limit. The counter's shard must be locked.
//
// With rate.from each client has its own rate, which the ID does not tell. The rate then comes from the Ask, if that carries
// one and asks for tokens. Otherwise, or if a is nil, it is the client's last known rate.
func (n *Node) rateOf(now limit.Instant, id estimate.ID, a *Ask) (*decide.Params, *record.Rule) {
	params := n.params(now, id.Limit, id.Variant)
	rule := n.ruleOf(id)
	requests := limit.Amount(0)
	if a != nil {
		requests = a.requests
	}
	isPerClient := rule != nil && rule.PerClient
	if params == nil || (!isPerClient && requests > 0 && requests != params.Requests()) {
		return n.rateDuringChange(now, id, requests)
	}
	if !isPerClient {
		return params, rule
	}
	if requests > 0 {
		rule = rule.With(requests, int(a.startDay))
	}
	hasCurrentTerms := requests > 0 && (a.Want != 0 || a.Demand != 0) // a mere report may be about an earlier plan
	if !hasCurrentTerms {
		rule = n.records.LastKnown(now, id.Key, rule)
	}
	return &rule.Params, rule
}

// rateDuringChange is rateOf for a message from a node with another version of the limit. If requests is not 0, it picks a rate
// that allows that number of requests, preferably the client's last rate. Failing that, the client keeps its last rate, and a
// new client gets the lowest rate.
func (n *Node) rateDuringChange(now limit.Instant, id estimate.ID, requests limit.Amount) (*decide.Params, *record.Rule) {
	lowest := n.params(now, id.Limit, 0)
	if lowest == nil {
		return nil, nil
	}
	last, lastRule := n.lastRate(now, id)
	if last != nil && (requests == 0 || last.Requests() == requests) {
		return last, lastRule
	}
	lowestID := estimate.ID{Limit: id.Limit}
	for other := lowestID; other.Variant <= maxVariant; other.Variant++ {
		switch params := n.params(now, other.Limit, other.Variant); {
		case params == nil: // there is no such override, or it has no rate
		case params.Requests() == requests:
			return params, n.ruleOf(other)
		case params.Burst() < lowest.Burst():
			lowest = params
			lowestID = other
		}
	}
	if last != nil {
		return last, lastRule
	}
	return lowest, n.ruleOf(lowestID)
}

// lastRate returns the rate of a counter's last request, or nil if this node knows of none.
func (n *Node) lastRate(now limit.Instant, id estimate.ID) (*decide.Params, *record.Rule) {
	if n.anyRuleOf(id) != nil {
		if rule := n.records.LatestRule(now, id.Key); rule != nil && rule.Exact {
			return &rule.Params, rule
		}
	} else if l := n.shardOf(id.Key).ledgers.find(id.Key); l != nil {
		return l.params, nil
	}
	return nil, nil
}
