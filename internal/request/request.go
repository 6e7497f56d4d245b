// Package request defines the Request that every front end creates, and the Answer that it
// translates into its protocol. Both are independent of the protocol.
package request

import (
	"iter"
	"maps"

	"github.com/sluice-dev/sluice/internal/limit"
)

// MaxDescriptors is the highest number of descriptors in one Request. Front ends reject longer
// lists before they create a Request. Envoy Gateway sends up to 256, one for each rule of a
// route.
const MaxDescriptors = 1024

// MaxDomain is the highest length of a domain in bytes: that of the default NAMESPACE.NAME.
// Front ends reject longer ones.
const MaxDomain = 63 + 1 + 253

// Request asks whether something with a given cost is within the limits. The zero value asks
// for one token in the domain "". You may reuse a Request after Decide, which keeps no
// reference to it.
type Request struct {
	// Domain selects the policies that apply.
	Domain string

	// HTTP describes the HTTP request to limit. It is nil if the caller sent only descriptors.
	// Limits whose expressions read request.* or source.* then don't apply.
	HTTP *HTTP

	// Descriptors describe the request as in the Envoy rate limit protocol. A limit whose
	// expressions read descriptor[…] applies to each descriptor that has all of these entries.
	Descriptors []Descriptor

	// Cost is the number of tokens to take from each limit without its own cost. With 0 the
	// request only reads the counters. A negative Cost refunds tokens.
	Cost limit.Amount

	// UnknownCost replaces Cost by what recent holds of each limit took. It is for requests that
	// reserve tokens and settle the real cost later. It does not replace the cost of a descriptor.
	UnknownCost bool

	// Usage is what the caller of a reservation expects a language model to use, or nil. A limit whose cost reads usage
	// reserves its price.
	Usage *Usage

	// Patience is how long the caller waits for the answer. 0 means unknown. If a limit has to
	// ask another enforcer, it stops waiting before that time.
	Patience limit.Span

	// Unawaited means that the caller has left, and has probably admitted the request. If the owner of an Exact limit does not
	// answer, the request counts by the last known level: a denial would only lose its charge.
	Unawaited bool

	// MaxWait is how long the caller has declared that the request may wait its turn at a limit with the field wait. With 0
	// it does not wait. Patience still bounds the whole call.
	MaxWait limit.Span

	// MaxDuration is the longest time that the work of a reservation takes, according to its caller.
	// Its slots return then at the latest, unless they are renewed. 0 means unknown.
	MaxDuration limit.Span

	// KeepEstimate leaves the tokens of a reservation charged if its hold expires. Otherwise they return.
	KeepEstimate bool

	// Body says whether the front end can read the body. If it can, limits that need the body wait for it.
	Body Body

	// ToleratesInvalidCost treats an invalid cost as if Body were BodyUnseen: only a limit with onInvalidCost refuses it.
	ToleratesInvalidCost bool

	// ForwardAuth means that a proxy asks about the start of a request, and reports nothing else of it. SourceIsProxy means
	// that it has not named the client, so HTTP.Source is its own address. Neither affects the decision.
	ForwardAuth, SourceIsProxy bool

	// UntrustedProxy means that a proxy has described the request, but is not believed. It does not affect the decision either.
	UntrustedProxy bool

	// Counted selects limits that don't apply: they have counted this request before a proxy redirected it, or the front
	// end does not support them. It is usually nil.
	Counted func(*Quota) bool

	// Caller reports whether the caller has left, like a context.Context. Nil means that the
	// caller stays.
	Caller Caller
}

// Size returns the number of bytes in the path, the headers and the descriptors. It includes the query and the headers only
// if their Lookup is a Scanner or a Lister.
func (r *Request) Size() (bytes int) {
	for i := range r.Descriptors {
		for _, e := range r.Descriptors[i].Entries {
			bytes += len(e.Key) + len(e.Value)
		}
	}
	if r.HTTP != nil {
		bytes += len(r.HTTP.RawPath) + len(r.HTTP.Host) + sizeOf(r.HTTP.Query) + sizeOf(r.HTTP.Headers)
	}
	return bytes
}

// fieldBytes is about the memory that a header takes beside its name and value, as HTTP/2 counts it.
const fieldBytes = 32

