package policy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Budgets for the memory of policies in an enforcer, in bytes as in Size.Memory. Ten thousand ordinary policies fit into
// one namespace. An enforcer holds two documents while it loads one, and its default memory limit has 256 MiB beside that
// of its counters.
const (
	MaxExpressionMemory = 4 << 20
	MaxNamespaceMemory  = 90 << 20
	MaxPoolMemory       = 128 << 20
)

// MaxRoutesMemory is the budget for Document.Routes, in bytes as in Route.Memory. About eight thousand ordinary routes fit.
const MaxRoutesMemory = 8 << 20

// Budgets for Size.Rates.
const (
	MaxNamespaceRates = 24_000
	MaxPoolRates      = 36_000
)

// MaxCallCost is the budget of one call, in steps.
const MaxCallCost = expression.MaxCallCost

// Bytes that an enforcer keeps, in the document, the snapshot and the engine. TestMemoryIsNotUnderestimated in package
// engine compares them with the heap.
const (
	policyBytes   = 960 // with a domain of its own
	limitBytes    = 704
	overrideBytes = 320
	meterBytes    = 872
	ruleBytes     = 128  // the rule for the records of a meter
	fromBytes     = 1024 // with the dates of all start days
	fairBytes     = 384  // the capacity of algorithm FairShare
	tableBytes    = 256  // for each limit that reads a row
	onDenyBytes   = 128  // without its message
	partBytes     = 96   // an expression of a limit, a pattern of an override, or an entry that a limit reads
	requireBytes  = 448  // the maps of an index for one look-up
	valueBytes    = 96   // a value in these maps
	priceBytes    = 448  // an entry of a price list, with two nodes of its tree

	targetBytes = 896 // a target with a domain of its own
	memberBytes = 32  // a limit in the domain of a target
	lookupBytes = 160 // a value that such a limit reads
	routeBytes  = 352
	nameBytes   = 192 // Istio's name of a rule, for one hostname

	// jsonBytes is the least memory for each byte of JSON. So MaxPoolMemory also keeps a document that cannot be compressed below
	// MaxDocument, within its ConfigMaps, and within the 20 MiB of a message to a guest.
	jsonBytes = 7
)

// Size is what a policy needs from an enforcer.
type Size struct {
	// Memory is an upper bound on the bytes of the policy in an enforcer, without its counters.
	Memory int64

	// Rates counts the limits, their credits, and the overrides with a rate or share for a pattern. Each can have many clients, and then
	// takes kilobytes for its statistics and metrics.
	Rates int64

	// Largest is the highest memory of one expression, and LargestField the field of that expression.
	Largest      int64
	LargestField string

	// EveryCall is the cost of the limits that each call of the domain is checked against, for a request with short texts and
	// one descriptor. SomeCalls is the highest cost of further limits that an index selects together. Both are in steps.
	EveryCall, SomeCalls int64

	// Warnings has the first of the limits' Warnings, and counts the others.
	Warnings string

	headerLimits *[]headerLimit // for MixedSpellings; a pointer keeps sizes comparable
}

// Measurer checks and measures policies without spending their memory. The zero value is ready. It is not safe for
// concurrent use.
type Measurer struct{ expressions expressions }

// Measure returns the size of a policy, or the errors that Compile would report for it.
func (m *Measurer) Measure(p *Policy) (Size, error) {
	m.expressions.compiler.DryRun = true
	m.expressions.begin()
	c := compiler{snapshot: &Snapshot{domains: map[string]*Domain{}}, expressions: &m.expressions}
	if err := c.add(p); err != nil {
		return Size{}, err
	}
	s := Size{Memory: policyBytes + meterBytes*int64(len(c.snapshot.Meters)) + targetBytes*int64(len(p.Targets))}
	for i := range c.snapshot.Meters {
		s.Memory += c.snapshot.Meters[i].extraMemory()
	}
	for i := range p.Prices {
		s.Memory += priceBytes + 2*int64(len(p.Prices[i].Model)) // the tree may have a copy in lower case
	}
	counted := map[any]bool{}
	selected := map[string]int64{}
	var warnings []string
	var headerLimits []headerLimit
	for i, l := range c.snapshot.domains[p.Domain].Limits {
		headerLimits = appendHeaderLimit(headerLimits, p, l)
		warnings = append(warnings, l.Warnings()...)
		cost := s.addLimit(l, i, counted)
		if len(p.Targets) > 0 {
			s.Memory += int64(len(p.Targets)) * (memberBytes + l.indexMemory() + lookupBytes*int64(len(l.Lookups())))
		}
		if by := l.selector(); by == "" {
			s.EveryCall += cost
		} else {
			selected[by] += cost
			s.SomeCalls = max(s.SomeCalls, selected[by])
		}
	}
	if headerLimits != nil {
		s.headerLimits = &headerLimits
	}
	s.Warnings = strings.Join(warnings[:min(len(warnings), maxWarnings)], "; ")
	if len(warnings) > maxWarnings {
		s.Warnings += fmt.Sprintf("; and %d more", len(warnings)-maxWarnings)
	}
	text, _ := json.Marshal(p) // JSON can represent all its types
	s.Memory = max(s.Memory+int64(len(text)), jsonBytes*int64(len(text)))
	return s, nil
}

// extraMemory returns the bytes that a meter needs beyond meterBytes.
func (m *Meter) extraMemory() (bytes int64) {
	if record.Covers(&m.Params) {
		bytes += ruleBytes
	}
	if m.From != nil {
		bytes += fromBytes
	}
	return bytes
}

