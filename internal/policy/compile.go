package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/pricelist"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
)

// Bounds of a policy, as in the CRD. Compile checks them again, because a document may come
// from another program.
const (
	MaxLimits    = 64
	MaxWhen      = 16
	MaxKey       = 4
	MaxOverrides = 256
)

// Compile compiles a document into a Snapshot. It reports every invalid field of every policy
// as an *Error; Errors returns the list.
func Compile(d *Document) (*Snapshot, error) { return new(Compiler).Compile(d) }

// Compiler compiles documents one after another. It reuses the expressions that the last
// document had too, which makes it faster. The zero value is ready. It is not safe for
// concurrent use.
type Compiler struct {
	// Tables has the rows that the snapshots read. If it is nil, the first call of Compile makes a Set.
	Tables *table.Set

	// Now is the time by which overrides have ended. With 0, none has.
	Now limit.Instant

	expressions expressions
}

// Compile compiles a document, like the function Compile.
func (r *Compiler) Compile(d *Document) (*Snapshot, error) {
	digests := d.Digests()
	if r.Tables == nil {
		r.Tables = new(table.Set)
	}
	s := &Snapshot{Digest: digests.Document, Document: d, PolicyDigests: digests.Policies, Tables: r.Tables, domains: map[string]*Domain{}}
	s.Time = r.Now
	s.NextEnd = limit.Never
	r.expressions.begin()
	c := compiler{snapshot: s, expressions: &r.expressions, paused: d.Paused}
	var all []error
	order := make([]int, len(d.Policies))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return d.Policies[a].Compare(&d.Policies[b]) })
	for n, i := range order {
		p := &d.Policies[i]
		if n > 0 && p.Compare(&d.Policies[order[n-1]]) == 0 {
			all = append(all, &Error{Policy: p.String(), Field: "metadata.name", Message: "the document has two policies of this name"})
			continue
		}
		if n > 0 && p.Namespace != d.Policies[order[n-1]].Namespace {
			c.claims = nil
		}
		if err := c.add(p); err != nil {
			all = append(all, err)
		}
	}
	if err := errors.Join(all...); err != nil {
		return nil, err
	}
	for _, domain := range s.domains {
		domain.finish()
	}
	s.attached.finish(d.Routes)
	s.Meters = slices.Clone(s.Meters) // without spare capacity
	return s, nil
}

// add adds the compiled limits of a policy to the domain.
func (d *Domain) add(p *Policy, limits []*CompiledLimit) {
	d.Limits = append(d.Limits, limits...)
	d.refusesRefunds = d.refusesRefunds || slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Refunds == RefundsDeny })
}

// finish prepares the domain for requests. Call it when the domain has all its limits. The function join must combine
// all that it computes.
func (d *Domain) finish() {
	d.buildIndexes()
	d.collectLookups()
}

// CompilePolicy returns the errors that Compile would report for a policy.
func CompilePolicy(p *Policy) error {
	_, err := new(Measurer).Measure(p)
	return err
}

// compiler adds policies to a snapshot.
type compiler struct {
	snapshot    *Snapshot
	expressions *expressions
	policies    int32 // that were added before
	paused      bool

	// claims has the limits of the current namespace, by the names of their counts.
	claims map[Name]Name

	prices *pricelist.List // of the current policy, or nil
}

// add compiles a policy into the snapshot.
func (c *compiler) add(p *Policy) error {
	f := &faults{policy: p.String()}
	if p.Domain == "" {
		f.add("spec.domain", "a policy needs a domain")
	}
	if len(p.Limits) < 1 || len(p.Limits) > MaxLimits {
		f.add("spec.limits", "%d limits: use 1 to %d", len(p.Limits), MaxLimits)
		return f.err()
	}
	domain := c.snapshot.domains[p.Domain]
	if domain == nil {
		domain = &Domain{Name: p.Domain}
		c.snapshot.domains[p.Domain] = domain
	}
	c.selectTable(f, p)
	c.prices = compilePrices(f, p.Prices)
	limits := make([]*CompiledLimit, 0, len(p.Limits))
	for i := range p.Limits {
		l := &p.Limits[i]
		field := fmt.Sprintf("spec.limits[%d]", i)
		if slices.ContainsFunc(p.Limits[:i], func(o Limit) bool { return o.Name == l.Name }) {
			f.add(field+".name", "%q is the name of another limit of this policy: use another one", l.Name)
		} else {
			c.claimCounts(f, field, p, l)
		}
		if l.Mode != "" && l.Mode != Enforce && l.Mode != Shadow {
			f.add(field+".mode", "%q: use Enforce or Shadow", l.Mode)
		}
		if c.paused {
			limits = append(limits, c.pausedLimit(f, field, p, l))
		} else {
			limits = append(limits, c.limit(f, field, p, l))
		}
	}
	domain.add(p, limits)
	c.snapshot.attached.attach(f, p, limits)
	c.policies++
	return f.err()
}

