// Package balance says how much a client has used of a limit, and how much is left.
package balance

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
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
	byKey  *policy.CompiledLimit // nil if a request has selected the rate

	count   hold.Ask     // of Reader.FetchSlots; zero before its first call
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

// Of returns the account of a client of a limit. It returns false if there is no such limit.
func Of(rules *ruleset.Rules, name policy.Name, key []string) (Account, bool) {
	c, ok := rules.Client(name, key)
	if !ok {
		return Account{rules: rules}, false
	}
	return Account{rules: rules, charge: c, byKey: rules.Snapshot.Limit(name)}, true
}

// Charge returns how the client is counted. Without a request, that is by the rate that it last had, as far as this node knows.
func (r *Reader) Charge(now limit.Instant, a *Account) match.Charge {
	if a.byKey != nil && a.byKey.DependsOnRequest() {
		match.LastKnown(a.byKey, &a.charge, r.Records.LatestRule(now, a.charge.Key))
	}
	return a.charge
}

// OfMatches returns the accounts of the matches of a request, each once. It omits limits that the caller sends.
func OfMatches(rules *ruleset.Rules, matched []match.Charge) (all []Account) {
	seen := map[limit.Key]bool{}
	for _, c := range matched {
		if c.Own == nil && (c.Deny || c.Unlimited || !seen[c.Key]) {
			c.Cost, c.Slot = 0, 0
			all, seen[c.Key] = append(all, Account{rules: rules, charge: c}), true
		}
	}
	return all
}

// Reader reads balances. It is safe for concurrent use.
type Reader struct {
	Records *record.Node
	Holds   *driver.Holds

	// Estimate returns the reading of a counter without a record, as far as this node knows.
	Estimate func(limit.Instant, *ruleset.Rules, match.Charge) decide.Reading
}

// FetchSlots asks the owner how many slots an account has in use. It returns Done, Waiting or NoAnswer.
func (r *Reader) FetchSlots(now limit.Instant, a *Account, w lease.Waiter) hold.Result {
	c := &a.charge
	if a.counted || c.Deny || c.Unlimited || !c.Quota.InFlight {
		return hold.Done
	}
	if a.count.Op == 0 {
		a.count = backend.ReadAsk(now, c.Key, &a.rules.Snapshot.Meters[c.Meter])
	}
	r.Holds.Open(now)
	defer r.Holds.Close()
	result := r.Holds.Do(now, a.count, driver.Waiter(w))
	switch result {
	case hold.Waiting:
	case hold.NoAnswer:
		r.Holds.Drop(a.count.Number)
	default:
		a.counted, a.inUse, result = true, r.Holds.InUse(a.count), hold.Done
	}
	return result
}

// Read returns the balance of an account, and changes nothing. Fetch its slots and its record first.
func (r *Reader) Read(now limit.Instant, a *Account) request.Balance {
	c := r.Charge(now, a)
	b := request.Balance{Quota: c.Quota, Descriptor: c.Descriptor, Deny: c.Deny, Unlimited: c.Unlimited}
	if c.Deny || c.Unlimited {
		return b
	}
	var of record.Balance
	key, rule := a.Record()
	switch {
	case rule != nil:
		of = r.Records.Balance(now, key, rule)
	case a.counted:
		of.Remaining = max(0, a.rules.Snapshot.Meters[c.Meter].Params.Burst()-a.inUse)
	default:
		of.Reading, b.Approximate = r.Estimate(now, a.rules, c), true
	}
	if rule == nil && !c.Quota.FairShare {
		of.Used = max(0, c.Quota.Burst-of.Remaining)
	}
	if ban := a.rules.Bans[c.Limit]; ban != nil {
		if left := r.Records.Banned(now, c.Key, ban); left > 0 {
			of.Remaining, of.ResetAfter = 0, max(of.ResetAfter, left)
		}
	}
	b.Used, b.Held, b.Left = of.Used, of.Held, of.Remaining
	if of.ResetAfter > 0 && !c.Quota.InFlight {
		b.ResetAt = now.Add(of.ResetAfter)
	}
	return b
}