// addLimit adds the memory of the limit with an index, and returns its cost. Limits share equal expressions, so counted has
// those that s includes already.
func (s *Size) addLimit(l *CompiledLimit, index int, counted map[any]bool) (cost int64) {
	s.Memory += limitBytes + partBytes*int64(len(l.Reads.Entries)) + int64(len(l.overrides.list()))*(overrideBytes+partBytes*int64(len(l.Key)))
	if l.Quota.OnDeny != nil {
		s.Memory += onDenyBytes
	}
	if l.Quota.FairShare {
		s.Memory += fairBytes
	}
	if l.Table != nil {
		s.Memory += tableBytes + l.Table.Key.Size().Memory
	}
	s.Rates++
	if l.Credits != nil {
		s.Memory += limitBytes + fromBytes
		s.Rates++
	}
	for _, at := range l.overrides.compared() {
		if e := l.overrides.all[at].exception; !e.Deny && !e.Unlimited {
			s.Rates++
		}
	}
	for _, o := range l.overrides.list() {
		for _, p := range o.parts {
			s.Memory += 2 * int64(len(p.text)) // the key in the map, and what the allocator adds to both
		}
	}
	for _, w := range l.Warnings() {
		s.Memory += partBytes + 2*int64(len(w)) // the expression has the text too
	}
	s.Memory += l.indexMemory()
	for field, e := range l.expressions() {
		size := e.Size()
		s.Memory += partBytes
		if !counted[e] {
			counted[e] = true
			s.Memory += size.Memory
		}
		if size.Memory > s.Largest {
			s.Largest = size.Memory
			s.LargestField = fmt.Sprintf("spec.limits[%d].%s", index, field)
		}
		cost += size.Typical
	}
	return cost + l.Work.Fixed
}

// indexMemory returns the bytes of the limit in the index of one domain.
func (l *CompiledLimit) indexMemory() int64 {
	mostValues := -1 // the index has one requirement of each limit
	for _, r := range requirements(l) {
		mostValues = max(mostValues, len(r.Values))
	}
	if mostValues < 0 && len(l.Reads.Entries) == 0 {
		return 0
	}
	return requireBytes + valueBytes*int64(mostValues)
}

// Memory is an upper bound on the bytes of the route in an enforcer.
func (r *Route) Memory() int64 {
	text, _ := json.Marshal(r) // JSON can represent all its types
	names := len(r.Rules) * (nameBytes*max(1, len(r.Hostnames)) + len(r.Namespace) + len(r.Name))
	return int64(max(routeBytes+2*len(text)+names+valueBytes*len(r.Matches), jsonBytes*len(text)))
}

// sized is an expression of any type.
type sized interface {
	Columns() table.Reads
	Size() expression.Size
	Mistake() *expression.Error
	Lookups() expression.Lookups
	Source() string
}

// field is the place of an expression in a limit. Index is -1 if the field is not a list.
type field struct {
	name  string
	index int
}

func (f field) String() string {
	if f.index < 0 {
		return f.name
	}
	return fmt.Sprintf("%s[%d]", f.name, f.index)
}

// expressions yields all expressions of a limit.
func (l *CompiledLimit) expressions() iter.Seq2[field, sized] {
	return func(yield func(field, sized) bool) {
		more := true
		for i, e := range l.When {
			more = more && yield(field{"when", i}, e)
		}
		for i, e := range l.Key {
			more = more && yield(field{"key", i}, e)
		}
		if cost := cmp.Or(l.Cost, l.ResponseCost); more && cost != nil {
			more = yield(field{"cost", -1}, cost)
		}
		if more && l.Slot != nil {
			more = yield(field{"inFlight.slot", -1}, l.Slot)
		}
		if more && l.dependsOnRequest {
			l.rateExpressions(yield)
		}
	}
}

// rateExpressions yields the expressions that select the rate of a client.
func (l *CompiledLimit) rateExpressions(yield func(field, sized) bool) {
	more := true
	yieldFrom := func(prefix string, from *From) {
		if from != nil && from.Requests != nil {
			more = more && yield(field{prefix + "rate.from.requests", -1}, from.Requests)
		}
		if from != nil && from.StartDay != nil {
			more = more && yield(field{prefix + "rate.from.startDay", -1}, from.StartDay)
		}
	}
	yieldFrom("", l.From)
	if c := l.Credits; c != nil {
		more = more && yield(field{"credits.bought", -1}, c.Bought)
		more = more && (c.Pack == nil || yield(field{"credits.pack", -1}, c.Pack))
	}
	for at := range l.overrides.list() {
		o := &l.overrides.all[at]
		prefix := fmt.Sprintf("overrides[%d].", at)
		for i, e := range o.conditions() {
			more = more && yield(field{prefix + "when", i}, e)
		}
		yieldFrom(prefix, o.exception.From)
	}
}

// work returns the value for CompiledLimit.Work.
func (l *CompiledLimit) work() expression.Cost {
	const limitSteps, patternSteps = 16, 2
	c := expression.Cost{
		Fixed:   limitSteps + patternSteps*int64(len(l.overrides.compared())),
		Entries: int32(len(l.Reads.Entries)),
	}
	for _, e := range l.expressions() {
		c.Add(e.Size().Cost)
	}
	return c
}

// selector returns a text that is equal for limits that the same requests select, or "" if no index can skip the limit.
func (l *CompiledLimit) selector() (text string) {
	for _, r := range requirements(l) {
		text += fmt.Sprint(*r)
	}
	if text == "" && len(l.Reads.Entries) > 0 {
		return l.Reads.Entries[0]
	}
	return text
}
