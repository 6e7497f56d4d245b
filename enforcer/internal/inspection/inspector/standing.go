package inspector

import (
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// Check sets the Standing of clients with a Handle. It asks the other enforcers for their records, and reads their rows.
func (i *Inspector) Check(clients []inspect.RecentClient) {
	e := i.Engine.Inspector()
	var found []*inspect.RecentClient
	var accounts []engine.Account
	for n := range clients {
		c := &clients[n]
		c.Unchecked = true
		if account, ok := e.AccountOfClient(&engine.Client{Name: policy.Name(c.Name), Handle: c.Handle}); ok {
			found = append(found, c)
			accounts = append(accounts, account)
		}
	}
	plans := e.PlansOf(i.Now(), accounts)
	balance := &call.Balance{Engine: i.Engine, Accounts: accounts}
	for _, plan := range plans {
		if plan.Credits != nil {
			balance.Accounts = append(balance.Accounts, *plan.Credits)
		}
	}
	if i.Runner.Run(nil, balance) != nil {
		return
	}
	ofCredits := balance.Result[len(accounts):]
	for n, c := range found {
		credits := limit.Amount(0)
		if plans[n].Credits != nil {
			credits = ofCredits[0].Left + ofCredits[0].Held
			ofCredits = ofCredits[1:]
		}
		c.Unchecked = false
		// Without a record, the enforcer that has denied the client knows more than this one.
		if b := &balance.Result[n]; !b.Approximate || !c.UsedUp {
			c.Standing = i.standingOf(&balance.Accounts[n], b, plans[n].Quota, credits)
		}
	}
}

// standingOf describes an account. The quota from its row may be nil.
func (i *Inspector) standingOf(a *engine.Account, b *request.Balance, fromRow *request.Quota, credits limit.Amount) (s inspect.Standing) {
	if b.Deny || b.Unlimited || b.Quota.InFlight || b.Quota.FairShare {
		return s
	}
	quota := b.Quota.Burst
	if fromRow != nil {
		quota = fromRow.Requests
	}
	now := i.Now()
	wait := i.Engine.NextTokenIn(now, a)
	_, rule := a.Record()
	if isLong := rule != nil && rule.IsLong() || wait >= limit.Minute; !isLong {
		return s
	}
	if !b.Approximate {
		s = inspect.Standing{Used: int64(b.Used), Quota: int64(quota), Credits: int64(credits)}
	}
	s.UsedUp = b.Used >= quota && credits <= 0
	switch {
	case !s.UsedUp || quota == 0:
	case wait > 0:
		s.UsedUpUntil = now.Add(wait).Time().UTC()
	default: // only the row has the lower quota so far
		s.UsedUpUntil = b.ResetTime()
	}
	return s
}
