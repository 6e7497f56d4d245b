package attach

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// readsCache remembers what each policy reads, because finding out compiles its expressions.
type readsCache map[types.UID]*policyReads

type policyReads struct {
	generation int64
	used       bool // since the last sweep

	limits  []limitReads
	lookups expression.Lookups // of the limits that Traefik does not skip
}

// limitReads is what a limit needs of its front end.
type limitReads struct {
	name             string
	features         capability.Feature
	lookups          expression.Lookups
	claimsWithSpaces []string // see expression.Compiler.ClaimsWithSpaces
}

// of returns what a policy reads.
func (c *readsCache) of(p *v1alpha1.RateLimitPolicy) *policyReads {
	if len(p.Spec.Limits) == 0 { // the manager may load the limits of this generation later
		return &policyReads{}
	}
	if *c == nil {
		*c = readsCache{}
	}
	entry := (*c)[p.UID]
	if entry == nil || entry.generation != p.Generation {
		entry = &policyReads{generation: p.Generation}
		(*c)[p.UID] = entry
		table := tableOf(p)
		for i := range p.Spec.Limits {
			l := readsOf(&p.Spec.Limits[i], table)
			entry.limits = append(entry.limits, l)
			if !l.features.Has(capability.TraefikGateway.Skips) {
				entry.lookups = expression.NewLookups(append(entry.lookups, l.lookups...))
			}
		}
	}
	entry.used = true
	return entry
}

func (r *policyReads) readsRoute() bool {
	return slices.ContainsFunc(r.limits, func(l limitReads) bool { return l.features.Has(capability.Route) })
}

// readsHeader reports whether the policy may read a header for which selects is true.
func (r *policyReads) readsHeader(selects func(name string) bool) bool {
	names, all := r.lookups.Names(expression.Header)
	return all || slices.ContainsFunc(names, selects)
}

// changedBy returns a value that the policy reads and that a filter changes. It prefers one that is not a header.
func (r *policyReads) changedBy(c Changes, trustsHops bool) (expression.Lookup, bool) {
	changes := func(header string) bool {
		return slices.Contains(c.Headers, header) || slices.Contains(c.Headers, "") || header == "" && len(c.Headers) > 0
	}
	header := expression.Lookup{}
	for _, l := range r.lookups {
		switch {
		case c.Path && (l.From == expression.Path || l.From == expression.RawPath),
			slices.Contains(c.Headers, "host") && !c.Authenticates && (l.From == expression.Host || l == expression.Lookup{From: expression.Header, Name: "host"}),
			trustsHops && l.From == expression.SourceAddress && slices.Contains(c.Headers, "x-forwarded-for"):
			return l, true
		case l.From == expression.Header && changes(l.Name):
			header = l
		}
	}
	return header, header.From != 0
}

// sweep forgets the policies that were not asked about since the last sweep.
func (c *readsCache) sweep() {
	maps.DeleteFunc(*c, func(_ types.UID, e *policyReads) bool { return !e.used })
	for _, e := range *c {
		e.used = false
	}
}

// tableOf returns the table of a policy, without rows. It returns nil if the policy has none, or its key is invalid.
func tableOf(p *v1alpha1.RateLimitPolicy) *expression.Table {
	if p.Spec.Table == nil {
		return nil
	}
	compiler := expression.Compiler{DryRun: true}
	key, err := compiler.String(string(p.Spec.Table.Key))
	if err != nil {
		return nil
	}
	return &expression.Table{Key: key}
}

// readsOf returns what the expressions of a limit read. An expression with a row also reads what the table's key does.
// It skips invalid expressions, which the policy's own condition reports.
func readsOf(l *v1alpha1.Limit, table *expression.Table) limitReads {
	type reader interface {
		Source() string
		Reads() expression.Reads
		Lookups() expression.Lookups
	}
	compiler := expression.Compiler{DryRun: true, Table: table}
	all := capability.Limit{InFlight: l.InFlight != nil, Slot: l.InFlight != nil && l.InFlight.Slot != nil, Wait: l.Wait != nil}
	var claimsWithSpaces []string
	add := func(e reader, err error) {
		if err != nil {
			return
		}
		all.Reads = all.Reads.Union(e.Reads())
		all.Lookups = expression.NewLookups(append(all.Lookups, e.Lookups()...))
		if e.Reads().JWT {
			claimsWithSpaces = append(claimsWithSpaces, compiler.ClaimsWithSpaces(e.Source())...)
		}
	}
	conditions := slices.Clone(l.When)
	numbers := []v1alpha1.Expression{l.Rate.From.Requests, l.Rate.From.StartDay}
	if l.Cost != nil {
		numbers = append(numbers, *l.Cost)
	}
	if l.Credits != nil { // its pack reads only the row, like the key
		numbers = append(numbers, l.Credits.Bought)
	}
	for i := range l.Overrides {
		o := &l.Overrides[i]
		conditions = append(conditions, o.When...)
		if o.Rate != nil {
			numbers = append(numbers, o.Rate.From.Requests, o.Rate.From.StartDay)
		}
	}
	for _, source := range conditions {
		add(compiler.Bool(string(source)))
	}
	for _, source := range l.Key {
		add(compiler.String(string(source)))
	}
	for _, source := range numbers {
		if source != "" {
			add(compiler.Int(string(source)))
		}
	}
	return limitReads{l.Name, all.Needs(), all.Lookups, claimsWithSpaces}
}
