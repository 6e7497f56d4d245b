package engine

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// This file shows and resets credits for operators.

// insightOf describes match i of a dry run. If the match has credits, it makes the verdict v describe only the quota's tokens.
func (e *core) insightOf(now limit.Instant, s *scratch, i int, v *request.Verdict) request.Insight {
	m := &s.matched[i]
	if m.Credits.From == nil {
		return request.Insight{Owner: e.backends.ownerOf(s.rules, m)}
	}
	var insight request.Insight
	credits := *m
	if m.PaysFor == nil {
		insight.Owner = e.backends.ownerOf(s.rules, m)
		credits = m.OnCredits()
	} else {
		v.Quota = m.PaysFor
		v.Remaining = 0
	}
	c := &request.CreditsInsight{Bought: m.Credits.Bought()}
	c.Needed = m.PaysFor != nil || m.Deny || s.results[s.results[i].first].needsCredits
	if c.Bought > 0 {
		c.Owner = e.backends.ownerOf(s.rules, &credits)
		c.Left = e.backends.tokensLeft(now, s.rules, &credits)
		c.Enough = c.Left >= s.neededTokens(m)
		c.Needed = c.Needed || !m.Awaited && m.Cost <= c.Left && m.Cost > e.backends.tokensLeft(now, s.rules, m)
	}
	insight.Credits = c
	return insight
}

// CreditsOf returns the account of the credits that a client's row gives it now, and the plan in that row. The client names a
// quota, or its credits. CreditsOf may read the whole table. It returns false if the limit has no credits, or if no row belongs to
// the client.
func (e Inspector) CreditsOf(now limit.Instant, client Client) (_ Account, _ match.Plan, found bool) {
	rules := e.meters.rules()
	client.Name.Limit = strings.TrimSuffix(client.Name.Limit, request.CreditsSuffix)
	quota, ok := client.account(rules)
	if !ok || quota.byKey.Credits == nil {
		return Account{}, match.Plan{}, false
	}
	l := quota.byKey
	counter := quota.charge.Key
	if client.Handle == "" { // an override without a counter has no key
		counter = match.Hash(rules.Seed, l.ID, client.Key)
	}
	plan, found := match.PlansInTable(now, l, rules.Seed, counter)[counter]
	if !found {
		return Account{}, match.Plan{}, false
	}
	return e.creditsOfPlan(now, rules, l, &plan), plan, true
}

// Plan is what its row gives a client now. The last request of the client may have found another row.
type Plan struct {
	Quota   *request.Quota // see match.Plan
	Credits *Account       // nil unless the limit has credits
}

// PlansOf returns the Plan of each account from AccountOfClient, which is zero without a row. It may read each table once for
// each limit.
func (e Inspector) PlansOf(now limit.Instant, accounts []Account) []Plan {
	counters := map[*policy.CompiledLimit][]limit.Key{}
	for i := range accounts {
		if l := accounts[i].byKey; l.Table != nil && (l.Credits != nil || l.DependsOnRequest()) {
			counters[l] = append(counters[l], accounts[i].charge.Key)
		}
	}
	found := map[*policy.CompiledLimit]map[limit.Key]match.Plan{}
	plans := make([]Plan, len(accounts))
	for i := range accounts {
		a := &accounts[i]
		if keys := counters[a.byKey]; keys != nil {
			found[a.byKey] = match.PlansInTable(now, a.byKey, a.rules.Seed, keys...)
			delete(counters, a.byKey)
		}
		plan := found[a.byKey][a.charge.Key]
		plans[i].Quota = plan.Quota
		if plan.Credits.From != nil {
			plans[i].Credits = new(e.creditsOfPlan(now, a.rules, a.byKey, &plan))
		}
	}
	return plans
}

func (e *core) creditsOfPlan(now limit.Instant, rules *ruleset.Rules, l *policy.CompiledLimit, plan *match.Plan) Account {
	c := match.Charge{Quota: l.Quota, Descriptor: match.AllDescriptors, Credits: plan.Credits}
	e.deductRealCredits(now, &c.Credits)
	credits := Account{rules: rules, charge: c.OnCredits()}
	if l.Credits.Bought.ReadsRequest() {
		credits.byKey = l.Credits.Limit
	}
	return credits
}

// Refill voids all that was spent of the credits from CreditsOf. Call it on every node of the pool.
func (e Inspector) Refill(now limit.Instant, credits *Account) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := &credits.charge
	e.backends.adjustLocked(now, counterID(c.Key, &credits.rules.Snapshot.Meters[c.Meter]), credits.rules.Refs[c.Meter], 0, causeReset)
}
