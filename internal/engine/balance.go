package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file says how much a client has used of a limit, and how much is left.

// Account is one client of one limit, under the policies that were in force when it was found.
type Account struct {
	rules  *ruleset.Rules
	charge match.Charge
	byKey  *policy.CompiledLimit // nil if a request has selected the rate

	count   hold.Ask     // of Engine.FetchSlots; zero before its first call
	counted bool         // the owner has answered
	inUse   limit.Amount // slots, according to that answer
}

// Record returns the key and the rule of the account's record. The rule is nil if it has none.
func (a *Account) Record() (limit.Key, *record.Rule) {
	if a.charge.Deny || a.charge.Unlimited {
		return limit.Key{}, nil
	}
	return a.charge.Key, a.rules.RuleFor(&a.charge)
}

// accountOf returns the account of a client of a limit. It returns false if there is no such limit.
func accountOf(rules *ruleset.Rules, name policy.Name, key []string) (Account, bool) {
	c, ok := rules.Client(name, key)
	if !ok {
		return Account{rules: rules}, false
	}
	return Account{rules: rules, charge: c, byKey: rules.Snapshot.Limit(name)}, true
}

// chargeOfAccount returns the counter and the rate of an account. An account that was looked up by key has no request to
// compute a per-client rate from, so it gets the client's last known rate.
func (e *core) chargeOfAccount(now limit.Instant, a *Account) match.Charge {
	if a.byKey != nil && a.byKey.DependsOnRequest() {
		latest := e.records.ClientRule(now, a.charge.Key)
		match.LastKnown(a.byKey, &a.charge, a.rules.Renumbered(latest))
	}
	return a.charge
}

// accountsOf returns the accounts of the matches of a request, each once. It omits limits that the caller sends. The account of
// a client's credits follows that of its quota.
func (e *core) accountsOf(now limit.Instant, rules *ruleset.Rules, matched []match.Charge) (all []Account) {
	seen := map[limit.Key]bool{}
	for _, c := range matched {
		hasCounter := !c.Deny && !c.Unlimited || c.OffersCredits()
		isDuplicate := hasCounter && seen[c.Key]
		if c.Own == nil && !isDuplicate {
			c.Cost = 0
			c.Slot = 0
			all = append(all, Account{rules: rules, charge: c})
			seen[c.Key] = true
			if c.OffersCredits() {
				e.deductRealCredits(now, &c.Credits)
				all = append(all, Account{rules: rules, charge: c.OnCredits()})
			}
		}
	}
	return all
}

// AccountOf returns the account of the client that the values in key identify. It returns false if the limit does not exist,
// or has a key with another number of values.
func (e Inspector) AccountOf(name policy.Name, key []string) (Account, bool) {
	return accountOf(e.meters.rules(), name, key)
}

// Accounts returns the accounts that a request would charge, each once. It omits limits that the caller sends. It
// returns false if the domain has no policy.
func (e Inspector) Accounts(req *request.Request) (all []Account, knownDomain bool) {
	all, knownDomain, _ = e.AccountsAt(0, req)
	return all, knownDomain
}

// AccountsAt returns the accounts that a request would charge at the time now, which matters to expressions that read
// period.start. It also reports whether the domain has a policy, and whether a lookup table that a limit needs is missing.
func (e *core) AccountsAt(now limit.Instant, req *request.Request) (all []Account, knownDomain, lacksTable bool) {
	s := newScratch()
	s.matcher.Now = now
	domain := s.domainOf(e.meters.rules(), req)
	if domain == nil {
		return nil, false, false
	}
	matched, _ := s.matcher.Match(domain, s.rules.Seed, req, nil)
	return e.accountsOf(now, s.rules, matched), true, s.matcher.WithoutTable > 0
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
		a.count = readAsk(now, c.Key, &a.rules.Snapshot.Meters[c.Meter])
	}
	e.holds.open(now)
	defer e.holds.close()
	result := e.holds.Do(now, a.count, holdWaiter(w))
	switch result {
	case hold.Waiting:
	case hold.NoAnswer:
		e.holds.Drop(a.count.Number)
	default:
		a.counted = true
		a.inUse = e.holds.InUse(a.count)
		result = hold.Done
	}
	return result
}

// Balance returns the balance of an account, and changes nothing. Call FetchSlots first. If the account has a record,
// fetch that too: see record.Node.Fetch.
func (e *Engine) Balance(now limit.Instant, a *Account) request.Balance {
	c := e.chargeOfAccount(now, a)
	b := request.Balance{Quota: c.Quota, Descriptor: c.Descriptor, Unlimited: c.Unlimited}
	b.Deny = c.Deny && !c.OffersCredits() // with a quota of 0, the credits decide
	if c.Deny || c.Unlimited {
		return b
	}
	var of record.Balance
	key, rule := a.Record()
	switch {
	case rule != nil:
		of = e.records.Balance(now, key, rule)
		of.ResetAfter = renewalOf(now, &rule.Params, &of.Reading)
	case a.counted:
		of.Remaining = max(0, a.rules.Snapshot.Meters[c.Meter].Params.Burst()-a.inUse)
	default:
		of.Reading = e.read(now, a.rules, c)
		b.Approximate = true
	}
	if rule == nil && !c.Quota.FairShare {
		of.Used = max(0, c.Quota.Burst-of.Remaining)
	}
	if ban := a.rules.Bans[c.Limit]; ban != nil {
		if left := e.records.Banned(now, c.Key, ban); left > 0 {
			of.Remaining = 0
			of.ResetAfter = max(of.ResetAfter, left)
		}
	}
	b.Used = of.Used
	b.Held = of.Held
	b.Left = of.Remaining
	if c.Quota.Credits {
		b.Left = min(b.Left, c.Quota.Burst) // no rule has the number 0
	} else if of.ResetAfter > 0 && !c.Quota.InFlight {
		b.ResetAt = now.Add(of.ResetAfter)
	}
	return b
}

// NextTokenIn returns how long the client of an account must wait for a token, or 0 if it has one. Like Balance, it needs the
// account's record.
func (e *Engine) NextTokenIn(now limit.Instant, a *Account) limit.Span {
	c := e.chargeOfAccount(now, a)
	if c.Deny || c.Unlimited {
		return 0
	}
	if key, rule := a.Record(); rule != nil {
		return e.records.Balance(now, key, rule).RetryAfter
	}
	return e.read(now, a.rules, c).RetryAfter
}
