package match

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// Finding says whether a limit applies to a request, and why.
type Finding struct {
	Limit *policy.CompiledLimit

	// Descriptor is the index of the descriptor that the limit was compared with, or
	// AllDescriptors.
	Descriptor int

	// Missing lists what the limit reads but the request does not have, as written in
	// expressions. If it is not empty, the limit does not apply, and When and Key are empty.
	Missing []string

	// Method and Path are the readings for which When and Key have their values. Each is "" for the usual one.
	Method, Path string

	// When has the value of every condition. If the limit applies, Key has the value of every
	// part of the key.
	When []Value[bool]
	Key  []Value[string]

	// Slot is the value that identifies the request among those in flight, or "" if the request has
	// none. It is nil for other limits.
	Slot *Value[string]

	// Pack is the value of credits.pack, or nil.
	Pack *Value[string]

	// Charge is the charge that Match would return, without its Key. It is nil if the limit does
	// not apply. Its Quota is that of the override, if one matched.
	Charge *Charge

	// Override is the index of the override that matched, or -1. Patterns is its key.
	Override int
	Patterns []string

	// OverrideWhen has the conditions of that override.
	OverrideWhen []string

	// Failures are those of the conditions of overrides, of rate.from, and of credits.
	Failures []policy.Failure

	// LacksCost means that a cost from the body has failed. Only Applied sets it.
	LacksCost bool

	// RowKey is the key of the row, or nil if the limit reads none. WithoutTable means that its table is missing.
	RowKey                 *Value[string]
	RowFound, WithoutTable bool
}

// Value is the value of an expression for a request. If the expression failed, Err has the
// reason, and Value is the value that is used instead.
type Value[T any] struct {
	Source string
	Value  T
	Err    error
}

const (
	// maxFindings bounds the memory of Explain for a request with many descriptors, and maxApplied the work of Applied.
	maxFindings = 20_000
	maxApplied  = 256
)

// Explain returns for every limit of a domain whether it applies to a request. The Findings
// with a Charge correspond to the result of Match, in the same order.
//
// A limit has a Finding for each key that it charges.
// Limits that read a descriptor have a Finding for each descriptor. If the request has none,
// they have one Finding in which the descriptor is missing. Explain skips descriptors with
// their own limit, and those after maxFindings. It has the budget of a call, but it also evaluates limits that
// a call skips, so it can use up that budget earlier.
func Explain(domain *policy.Domain, req *request.Request) []Finding { return ExplainAt(0, domain, req) }

// ExplainAt is Explain for a time, which expressions that read period.start need.
func ExplainAt(now limit.Instant, domain *policy.Domain, req *request.Request) []Finding {
	m := Matcher{Now: now, refuses: refusesInvalidCost(req)}
	m.init()
	var out []Finding
	each := func(perDescriptor bool, cost limit.Amount, descriptor int) {
		for _, l := range domain.Limits {
			if l.Reads.Descriptor == perDescriptor {
				out = append(out, m.explain(l, cost, descriptor)...)
			}
		}
	}
	m.beginRequest(domain, req.HTTP)
	each(false, req.Cost, AllDescriptors)
	if len(req.Descriptors) == 0 {
		each(true, req.Cost, AllDescriptors)
	}
	for i := range req.Descriptors {
		d := &req.Descriptors[i]
		m.in.Descriptor = d
		if d.Own == nil && len(out) < maxFindings {
			each(true, costOf(req, d), i)
		}
	}
	return out
}

