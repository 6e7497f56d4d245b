package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Account is one client of one limit, under the policies that were in force when it was found.
type Account struct {
	rules  *ruleset.Rules
	charge match.Charge

	count   hold.Ask     // of FetchSlots; zero before its first call
	counted bool         // the owner has answered
	inUse   limit.Amount // slots, according to that answer
}

// Record returns the key and the rule of the account's record. The rule is nil if it has none.
func (a *Account) Record() (limit.Key, *record.Rule) {
	if a.charge.Deny || a.charge.Unlimited {
		return limit.Key{}, nil
	}
	return a.charge.Key, a.rules.RecordRules[a.charge.Meter]
}

// AccountOf returns the account of a client. Its arguments and its second result are those of Look.
func (e *Engine) AccountOf(name policy.Name, key []string) (Account, bool) {
	rules := e.meters.Rules()
	c, ok := rules.Client(name, key)
	return Account{rules: rules, charge: c}, ok
}

// Accounts returns the accounts that a request would charge, each once. It omits limits that the caller sends. It
// returns false if the domain has no policy.
func (e *Engine) Accounts(req *request.Request) (all []Account, knownDomain bool) {
	s := newScratch()
	domain := s.DomainOf(e.meters.Rules(), req)
	if domain == nil {
		return nil, false
	}
	matched, _ := s.matcher.Match(domain, s.Rules.Seed, req, nil)
	seen := map[limit.Key]bool{}
	for _, c := range slices.DeleteFunc(matched, func(c match.Charge) bool { return c.Own != nil }) {
		if c.Deny || c.Unlimited || !seen[c.Key] {
			c.Cost, c.Slot = 0, 0
			all, seen[c.Key] = append(all, Account{rules: s.Rules, charge: c}), true
		}
	}
	return all, true
}

// FetchSlots asks the owner how many slots an account has in use. The result is Done, also for an account without
// slots, or NoAnswer, or Waiting. In the last case, w is woken when FetchSlots should be called again. With a nil w the
// caller gives up.
func (e *Engine) FetchSlots(now limit.Instant, a *Account, w lease.Waiter) hold.Result {
	c := &a.charge
	if a.counted || c.Deny || c.Unlimited || !c.Quota.InFlight {
		return hold.Done
	}
	if a.count.Op == 0 {
		a.count = backend.ReadAsk(now, c.Key, &a.rules.Snapshot.Meters[c.Meter])
	}
	e.holds.Open(now)
	defer e.holds.Close()
	result := e.holds.Do(now, a.count, driver.Waiter(w))
	switch result {
	case hold.Waiting:
	case hold.NoAnswer:
		e.holds.Drop(a.count.Number)
	default:
		a.counted, a.inUse, result = true, e.holds.InUse(a.count), hold.Done
	}
	return result
}

// Balance returns the balance of an account, and changes nothing. Call FetchSlots first. If the account has a record,
// fetch that too: see record.Node.Fetch.
func (e *Engine) Balance(now limit.Instant, a *Account) request.Balance {
	c := &a.charge
	b := request.Balance{Quota: c.Quota, Descriptor: c.Descriptor, Deny: c.Deny, Unlimited: c.Unlimited}
	if c.Deny || c.Unlimited {
		return b
	}
	var of record.Balance
	key, rule := a.Record()
	switch {
	case rule != nil:
		of = e.records.Balance(now, key, rule)
	case a.counted:
		of.Remaining = max(0, a.rules.Snapshot.Meters[c.Meter].Params.Burst()-a.inUse)
	default:
		of.Reading, b.Approximate = e.read(now, a.rules, *c), true
	}
	if rule == nil && !c.Quota.FairShare {
		of.Used = max(0, c.Quota.Burst-of.Remaining)
	}
	if ban := a.rules.Bans[c.Limit]; ban != nil {
		if left := e.records.Banned(now, c.Key, ban); left > 0 {
			of.Remaining, of.ResetAfter = 0, max(of.ResetAfter, left)
		}
	}
	b.Used, b.Held, b.Left = of.Used, of.Held, of.Remaining
	if of.ResetAfter > 0 && !c.Quota.InFlight {
		b.ResetAt = now.Add(of.ResetAfter)
	}
	return b
}
