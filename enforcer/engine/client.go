package engine

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Look returns how a client of a limit is counted, and the reading of its counter. It changes
// nothing. Key has the values that identify the client. If the charge has Deny or Unlimited,
// there is no counter. Look returns false if the limit does not exist, or has a key with another
// number of values.
func (e *Engine) Look(now limit.Instant, name policy.Name, key []string) (match.Charge, decide.Reading, bool) {
	rules := e.rules.Load()
	c, ok := rules.client(name, key)
	if !ok || c.Deny || c.Unlimited {
		return c, decide.Reading{}, ok
	}
	return c, e.read(now, rules, c), true
}

// read returns the reading of the counter that a charge without a cost names.
func (e *Engine) read(now limit.Instant, rules *ruleset, c match.Charge) decide.Reading {
	s := newScratch()
	c.Descriptor = match.AllDescriptors
	s.rules, s.matched = rules, append(s.matched, c)
	e.peek(now, s)
	reading := s.results[0].reading
	e.mu.Lock()
	defer e.mu.Unlock()
	if owned, ok := e.gossip.Reading(now, c.Key); ok && owned.Remaining < reading.Remaining && rules.snapshot.Meters[c.Meter].Fair == nil {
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

// Kept returns the owner of a client's counter.
func (e *Engine) Kept(now limit.Instant, name policy.Name, key []string) (k Keeping) {
	rules := e.rules.Load()
	if c, ok := rules.client(name, key); ok {
		k.By = e.owner(rules, &c)
		if k.By != "" {
			k.Lent = e.lease.Leased(now, c.Key)
		}
	}
	return k
}

// owner returns the owner of a match's counter, as in Keeping.By.
func (e *Engine) owner(rules *ruleset, m *match.Charge) limit.NodeID {
	if m.Deny || m.Unlimited || m.Meter == match.OwnMeter {
		return ""
	}
	return e.backends[rules.kinds[m.Meter]].owner(rules, m)
}

// Fill refills the counter of a client, see account.Store.Fill. Its results are those of Look. In
// a pool, all nodes have to do this. Tokens that the client uses meanwhile may be refunded too.
func (e *Engine) Fill(now limit.Instant, name policy.Name, key []string) (match.Charge, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	rules := e.rules.Load()
	c, ok := rules.client(name, key)
	if ok && !c.Deny && !c.Unlimited {
		e.adjustLocked(now, idOf(c.Key, &rules.snapshot.Meters[c.Meter]), rules.refs[c.Meter], 0, reset)
		if ban := rules.bans[c.Limit]; ban != nil {
			e.records.LiftBan(now, c.Key, ban)
		}
	}
	return c, ok
}

// client returns how a client of a limit is counted. It returns false if there is no such limit.
func (rules *ruleset) client(name policy.Name, key []string) (match.Charge, bool) {
	if rules.snapshot == nil {
		return match.Charge{}, false
	}
	l := rules.snapshot.Limit(name)
	if l == nil || len(l.Key) != len(key) {
		return match.Charge{}, false
	}
	return match.ForClient(l, rules.seed, key), true
}