// explain returns the Findings of one limit.
func (m *Matcher) explain(l *policy.CompiledLimit, cost limit.Amount, descriptor int) (all []Finding) {
	f := Finding{Limit: l, Descriptor: descriptor, Override: -1, Missing: missing(&m.in, &l.Reads)}
	if len(f.Missing) > 0 {
		return []Finding{f}
	}
	if !m.affords(&l.Work, nil) {
		return []Finding{m.explainFailed(f, cost)}
	}
	before := m.budget
	spent := m.spent
	m.spent = 0 // apply counts the same work again
	charges := m.apply(l, cost, descriptor, nil)
	after := m.budget
	for i := range max(1, len(charges)) {
		if i < len(charges) {
			f.Charge = &charges[i]
			m.findReading(l, cost, f.Charge, before)
		}
		m.budget = before
		m.spent = spent
		all = append(all, m.describe(f))
		m.readings.Reset()
		m.useSentPath()
	}
	m.budget = after
	return all
}

// findReading moves to the first reading that has the key and the rate of a charge. If the rate is that of another path than the
// key, it moves to the key, and keeps the override of the rate.
func (m *Matcher) findReading(l *policy.CompiledLimit, cost limit.Amount, c *Charge, budget expression.Budget) {
	hasKey := func(one *Charge) bool { return one.Key == c.Key }
	hasRate := func(one *Charge) bool { return !c.isStricter(one) }
	hasBoth := func(one *Charge) bool { return hasKey(one) && hasRate(one) || c.Doubt.Refuses() }
	seek := func(wanted func(*Charge) bool) bool { return m.seek(l, cost, c.Descriptor, budget, wanted) }
	if seek(hasBoth) || len(m.otherPaths(l)) == 0 {
		return
	}
	seek(hasRate)
	override := m.override
	failures := m.failures
	seek(hasKey)
	m.override = override
	m.failures = failures
}

// seek moves to the first reading whose charge is wanted, and reports whether there is one. Each reading gets the same budget.
func (m *Matcher) seek(l *policy.CompiledLimit, cost limit.Amount, descriptor int, budget expression.Budget, wanted func(*Charge) bool) bool {
	inThisPath := func() bool {
		m.readings.Reset()
		for range maxReadings {
			m.budget = budget
			m.override = -1
			m.failures = nil
			one := m.applyReading(l, cost, descriptor, nil)
			m.invalid = expression.Lookup{}
			if len(one) > 0 && wanted(&one[0]) {
				return true
			}
			if !m.readings.Next() {
				break
			}
		}
		return false
	}
	m.useSentPath()
	if inThisPath() {
		return true
	}
	for _, path := range m.otherPaths(l) {
		m.useOtherPath(path)
		if inThisPath() {
			return true
		}
	}
	m.useSentPath()
	return false
}

// describe adds the values of the current reading to a Finding.
func (m *Matcher) describe(f Finding) Finding {
	in := &m.in
	l := f.Limit
	if m.readsOtherPath() {
		f.Path = in.HTTP.Path
	}
	if t := l.Table; t != nil {
		key, err := t.Key.Eval(in)
		f.RowKey = &Value[string]{t.Key.Source(), strings.Clone(key), err}
		f.RowFound = in.Found(t.Table)
		f.WithoutTable = in.Lacks(t.Table)
	}
	for _, when := range l.When {
		holds, err := when.Eval(in)
		f.When = append(f.When, Value[bool]{when.Source(), holds || err != nil, err})
	}
	if f.Charge == nil {
		return f
	}
	if in.HTTP != nil {
		if method := (expression.Lookup{From: expression.Method}).Get(in); method != in.HTTP.Method {
			f.Method = method
		}
	}
	f.Key = m.keyOf(l)
	f.Charge.Key = limit.Key{}
	if l.Slot != nil {
		value, err := m.slotValue(l.Slot)
		m.spent += int64(len(value) / keyBytesPerStep)
		f.Slot = &Value[string]{l.Slot.Source(), strings.Clone(value), err}
	}
	if f.Charge.OffersCredits() && l.Credits.Pack != nil {
		value, err := l.Credits.Pack.Eval(in)
		f.Pack = &Value[string]{l.Credits.Pack.Source(), strings.Clone(value), err}
	}
	f.Failures = m.failures
	f.setOverride(m.override)
	return f
}