func (c *compiler) limit(f *faults, field string, p *Policy, l *Limit) *CompiledLimit {
	out := &CompiledLimit{ID: LimitID(p, l), Group: 2*c.policies + 1, PlainKey: l.KeyVisibility == KeyPlain}
	if l.Mode == Shadow {
		out.Group++
	}
	switch {
	case l.Name == "":
		f.add(field+".name", "a limit needs a name")
	case l.Charge != "" && l.Charge != WhenAdmitted && l.Charge != Always:
		f.add(field+".charge", "%q: use WhenAdmitted or Always", l.Charge)
	case l.Refunds != "" && l.Refunds != RefundsAllow && l.Refunds != RefundsDeny:
		f.add(field+".refunds", "%q: use Allow or Deny", l.Refunds)
	}
	checkSharing(f, field, l)
	checkBan(f, field, l)
	checkScope(f, field, l)
	checkKeyVisibility(f, field, l)
	c.compileExpressions(f, field, out, p, l)
	c.snapshot.addQueue(out.ID, p, l)
	written := l
	l = withImpliedCharge(out, l)
	out.Meter, out.Quota = c.meter(p, l, 0, limitParams(f, field, l))
	c.snapshot.Meters[out.Meter].KeyFromRow = out.keyFromRow()
	if l.Algorithm == FairShare {
		c.divide(f, field, l, out.Meter)
	}
	countingReadsRow := out.Reads.Row
	out.From = c.compileFrom(f, field, out, l, l.Rate.From, out.Meter)
	out.dependsOnRequest = out.From != nil
	c.overrides(f, field, out, p, l)
	c.compileCredits(f, field, out, p, l)
	checkWait(f, field, out, written)
	c.noteTable(out, p, l, countingReadsRow)
	out.oneRate = out.overrides == nil && out.From == nil && out.Table == nil
	c.addThresholds(f, field, out, l)
	c.markResponseCost(out)
	lookups := out.Lookups()
	out.readsPath = lookups.Uses(expression.Path)
	out.features = capability.Limit{Reads: out.Reads, Lookups: lookups, InFlight: out.Quota.InFlight, Slot: out.Slot != nil, Wait: written.Wait != nil}.Needs()
	markQuotas(out, compileOnDeny(f, field, l.OnDeny))
	if out.ReadsBody() {
		c.snapshot.addBodyReader(out)
	}
	out.Work = out.work()
	out.Parameters, _ = lookups.Names(expression.Query)
	if warnings := c.mistakesIn(field, out, p, l); len(warnings) > 0 {
		out.warnings = &warnings
		c.snapshot.warned = append(c.snapshot.warned, out)
	}
	c.finishCredits(out)
	return out
}

func (c *compiler) overrides(f *faults, field string, out *CompiledLimit, p *Policy, l *Limit) {
	if len(l.Overrides) > MaxOverrides {
		f.add(field+".overrides", "%d overrides: use at most %d", len(l.Overrides), MaxOverrides)
		return
	}
	if len(l.Overrides) > 0 {
		out.overrides = &overrides{all: make([]override, 0, len(l.Overrides))}
	}
	for i := range l.Overrides {
		o := &l.Overrides[i]
		at := fmt.Sprintf("%s.overrides[%d]", field, i)
		if selectsAll := len(o.Key) == 0 && len(o.When) > 0; !selectsAll && (len(o.Key) != len(l.Key) || len(o.Key) == 0) {
			f.add(at+".key", "%d patterns for a key of %d parts: use one for each, '*' for a part that does not matter", len(o.Key), len(l.Key))
		}
		if e := c.override(f, at, out, p, l, i); len(o.Key) <= MaxKey {
			ended := c.hasEnded(f, at, o)
			e.Until = endOfRestriction(o, e.Quota, out.Quota)
			if ended && e.Meter > out.Meter {
				c.snapshot.noteEnd(e.Meter, o)
			}
			out.overrides.add(out.spelled(o), e, c.compilePlan(f, at, out, o, &e), ended)
			out.dependsOnRequest = out.dependsOnRequest || len(o.When) > 0 || e.From != nil
		}
	}
}