func sizeOf(l Lookup) (bytes int) {
	switch l := l.(type) {
	case Scanner:
		return l.Len()
	case Lister:
		for name, value := range l.All() {
			bytes += len(name) + len(value) + fieldBytes
		}
	}
	return bytes
}

// Body is what a front end sees of the body of a request.
type Body uint8

// The values of Body.
const (
	BodyUnseen  Body = iota // the front end gets only the headers
	BodyAbsent              // the request has ended with its headers
	BodyFollows             // a body or the frames of a WebSocket follow
)

// Caller waits for the answer to a Request. If it also has the method Done of a context.Context, a request that waits
// ends as soon as the caller leaves.
type Caller interface {
	// Err returns an error if the caller has left.
	Err() error
}

// HTTP is the part of an HTTP request that expressions can read.
type HTTP struct {
	Method string // upper case, as sent
	Path   string // decoded path as servers resolve it, without the query
	Host   string // without the port, lower case
	Source string // address of the client, without the port

	RawPath string // path as the client sent it, without the query

	// AmbiguousPath means that some servers may route RawPath to another path than Path, for example because it has a semicolon.
	// Limits then try each of those paths.
	AmbiguousPath bool

	// Principal is the identity that the proxy has verified for the client's connection, or "".
	Principal Principal

	Headers Lookup // names are lower case; "cookie" has all Cookie headers, joined with "; "
	Query   Lookup // decoded; Get returns the first value of a repeated parameter, but see expression.Readings

	// Route is the route of the Gateway API that the proxy has matched. It is nil if the front end does not know routes.
	Route *Route

	// JWT has the claims of the tokens that the proxy has verified. It is nil if the front end cannot know them.
	JWT Claims

	// JSON has the fields of the body that limits read. The name of a nested field has dots. It is nil if the body is unknown.
	JSON Lookup
}

// Claims are those of verified tokens.
type Claims interface {
	// Claim returns a claim of the token of an issuer as text, or "". With the issuer "", any token counts.
	Claim(issuer, name string) string
}

// Lookup finds a value by its name. The value of a missing name is "". A nil Lookup has no
// values; call Find, which accepts nil.
type Lookup interface{ Get(name string) string }

// Lister is a Lookup that can also list its names and values, in any order. Operators see the
// names that a proxy sent only if the Lookup is a Lister.
type Lister interface {
	Lookup
	All() iter.Seq2[string, string]
}

// Scanner is a Lookup that searches a text for each name, so its time grows with that text.
type Scanner interface {
	Lookup

	// Len returns the length of the text in bytes.
	Len() int
}

// Repeater is a Lookup of headers in which a name can have several values. Get returns the first one.
type Repeater interface {
	Lookup

	// Conflicts returns the lower-case names of the headers that have different values, except for lists such as
	// X-Forwarded-For. If a limit reads one of them, the request is refused, see Answer.Conflict.
	Conflicts() []string
}

// Find returns the value of name in l, or "" if it is missing or l is nil.
func Find(l Lookup, name string) string {
	if l == nil {
		return ""
	}
	return l.Get(name)
}

// Values is a Lookup over a plain map.
type Values map[string]string

// Get returns the value of name, or "".
func (v Values) Get(name string) string { return v[name] }

// All implements Lister.
func (v Values) All() iter.Seq2[string, string] { return maps.All(v) }

// Descriptor is a list of entries that describe one aspect of a request.
type Descriptor struct {
	Entries []Entry

	// Cost replaces Request.Cost for the limits that match this descriptor, if HasCost is set.
	Cost    limit.Amount
	HasCost bool

	// Own replaces the policies' limits that match this descriptor, unless it is nil. It is the
	// override of the Envoy rate limit protocol.
	Own *OwnLimit
}

// OwnLimit is a limit that the caller sends. It is a fixed window of Quota.Requests tokens per
// Quota.Per or Quota.Calendar. With Quota.Requests 0 it denies every request, and with
// limit.MaxAmount none. Any other number above math.MaxUint32 counts as that.
type OwnLimit struct{ Quota Quota }

// Entry is one key and value of a descriptor.
type Entry struct{ Key, Value string }

// Get returns the value of the first entry with the given key, and whether the key exists.
func (d *Descriptor) Get(key string) (string, bool) {
	for i := range d.Entries {
		if d.Entries[i].Key == key {
			return d.Entries[i].Value, true
		}
	}
	return "", false
}
