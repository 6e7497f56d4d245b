package policy

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// headerIndex has the headers that the limits of a domain read.
type headerIndex struct {
	readers   []headerReader // sorted by name; a map would take 250 bytes for one header
	spellings headers.Spellings
}

// headerReader is a limit in mode Enforce that reads a header. The name is "" if the limit computes it.
type headerReader struct {
	name  string
	limit *CompiledLimit
}

func byHeader(a, b headerReader) int { return strings.Compare(a.name, b.name) }

// newHeaderIndex keeps the first reader of each header. It overwrites the list.
func newHeaderIndex(all, enforced expression.Lookups, readers []headerReader) *headerIndex {
	slices.SortStableFunc(readers, byHeader)
	readers = slices.CompactFunc(readers, func(a, b headerReader) bool { return a.name == b.name })
	names, _ := all.Names(expression.Header)
	enforcedNames, _ := enforced.Names(expression.Header)
	return &headerIndex{readers: slices.Clone(readers), spellings: headers.NewSpellings(names, enforcedNames)}
}

func (d *Domain) headerReaders() []headerReader {
	if d.headers == nil {
		return nil
	}
	return d.headers.readers
}

// ReadsHeaders reports whether any limit can read a header.
func (d *Domain) ReadsHeaders() bool { return d.headers != nil }

// EnforcesHeaders reports whether any limit in mode Enforce can read a header.
func (d *Domain) EnforcesHeaders() bool { return len(d.headerReaders()) > 0 }

// HeaderReader returns a limit in mode Enforce that can read a header, or nil. The name is in lower case.
func (d *Domain) HeaderReader(name string) *CompiledLimit {
	readers := d.headerReaders()
	for _, read := range [...]string{name, ""} {
		if at, found := slices.BinarySearchFunc(readers, headerReader{name: read}, byHeader); found {
			return readers[at].limit
		}
	}
	return nil
}

// RespelledHeaders returns the sorted names that limits spell out, and for which a request has a different value in another
// spelling, such as x_api_key for x-api-key. The conflicts are those of request.Repeater.
func (d *Domain) RespelledHeaders(sent request.Lookup, conflicts []string) (names []string) {
	if d.headers == nil || d.headers.spellings.IsEmpty() {
		return nil
	}
	switch all := sent.(type) {
	case headers.Speller:
		names = all.Respelled(&d.headers.spellings)
	case request.Values:
		for name, value := range all {
			names = d.headers.spellings.Append(names, name, value, all)
		}
	case request.Lister:
		names = d.respelledInList(all)
	}
	if len(names)+len(conflicts) > 0 {
		names = d.headers.spellings.AppendConflicts(names, conflicts)
		slices.Sort(names)
	}
	return names
}

// respelledInList is a function of its own, because the iterator moves its variables to the heap.
func (d *Domain) respelledInList(sent request.Lister) (names []string) {
	for name, value := range sent.All() {
		names = d.headers.spellings.Append(names, name, value, sent)
	}
	return names
}
