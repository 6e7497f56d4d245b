package policy

import (
	"fmt"
	"net/netip"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// This file has the overrides with conditions. They select a plan: the counter is the same under all of them.

// plan has the conditions of an override.
type plan struct {
	when []*expression.Bool

	// strict means that the override admits less than the limit itself. Only then does it apply if a condition fails.
	strict bool
}

// compilePlan returns the plan of an override, or nil if it has no conditions.
func (c *compiler) compilePlan(f *faults, field string, out *CompiledLimit, o *Override, e *Exception) *plan {
	if len(o.When) == 0 {
		return nil
	}
	if len(o.When) > MaxWhen {
		f.add(field+".when", "%d expressions: use at most %d, or join some with &&", len(o.When), MaxWhen)
	}
	p := &plan{strict: c.isStricter(out, o, e)}
	for i, source := range o.When {
		at := fmt.Sprintf("%s.when[%d]", field, i)
		if when, err := c.expressions.bool(source); err != nil {
			f.addErr(at, err)
		} else {
			p.when = append(p.when, when)
			out.addRateReads(f, at, when.Reads())
		}
	}
	return p
}

// isStricter reports whether an override admits less than the limit's own rate, and in no respect more.
func (c *compiler) isStricter(out *CompiledLimit, o *Override, e *Exception) bool {
	switch {
	case e.Deny:
		return true
	case e.Unlimited, e.Quota == nil, e.From != nil:
		return false
	case o.hasShare():
		return o.Priority == PriorityLow && o.Weight <= 1 && o.Minimum == 0
	}
	own, its := out.Quota, e.Quota
	slower := float64(its.Requests)*float64(own.Per) <= float64(own.Requests)*float64(its.Per)
	return slower && its.Burst <= own.Burst
}

// addRateReads notes what an expression reads that only selects the rate. The limit still applies to a request that lacks these
// values: otherwise a client could escape it by leaving out its plan.
func (l *CompiledLimit) addRateReads(f *faults, field string, r expression.Reads) {
	if r.Descriptor && !l.Reads.Descriptor {
		f.add(field, "this reads a descriptor, but the limit applies to the request as a whole: read a descriptor in its key or when too")
	}
	l.Reads = l.Reads.Union(expression.Reads{JWT: r.JWT, Identity: r.Identity, Route: r.Route, JSON: r.JSON, Row: r.Row})
}

// DependsOnRequest reports whether the key of a client is not enough to find its rate.
func (l *CompiledLimit) DependsOnRequest() bool { return l.dependsOnRequest }

// Select returns the index of the first override that matches a request, or -1, and appends the failures of conditions. Parts
// are the values of the key. With a nil input all conditions fail, and none is appended.
func (l *CompiledLimit) Select(parts []string, in *expression.Input, failures []Failure) (int, []Failure) {
	o := l.overrides
	if o == nil {
		return -1, failures
	}
	first := o.at(parts)
	if o.hashedPlans {
		first, failures = o.selectHashed(parts, first, in, failures)
	}
	for _, at := range o.plans {
		if first >= 0 && first < at {
			break
		}
		if holds := false; o.all[at].matchClient(parts) {
			holds, failures = o.all[at].plan.holds(in, failures)
			if holds {
				return at, failures
			}
		}
	}
	return first, failures
}

func (p *plan) holds(in *expression.Input, failures []Failure) (bool, []Failure) {
	if in == nil {
		return p.strict, failures
	}
	for _, when := range p.when {
		holds, err := when.EvalWithBody(in)
		if err != nil {
			holds = p.strict
			failures = append(failures, Failure{when.Source(), err})
		}
		if !holds {
			return false, failures
		}
	}
	return true, failures
}

// matchClient compares the patterns of a plan, which may have none, with a key.
func (o *override) matchClient(parts []string) bool {
	if len(o.parts) == 0 {
		return true
	}
	var client [MaxKey]netip.Prefix
	for i, p := range o.parts {
		if p.network != nil && i < len(parts) {
			client[i] = networkOf(parts[i])
		}
	}
	return o.matchNetworks(parts, &client)
}

// Exception returns the effect of the override with an index.
func (l *CompiledLimit) Exception(at int) *Exception { return &l.overrides.all[at].exception }

// Selectors returns the patterns and the conditions of the override with an index.
func (l *CompiledLimit) Selectors(at int) (patterns, when []string) {
	o := &l.overrides.all[at]
	for _, p := range o.parts {
		patterns = append(patterns, p.String())
	}
	for _, e := range o.conditions() {
		when = append(when, e.Source())
	}
	return patterns, when
}

func (o *override) conditions() []*expression.Bool {
	if o.plan == nil {
		return nil
	}
	return o.plan.when
}

// ExceptionOf returns the effect of the override that counts with a Meter.Variant, or nil if there is none.
func (l *CompiledLimit) ExceptionOf(variant uint16) *Exception {
	if variant == 0 || int(variant) > len(l.overrides.list()) {
		return nil
	}
	if e := l.Exception(int(variant) - 1); !e.Deny && !e.Unlimited {
		return e
	}
	return nil
}

// HasExpression reports whether the limit has an expression with a source.
func (l *CompiledLimit) HasExpression(source string) bool {
	for _, e := range l.expressions() {
		if e.Source() == source {
			return true
		}
	}
	return false
}