func (f *Finding) setOverride(at int) {
	f.Override = at
	if at >= 0 {
		f.Patterns, f.OverrideWhen = f.Limit.Selectors(at)
	}
}

// explainFailed completes the Finding of a limit that the call cannot afford.
func (m *Matcher) explainFailed(f Finding, cost limit.Amount) Finding {
	for _, when := range f.Limit.When {
		f.When = append(f.When, Value[bool]{when.Source(), true, expression.ErrBudget})
	}
	for _, key := range f.Limit.Key {
		f.Key = append(f.Key, Value[string]{key.Source(), "", expression.ErrBudget})
	}
	f.Charge = &m.applyFailed(f.Limit, cost, f.Descriptor, nil)[0]
	f.Charge.Key = limit.Key{}
	at, _ := f.Limit.Select(make([]string, len(f.Key)), nil, nil)
	f.setOverride(at)
	return f
}

// keyOf returns the parts of a limit's key.
func (m *Matcher) keyOf(l *policy.CompiledLimit) (parts []Value[string]) {
	for _, key := range l.Key {
		part, err := key.Eval(&m.in)
		parts = append(parts, Value[string]{key.Source(), strings.Clone(part), err}) // part is valid only until the input is reused
	}
	return parts
}

// Applied returns Findings for the first limits that apply to a request, with only Limit, Descriptor, Key, Charge, Failures and LacksCost. Unlike
// Explain it skips the limits that a call skips, so it can run for requests of clients.
func Applied(domain *policy.Domain, req *request.Request) []Finding { return AppliedAt(0, domain, req) }

// AppliedAt is Applied for a time, as in ExplainAt.
func AppliedAt(now limit.Instant, domain *policy.Domain, req *request.Request) (out []Finding) {
	m := Matcher{Now: now}
	charges, _ := m.Match(domain, Seed{}, req, nil)
	m.in.HTTP = req.HTTP
	m.in.Readings = nil
	m.budget = expression.Budget{}
	m.spent = 0
	for i := range charges[:min(len(charges), maxApplied)] {
		c := &charges[i]
		if c.Meter == OwnMeter || req.Counted != nil && req.Counted(c.Quota) {
			continue
		}
		if c.Descriptor != AllDescriptors {
			m.in.Descriptor = &req.Descriptors[c.Descriptor]
		}
		l := domain.Limits[slices.IndexFunc(domain.Limits, func(l *policy.CompiledLimit) bool { return l.ID == c.Limit })]
		if !m.affords(&l.Work, nil) {
			continue
		}
		f := Finding{Limit: l, Descriptor: c.Descriptor, Key: m.keyOf(l), Charge: c, Override: -1}
		for j := range f.Key {
			if c.Doubt.HasKey() {
				f.Key[j].Value = c.Doubt.Key[j]
			}
			m.parts = append(m.parts, f.Key[j].Value) // affords counts them
		}
		if l.DependsOnRequest() && (l.Table == nil || !m.in.Lacks(l.Table.Table)) {
			m.failures = nil
			m.complete(l, new(Charge))
			f.Failures = m.failures
		}
		if l.Cost != nil && l.Cost.Reads().JSON && c.Doubt == nil {
			_, err := l.Cost.Tokens(&m.in)
			f.LacksCost = err != nil
		}
		out = append(out, f)
	}
	return out
}

// missing lists what expressions read and the request does not have.
func missing(in *expression.Input, reads *expression.Reads) (all []string) {
	if reads.HTTP && in.HTTP == nil {
		all = append(all, "request")
	}
	if reads.Descriptor && in.Descriptor == nil && len(reads.Entries) == 0 {
		all = append(all, "descriptor")
	}
	for _, name := range reads.Entries {
		if !hasEntries(in.Descriptor, []string{name}) {
			all = append(all, "descriptor['"+name+"']")
		}
	}
	return all
}
