package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// Look returns a client's match for the named limit, and the reading of its counter, without charging anything. The values in
// key identify the client. The reading is empty if the match has Deny or Unlimited set. Look returns false if the limit does
// not exist, or if key has the wrong number of values.
func (e Inspector) Look(now limit.Instant, name policy.Name, key []string) (match.Charge, decide.Reading, bool) {
	return e.LookClient(now, &Client{Name: name, Key: key})
}

// LookClient is Look for a Client.
func (e Inspector) LookClient(now limit.Instant, client *Client) (match.Charge, decide.Reading, bool) {
	rules := e.meters.rules()
	a, ok := client.account(rules)
	c := e.chargeOfAccount(now, &a)
	if !ok || c.Deny || c.Unlimited {
		return c, decide.Reading{}, ok
	}
	return c, e.read(now, rules, c), true
}

// read returns what is left of the counter that c names, and charges nothing. The cost of c must be 0.
func (e *core) read(now limit.Instant, rules *ruleset.Rules, c match.Charge) decide.Reading {
	s := newScratch()
	c.Descriptor = match.AllDescriptors
	s.rules = rules
	s.matched = append(s.matched, c)
	e.peek(now, s)
	reading := s.results[0].reading
	e.mu.Lock()
	defer e.mu.Unlock()
	if owned, ok := e.gossip.Reading(now, c.Key); ok && owned.Remaining < reading.Remaining && rules.Snapshot.Meters[c.Meter].Fair == nil {
		reading = owned
	}
	return reading
}

// Keeping is the owner of a client's counter, for limits with exact sharing. Only the owner knows
// the count: other nodes have an old reading, or none. By is empty for other limits, and while
// the owner is unknown.
type Keeping struct {
	By   limit.NodeID
	Lent limit.Amount // tokens leased to other nodes, if By is this node; Look does not include them
}

// Kept returns which node owns a client's Exact counter and, if that is this node, how many tokens it has leased out.
func (e Inspector) Kept(now limit.Instant, name policy.Name, key []string) Keeping {
	return e.KeptClient(now, &Client{Name: name, Key: key})
}

// KeptClient is Kept for a Client.
func (e Inspector) KeptClient(now limit.Instant, client *Client) (k Keeping) {
	rules := e.meters.rules()
	if a, ok := client.account(rules); ok {
		c := a.charge
		k.By = e.backends.ownerOf(rules, &c)
		if k.By != "" {
			k.Lent = e.lease.Leased(now, exactCounterID(c.Key, &rules.Snapshot.Meters[c.Meter]).Key)
		}
	}
	return k
}

// Fill refills a client's counter and lifts the client's ban. It returns the client's match for the named limit, or false if
// the limit does not exist or key has the wrong number of values. Call Fill on every node of the pool. Tokens that the client
// uses in the meantime may be refunded too.
func (e Inspector) Fill(now limit.Instant, name policy.Name, key []string) (match.Charge, bool) {
	return e.FillClient(now, &Client{Name: name, Key: key})
}

// FillClient is Fill for a Client.
func (e Inspector) FillClient(now limit.Instant, client *Client) (match.Charge, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	rules := e.meters.rules()
	a, ok := client.account(rules)
	c := e.chargeOfAccount(now, &a)
	if ok && !c.Deny && !c.Unlimited {
		e.backends.adjustLocked(now, counterID(c.Key, &rules.Snapshot.Meters[c.Meter]), rules.Refs[c.Meter], 0, causeReset)
		if ban := rules.Bans[c.Limit]; ban != nil {
			e.records.LiftBan(now, c.Key, ban)
		}
	}
	return c, ok
}
