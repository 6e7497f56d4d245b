package policy

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// The credits of a quota are counted as a further limit, whose only window never ends. It has its own ID, meter, records and
// bills. No Domain lists it: a request matches the quota, and the engine turns to the credits if the quota has no room.
//
// In mode Shadow, that limit has another ID, so a trial spends no real credits.

// trialSuffix ends the name under which the credits of a limit in mode Shadow are billed.
const trialSuffix = ".shadow"

// CreditsName returns the name under which the credits of a limit are shown.
func CreditsName(name string) string { return name + request.CreditsSuffix }

// CountedLimits returns the limits of the policy, and after each one with credits the limit that counts them. Don't change the
// result.
func (p *Policy) CountedLimits() []Limit {
	if !p.HasCredits() {
		return p.Limits
	}
	var all []Limit
	for i := range p.Limits {
		l := &p.Limits[i]
		all = append(all, *l)
		if l.Credits != nil {
			all = append(all, *creditsLimit(p, l, l.Mode))
		}
	}
	return all
}

// HasCredits reports whether any limit of the policy has credits.
func (p *Policy) HasCredits() bool {
	return slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Credits != nil })
}

// CountsCredits reports whether CountedLimits has added the limit.
func (l *Limit) CountsCredits() bool { return l.Rate.Per == decide.Never.String() }

// creditsLimit returns the limit that counts the credits of l in a mode.
func creditsLimit(p *Policy, l *Limit, mode string) *Limit {
	counts := CountsName(p, l)
	counts.Limit += request.CreditsSuffix
	if mode == Shadow {
		counts.Limit += trialSuffix
	}
	return &Limit{
		Name: CreditsName(l.Name), Formerly: &FormerName{Policy: counts.Policy, Limit: counts.Limit},
		Key: l.Key, KeyVisibility: l.KeyVisibility, Algorithm: FixedWindow, Rate: Rate{Per: decide.Never.String()},
		Cost: l.Cost, Charge: l.Charge, Refunds: RefundsDeny, Mode: mode, Sharing: l.Sharing, OnUnreachable: l.OnUnreachable,
	}
}

// CompiledCredits is a compiled Limit.Credits.
type CompiledCredits struct {
	// Limit counts the credits. It has the expressions of Of, which is the quota.
	Limit, Of *CompiledLimit

	Bought *expression.Int
	Pack   *expression.String // may be nil

	// Real has the terms of the credits that count in mode Enforce. It is Limit.From, unless the limit is in mode Shadow.
	Real *From

	calendar *From // of the quota; nil unless Bought reads the period
}

// IsTrial reports whether the limit only pretends to spend the credits.
func (c *CompiledCredits) IsTrial() bool { return c.Real != c.Limit.From }

// columns returns those that say how many credits a client has.
func (c *CompiledCredits) columns() []string {
	if c.Pack == nil {
		return c.Bought.Columns().Columns
	}
	return slices.Concat(c.Bought.Columns().Columns, c.Pack.Columns().Columns)
}

// For returns the credits and the pack of a request, and appends its failures. Now is 0 if the time is unknown. A client whose
// expressions fail has no credits.
func (c *CompiledCredits) For(now limit.Instant, in *expression.Input, failures []Failure) (_ *Terms, pack string, _ []Failure) {
	if c.calendar != nil {
		day, _ := c.calendar.Day(in) // the quota reports that failure
		in.PeriodStart, in.Today = c.calendar.dates(now, day)
	}
	bought, err := c.Bought.EvalEmptyAsZero(in)
	if err == nil && (bought < 0 || bought > int64(decide.MaxFixedRequests)) {
		err = fmt.Errorf("the number is %d: use 0 to %d", bought, decide.MaxFixedRequests)
	}
	if err != nil {
		failures = append(failures, Failure{c.Bought.Source(), err})
		bought = 0
	}
	if c.Pack != nil {
		if pack, err = c.Pack.Eval(in); err != nil {
			failures = append(failures, Failure{c.Pack.Source(), err})
			bought = 0
		}
	}
	return c.Limit.From.Terms(limit.Amount(bought), 1), pack, failures
}

