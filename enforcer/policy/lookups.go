package policy

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/headers"
)

// Lookups returns the values of a request that the limits of the domain can read. No other value affects a decision.
// Don't change the result.
func (d *Domain) Lookups() expression.Lookups { return d.lookups }

// EnforcedLookups is like Lookups, without the limits in mode Shadow.
func (d *Domain) EnforcedLookups() expression.Lookups { return d.enforcedLookups }

// ReadsHeaders reports whether any limit can read a header.
func (d *Domain) ReadsHeaders() bool { return d.readsHeaders }

// EnforcesHeaders reports whether any limit in mode Enforce can read a header.
func (d *Domain) EnforcesHeaders() bool { return d.headerReaders != nil }

// HeaderReader returns a limit in mode Enforce that can read a header, or nil. The name is in lower case.
func (d *Domain) HeaderReader(name string) *CompiledLimit {
	if l := d.headerReaders[name]; l != nil {
		return l
	}
	return d.headerReaders[""]
}

// RespelledHeaders returns the sorted names that limits spell out, and for which a request has a different value in another
// spelling, such as x_api_key for x-api-key. The conflicts are those of request.Repeater.
func (d *Domain) RespelledHeaders(sent request.Lookup, conflicts []string) (names []string) {
	if d.spellings.IsEmpty() {
		return nil
	}
	switch all := sent.(type) {
	case headers.Speller:
		names = all.Respelled(&d.spellings)
	case request.Values:
		for name, value := range all {
			names = d.spellings.Append(names, name, value, all)
		}
	case request.Lister:
		names = d.respelledInList(all)
	}
	if len(names)+len(conflicts) > 0 {
		names = d.spellings.AppendConflicts(names, conflicts)
		slices.Sort(names)
	}
	return names
}

// respelledInList is a function of its own, because the iterator moves its variables to the heap.
func (d *Domain) respelledInList(sent request.Lister) (names []string) {
	for name, value := range sent.All() {
		names = d.spellings.Append(names, name, value, sent)
	}
	return names
}

// collectLookups notes what the limits read. Call it when the domain has all its limits.
func (d *Domain) collectLookups() {
	var all, enforced []expression.Lookup
	for _, l := range d.Limits {
		lookups := l.Lookups()
		all = append(all, lookups...)
		d.readsHeaders = d.readsHeaders || lookups.Uses(expression.Header)
		if l.Shadow() {
			continue
		}
		enforced = append(enforced, lookups...)
		for _, lookup := range lookups {
			if lookup.From == expression.Header && d.headerReaders[lookup.Name] == nil {
				if d.headerReaders == nil {
					d.headerReaders = map[string]*CompiledLimit{}
				}
				d.headerReaders[lookup.Name] = l
			}
		}
	}
	// Most limits read the same values, so the copies are much smaller.
	d.lookups, d.enforcedLookups = slices.Clone(expression.NewLookups(all)), slices.Clone(expression.NewLookups(enforced))
	names, _ := d.lookups.Names(expression.Header)
	enforcedNames, _ := d.enforcedLookups.Names(expression.Header)
	d.spellings = headers.NewSpellings(names, enforcedNames)
}

// Lookups returns the values of a request that the expressions of the limit can read.
func (l *CompiledLimit) Lookups() expression.Lookups {
	var all []expression.Lookup
	for _, e := range l.expressions() {
		all = append(all, e.Lookups()...)
	}
	return expression.NewLookups(all)
}

// KeyLookups returns the values of a request that identify a client of the limit.
func (l *CompiledLimit) KeyLookups() expression.Lookups {
	var all []expression.Lookup
	for _, key := range l.Key {
		all = append(all, key.Lookups()...)
	}
	return expression.NewLookups(all)
}
