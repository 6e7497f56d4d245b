// Package capability has the one table of what each front end gives a limit.
//
// A limit needs some features, such as the body of a request, and a front end gives some. The manager, the enforcers,
// kubectl sluice and docs/front-ends.md all compare the two here:
//
//	for f := range capability.ForwardAuth.Lacks(limit.Features()).All() {
//		warn(capability.ForwardAuth.Explain(limit.Name, f))
//	}
//
// Package test/frontends checks the table against the real proxies.
package capability

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// Feature is something that a limit can need from a front end. Several of them form a set, with the operator |.
type Feature uint16

// The features.
const (
	Request       Feature = 1 << iota // request.*, apart from the body
	Descriptors                       // descriptor[...]
	Address                           // source.address
	Identity                          // source.principal, source.namespace and source.serviceAccount
	Route                             // route.*
	Rule                              // route.rule
	Claims                            // jwt[...]
	Body                              // request.json[...]
	Response                          // a cost from response.* or usage.*
	Slots                             // inFlight
	NamedSlots                        // inFlight with slot, which a second call can return
	WaitForTokens                     // wait, with a rate
	WaitForSlot                       // wait, with inFlight
	RawHeaders                        // the client's own values of rawHeaders

	// Everything has all features.
	Everything Feature = 1<<iota - 1
)

// rawHeaders are the headers that a proxy removes or replaces when it asks with forward auth.
var rawHeaders = []string{"content-length", "upgrade", "x-forwarded-for"}

// Limit is what decides the features that a limit needs.
type Limit struct {
	Reads   expression.Reads
	Lookups expression.Lookups

	// These say which fields the limit has.
	InFlight, Slot, Wait bool
}

// Needs returns the features without which the limit cannot do what it says.
func (l Limit) Needs() (needs Feature) {
	add := func(f Feature, needed bool) {
		if needed {
			needs |= f
		}
	}
	add(Request, l.Reads.HTTP)
	add(Descriptors, l.Reads.Descriptor)
	add(Address, l.Lookups.Uses(expression.SourceAddress))
	add(Identity, l.Reads.Identity)
	add(Route, l.Reads.Route)
	add(Rule, l.Lookups.Uses(expression.RouteRule))
	add(Claims, l.Reads.JWT)
	add(Body, l.Reads.JSON)
	add(Response, l.Reads.AfterResponse())
	add(Slots, l.InFlight && !l.Slot)
	add(NamedSlots, l.InFlight && l.Slot)
	add(WaitForTokens, l.Wait && !l.InFlight)
	add(WaitForSlot, l.Wait && l.InFlight)
	headers, _ := l.Lookups.Names(expression.Header)
	add(RawHeaders, slices.ContainsFunc(headers, func(name string) bool { return slices.Contains(rawHeaders, name) }))
	return needs
}

// Has reports whether the set has any of some features.
func (f Feature) Has(some Feature) bool { return f&some != 0 }

// First returns the first feature of the set, or 0. A feature comes after those that it builds on.
func (f Feature) First() Feature { return f & -f }

// All returns each feature of the set.
func (f Feature) All() iter.Seq[Feature] {
	return func(yield func(Feature) bool) {
		for rest := f; rest != 0 && yield(rest.First()); {
			rest &^= rest.First()
		}
	}
}

// String returns the name of the set's first feature.
func (f Feature) String() string { return f.wording().name }

// Names returns the name of each feature of the set. The result is not nil.
func (f Feature) Names() []string {
	names := []string{}
	for one := range f.All() {
		names = append(names, one.String())
	}
	return names
}

// Named returns the set for a result of Names. It skips the names of later releases.
func Named(names []string) (set Feature) {
	for _, name := range names {
		for f := range Everything.All() {
			if f.String() == name {
				set |= f
			}
		}
	}
	return set
}

// wording has the parts of a message about a feature.
type wording struct {
	name    string
	limit   string // describes a limit that needs it
	calls   string // describes the calls that lack it
	effect  string
	instead string // another way to write the limit
}

func (f Feature) wording() wording {
	return [...]wording{
		{"request", "reads the request", "have only descriptors", "it never applies", "read descriptor instead"},
		{"descriptors", "reads descriptor", "have no descriptors", "it never applies", "read request.* instead"},
		{"address", "reads source.address", "lack the client's address", "all clients look alike", "read a header instead"},
		{"identity", "reads the client's identity", "have no verified client certificate", "all clients look alike", "read a header that your authentication sets"},
		{"route", "reads route", "name no route", "all routes look alike", "read request.host and request.path instead"},
		{"rule", "reads route.rule", "name no rule", "all rules look alike", "read request.path instead"},
		{"claims", "reads jwt", "have no verified claims", "each claim is empty", "read a header that your authentication sets"},
		{"body", "reads request.json", "have no body", "each field is empty and each condition on one is true", "read a header instead"},
		{"response", "reads response or usage", "end before the response", "it counts nothing", "write a cost that reads only the request"},
		{"slots", "has inFlight", "take no slots", "it limits nothing", "write rate instead of inFlight"},
		{"named slots", "has inFlight", "take no slots", "it limits nothing", "write rate instead of inFlight"},
		{"waiting for tokens", "has wait", "cannot wait", "it denies them at once", "remove wait"},
		{"waiting for a slot", "has wait", "cannot wait", "it denies them at once", "remove wait"},
		{
			"raw headers", "reads Content-Length, Upgrade or X-Forwarded-For", "lack the client's values of these headers", "it cannot see them",
			"read source.address for the client and the header sec-websocket-key for a WebSocket",
		},
	}[bits.TrailingZeros16(uint16(f))]
}