// compileCredits checks the credits of the limit that is being compiled, and adds their meter. Field is that of the limit.
func (c *compiler) compileCredits(f *faults, field string, out *CompiledLimit, p *Policy, l *Limit) {
	quota := c.snapshot.Meters[out.Meter]
	if l.Credits == nil || quota.Params == (decide.Params{}) {
		return
	}
	field += ".credits"
	checkCredits(f, field, l, &quota)
	credits := &CompiledCredits{Of: out, Bought: c.compileNumber(f, field+".bought", out, l.Credits.Bought)}
	credits.Pack = c.compilePack(f, field+".pack", l)
	if credits.Bought == nil {
		return
	}
	if credits.Bought.Reads().Period {
		credits.calendar = &From{Rule: record.NewRule(out.ID, 0, quota.Params, false), periods: new([maxStartDay]atomic.Pointer[period])}
		if out.From != nil {
			credits.calendar.StartDay = out.From.StartDay
		}
	}
	credits.Limit = c.addCreditsMeter(p, l)
	credits.Real = credits.Limit.From
	if l.Mode == Shadow {
		credits.Real = c.newFrom(LimitID(p, creditsLimit(p, l, Enforce)), &c.snapshot.Meters[credits.Limit.Meter])
	}
	out.Credits = credits
	out.dependsOnRequest = true
}

// checkCredits reports the fields of a limit that do not go with credits.
func checkCredits(f *faults, field string, l *Limit, quota *Meter) {
	switch {
	case l.Credits.Bought == "":
		f.add(field+".bought", "credits need the sum of the client's purchases: write an expression such as int(row['bought'])")
	case l.Algorithm != FixedWindow || l.InFlight != nil || quota.Params.Period() <= limit.Minute:
		f.add(field, "credits pay when a quota is used up: use algorithm FixedWindow with a period of more than a minute, or remove credits")
	case l.Sharing == "" || quota.Sharing == Local || quota.Cautious: // the engine asks no owner to approve credits
		f.add(field, "credits need one count for the whole pool: write sharing Exact or Gossip, without firstBurst")
	case l.Ban != "":
		f.add(field, "a client that has used up its quota either spends credits or is banned: remove ban or credits")
	case l.Scope == ScopeGlobal:
		f.add(field, "each pool could spend the same credits: remove scope Global or credits")
	case l.Refunds != RefundsDeny:
		f.add(field, "a negative cost does not say whether the quota or the credits have paid: write refunds: Deny")
	case !quota.KeyFromRow:
		f.add(field, "spent credits are kept for good, so clients must not choose their key: add spec.table, and read only its row in key, as in row['org']")
	}
}

// compilePack returns nil if the limit has no valid pack.
func (c *compiler) compilePack(f *faults, field string, l *Limit) *expression.String {
	if l.Credits.Pack == "" {
		return nil
	}
	pack, err := c.expressions.string(l.Credits.Pack)
	switch {
	case err != nil:
		f.addErr(field, err)
		return nil
	case pack.ReadsRequest() || pack.Reads().Period:
		f.add(field, "each new value refills the credits: read only the row, as in row['pack']")
	case len(l.Key) >= MaxKey:
		f.add(field, "the pack is a further part of the key: use at most %d expressions in key", MaxKey-1)
	}
	return pack
}

// addCreditsMeter adds the meter for the credits of l. The result has only the fields in which they differ from the quota.
func (c *compiler) addCreditsMeter(p *Policy, l *Limit) *CompiledLimit {
	written := creditsLimit(p, l, l.Mode)
	params, _ := decide.CalendarWindow(1, decide.Never) // each client has its own number
	out := &CompiledLimit{ID: LimitID(p, written)}
	out.Meter, out.Quota = c.meter(p, written, 0, params)
	out.Quota.Limit = l.Name
	out.Quota.Credits = true
	m := &c.snapshot.Meters[out.Meter]
	m.KeyFromRow = true
	m.From = c.newFrom(out.ID, m)
	out.From = m.From
	return out
}

// finishCredits gives the limit that counts the credits all other fields of its quota. Call it when the quota is complete.
func (c *compiler) finishCredits(quota *CompiledLimit) {
	if quota.Credits == nil {
		return
	}
	l := quota.Credits.Limit
	own := *l
	*l = *quota
	l.ID = own.ID
	l.Meter = own.Meter
	l.Quota = own.Quota
	l.From = own.From
	l.overrides = nil
	markQuotas(l, quota.Quota.OnDeny)
	if l.ReadsBody() {
		c.snapshot.addBodyReader(l)
	}
	c.snapshot.Credits = append(c.snapshot.Credits, quota.Credits)
}