// override compiles the effect of the override with an index.
func (c *compiler) override(f *faults, field string, out *CompiledLimit, p *Policy, l *Limit, index int) Exception {
	o := &l.Overrides[index]
	variant := uint16(index + 1)
	e := Exception{Unlimited: o.Unlimited, Deny: o.Deny, ForgetsUsage: o.Unlimited}
	switch {
	case o.hasShare() && (l.Algorithm != FairShare || o.Unlimited || o.Deny):
		f.add(field, "weight, minimum and priority belong to algorithm FairShare, without unlimited and deny: remove them")
	case o.InFlight != nil && l.Algorithm == FairShare:
		f.add(field+".inFlight", "a client of algorithm FairShare has no slots of its own: use weight or minimum")
	case o.InFlight != nil && l.InFlight == nil:
		f.add(field+".inFlight", "the limit has a rate, not inFlight: use rate in the override too")
	case o.Rate != nil && l.InFlight != nil:
		f.add(field+".rate", "a limit with inFlight has no rates: use inFlight, unlimited: true or deny: true")
	case o.hasShare():
		e.Meter = c.classMeter(out.Meter, variant)
		e.Quota = out.Quota
	case o.InFlight != nil && !o.Unlimited && !o.Deny:
		timeout := c.snapshot.Meters[out.Meter].Params.Per()
		e.Meter, e.Quota = c.meter(p, l, variant, slotParams(f, field+".inFlight", o.InFlight.Requests, timeout))
	case o.Rate != nil && !o.Unlimited && !o.Deny:
		e.Meter, e.Quota = c.meter(p, l, variant, rateParams(f, field, l, *o.Rate, o.Burst))
		e.From = c.compileFrom(f, field, out, l, o.Rate.From, e.Meter)
		e.ForgetsUsage = e.Quota.Per > 0 && c.snapshot.Meters[e.Meter].Params.Period() <= limit.Minute
	case o.Rate == nil && o.InFlight == nil && o.Unlimited != o.Deny:
		e.Meter = out.Meter
		e.Quota = exceptionQuota(p, l, o.Unlimited)
	default:
		f.add(field, "an override needs exactly one of rate, inFlight, unlimited: true and deny: true")
	}
	return e
}

// meter adds a meter to the snapshot, and returns its index.
func (c *compiler) meter(p *Policy, l *Limit, variant uint16, params decide.Params) (int, *request.Quota) {
	if l.Charge == Always {
		params = params.ChargeAlways()
	}
	shadow := shadowQueueOf(l, params)
	if shadow != nil && l.InFlight == nil {
		params = shadow.bucket()
	}
	q := quota(p, l, &params)
	s := c.snapshot
	sharing, _ := sharingOf(l.Sharing)
	onUnreachable, _ := onUnreachableOf(l.OnUnreachable)
	if l.InFlight != nil && l.OnUnreachable == "" {
		onUnreachable = Deny
	}
	s.Meters = append(s.Meters, Meter{
		Limit: LimitID(p, l), Variant: variant, Params: params,
		Sharing: sharing, sharingUnset: l.Sharing == "", OnUnreachable: onUnreachable, OnUnreachableUnset: l.OnUnreachable == "",
		Cautious: l.FirstBurst == Share, OwnCost: l.Cost != "", InFlight: l.InFlight != nil, Quota: q,
		RefusesRefunds: l.Refunds == RefundsDeny, Ban: banOf(l), banTrial: banTrialOf(p, l, variant),
		Global: l.Scope == ScopeGlobal, PlainKey: l.KeyVisibility == KeyPlain,
		Waits: l.waits(), Shadow: shadow, ForAll: l.isForAll(),
	})
	if l.Wait != nil {
		s.Meters[len(s.Meters)-1].fewTurns = hasFewTurns(&params, l.Wait.rule().UpTo)
	}
	return len(s.Meters) - 1, q
}
