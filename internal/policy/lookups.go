package policy

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// Lookups returns the values of a request that the limits of the domain can read. No other value affects a decision.
// Don't change the result.
func (d *Domain) Lookups() expression.Lookups { return d.lookups }

// EnforcedLookups is like Lookups, without the limits in mode Shadow.
func (d *Domain) EnforcedLookups() expression.Lookups { return d.enforcedLookups }

// collectLookups notes what the limits read. Call it when the domain has all its limits.
func (d *Domain) collectLookups() {
	var all, enforced []expression.Lookup
	var readers []headerReader
	for _, l := range d.Limits {
		lookups := l.Lookups().WithMethodOverrides()
		all = append(all, lookups...)
		if l.Shadow() {
			continue
		}
		enforced = append(enforced, lookups...)
		for _, lookup := range lookups {
			if lookup.From == expression.Header {
				readers = append(readers, headerReader{lookup.Name, l})
			}
		}
	}
	d.setLookups(all, enforced, readers)
}

// setLookups stores what the limits read, and all that follows from it. The lists may have repetitions.
func (d *Domain) setLookups(all, enforced []expression.Lookup, readers []headerReader) {
	// Most limits read the same values, so the copies are much smaller.
	d.lookups, d.enforcedLookups = slices.Clone(expression.NewLookups(all)), slices.Clone(expression.NewLookups(enforced))
	if d.lookups.Uses(expression.Header) {
		d.headers = newHeaderIndex(d.lookups, d.enforcedLookups, readers)
	}
}

// Lookups returns the values of a request that the expressions of the limit can read.
func (l *CompiledLimit) Lookups() expression.Lookups {
	var all []expression.Lookup
	for _, e := range l.expressions() {
		all = append(all, e.Lookups()...)
	}
	return expression.NewLookups(all)
}

// ReadsPath reports whether Lookups has request.path. Unlike Lookups, it is cheap enough for each request.
func (l *CompiledLimit) ReadsPath() bool { return l.readsPath }

// KeyLookups returns the values of a request that identify a client of the limit.
func (l *CompiledLimit) KeyLookups() expression.Lookups {
	var all []expression.Lookup
	for _, key := range l.Key {
		all = append(all, key.Lookups()...)
	}
	return expression.NewLookups(all)
}
