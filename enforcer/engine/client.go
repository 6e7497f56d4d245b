package engine

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/balance"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Look returns how a client of a limit is counted, and the reading of its counter. It changes
// nothing. Key has the values that identify the client. If the charge has Deny or Unlimited,
// there is no counter. Look returns false if the limit does not exist, or has a key with another
// number of values.
func (e *Engine) Look(now limit.Instant, name policy.Name, key []string) (match.Charge, decide.Reading, bool) {
	rules := e.meters.Rules()
	a, ok := balance.Of(rules, name, key)
	c := e.balances.Charge(now, &a)
	if !ok || c.Deny || c.Unlimited {
		return c, decide.Reading{}, ok
	}
	return c, e.read(now, rules, c), true
}

// read returns the reading of the counter that a charge without a cost names.
func (e *Engine) read(now limit.Instant, rules *ruleset.Rules, c match.Charge) decide.Reading {
	s := newScratch()
	c.Descriptor = match.AllDescriptors
	s.Rules, s.Matched = rules, append(s.Matched, c)
	e.peek(now, s)
	reading := s.Results[0].Reading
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

// Kept returns the owner of a client's counter.
func (e *Engine) Kept(now limit.Instant, name policy.Name, key []string) (k Keeping) {
	rules := e.meters.Rules()
	if c, ok := rules.Client(name, key); ok {
		k.By = e.backends.Owner(rules, &c)
		if k.By != "" {
			k.Lent = e.lease.Leased(now, meters.CounterOf(c.Key, &rules.Snapshot.Meters[c.Meter]).Key)
		}
	}
	return k
}

// Fill refills the counter of a client, see account.Store.Fill. Its results are those of Look. In
// a pool, all nodes have to do this. Tokens that the client uses meanwhile may be refunded too.
func (e *Engine) Fill(now limit.Instant, name policy.Name, key []string) (match.Charge, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	rules := e.meters.Rules()
	a, ok := balance.Of(rules, name, key)
	c := e.balances.Charge(now, &a)
	if ok && !c.Deny && !c.Unlimited {
		e.backends.AdjustLocked(now, meters.IDOf(c.Key, &rules.Snapshot.Meters[c.Meter]), rules.Refs[c.Meter], 0, backend.Reset)
		if ban := rules.Bans[c.Limit]; ban != nil {
			e.records.LiftBan(now, c.Key, ban)
		}
	}
	return c, ok
}

// Account is one client of one limit, under the policies that were in force when it was found.
type Account = balance.Account

// AccountOf returns the account of a client. Its arguments and its second result are those of Look.
func (e *Engine) AccountOf(name policy.Name, key []string) (Account, bool) {
	return balance.Of(e.meters.Rules(), name, key)
}

// Accounts returns the accounts that a request would charge, each once. It omits limits that the caller sends. It
// returns false if the domain has no policy.
func (e *Engine) Accounts(req *request.Request) (all []Account, knownDomain bool) {
	all, knownDomain, _ = e.AccountsAt(0, req)
	return all, knownDomain
}

// AccountsAt is Accounts for a time, which expressions that read period.start need. It also reports whether a table is missing.
func (e *Engine) AccountsAt(now limit.Instant, req *request.Request) (all []Account, knownDomain, lacksTable bool) {
	s := newScratch()
	s.matcher.Now = now
	domain := s.DomainOf(e.meters.Rules(), req)
	if domain == nil {
		return nil, false, false
	}
	matched, _ := s.matcher.Match(domain, s.Rules.Seed, req, nil)
	return balance.OfMatches(s.Rules, matched), true, s.matcher.WithoutTable > 0
}

// FetchSlots asks the owner how many slots an account has in use. The result is Done, also for an account without
// slots, or NoAnswer, or Waiting. In the last case, w is woken when FetchSlots should be called again. With a nil w the
// caller gives up.
func (e *Engine) FetchSlots(now limit.Instant, a *Account, w lease.Waiter) hold.Result {
	return e.balances.FetchSlots(now, a, w)
}

// Balance returns the balance of an account, and changes nothing. Call FetchSlots first. If the account has a record,
// fetch that too: see record.Node.Fetch.
func (e *Engine) Balance(now limit.Instant, a *Account) request.Balance {
	return e.balances.Read(now, a)
}
