// Package policy defines the Document that the manager sends to the enforcers, with all
// accepted policies of a pool. Compile turns it into an immutable Snapshot, which requests are
// matched with. The manager compiles each document before it publishes it, so enforcers can
// load it.
//
// A field of a limit takes this way:
//
//  1. api/v1alpha1/limit.go has it in the resource, and assemble/policy.go copies it into a Limit of document.go.
//  2. compile.go checks it, and stores it in a CompiledLimit or a Meter of snapshot.go.
//  3. Package match uses it if it selects or prices a counter, and package engine if it changes how a counter decides.
//
// An older enforcer ignores a new field, so one that changes the counting needs a new version, see version.go. identity.go says
// which parts of a limit name its counts. An edit of those resets them.
package policy

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// MaxDocument is the highest size of a document that Decode accepts, in bytes of JSON.
const MaxDocument = 64 << 20

// Document has all policies of a pool. Don't change a Document after you have passed it on.
type Document struct {
	Version  int      `json:"version"`
	Pool     string   `json:"pool"`
	Policies []Policy `json:"policies"` // ordered by namespace and name

	// Gateways are those of the pool, as sorted namespace/name. Routes say what Envoy's names of routes stand for, and are
	// ordered by Route.Compare. Only a document with targets has these fields, so they need no version of their own.
	Gateways []string `json:"gateways,omitempty"`
	Routes   []Route  `json:"routes,omitempty"`

	// Paused stops all limiting, see pause.go. It has no version of its own: earlier enforcers go on limiting in any case.
	Paused bool `json:"paused,omitempty"`

	// ResumedAt is when the last pause has ended, in seconds since 1970, or 0. Nodes that start later need it for their bans.
	ResumedAt int64 `json:"resumedAt,omitempty"`
}

// Policy is a RateLimitPolicy with its defaults and its domain.
type Policy struct {
	Namespace  string  `json:"namespace"`
	Name       string  `json:"name"`
	UID        string  `json:"uid,omitempty"` // empty for a policy from a file
	Generation int64   `json:"generation"`
	Domain     string  `json:"domain"`
	Limits     []Limit `json:"limits"`

	// Targets are the objects of the Gateway API to whose requests the limits apply, beside those of Domain.
	Targets []Target `json:"targets,omitempty"`

	Issuer string `json:"issuer,omitempty"` // of the token that jwt[…] reads; empty: any
	Usage  string `json:"usage,omitempty"`  // Auto, OpenAI or Anthropic; empty: no response body is read

	// KeepsStreamOptions means that a stream of completions is not asked for its usage.
	KeepsStreamOptions bool   `json:"keepsStreamOptions,omitempty"`
	Table              *Table `json:"table,omitempty"`

	// Prices is the list by which usage.price is computed.
	Prices []Price `json:"prices,omitempty"`
}

// Price has the prices of the models that match a pattern. Each is a decimal number, for a million tokens.
type Price struct {
	Model       string `json:"model"` // a name, a prefix with *, or *
	Input       string `json:"input"`
	CachedInput string `json:"cachedInput,omitempty"` // empty: Input
	CacheWrite  string `json:"cacheWrite,omitempty"`  // empty: Input
	Output      string `json:"output"`
}

// Table selects the row that row[…] reads.
type Table struct {
	Name string `json:"name"` // in the namespace of the policy
	Key  string `json:"key"`  // an expression
}

// Target is a Gateway, a route or a rule of a route, in the namespace of its policy.
type Target struct {
	Kind string `json:"kind"` // request.Gateway, request.HTTPRoute or request.GRPCRoute
	Name string `json:"name"`
	Rule string `json:"rule,omitempty"` // name of a rule; empty: all
}

// Limit is one limit of a policy. Its fields are those of the RateLimitPolicy.
type Limit struct {
	Name      string   `json:"name"`
	When      []string `json:"when,omitempty"`
	Key       []string `json:"key,omitempty"`
	Algorithm string   `json:"algorithm"`
	Rate      Rate     `json:"rate"`
	Burst     int64    `json:"burst,omitempty"` // 0: rate.requests
	Cost      string   `json:"cost,omitempty"`  // empty: the request's own cost
	Mode      string   `json:"mode,omitempty"`  // empty: Enforce

	Strict bool   `json:"strict,omitempty"` // needs algorithm SlidingWindow
	Ban    string `json:"ban,omitempty"`    // a duration such as 10m

	// InFlight limits the requests in flight. Then Rate is empty.
	InFlight *InFlight `json:"inFlight,omitempty"`

	// Wait needs InFlight or algorithm TokenBucket.
	Wait *Wait `json:"wait,omitempty"`

	// Charge is Always, or empty for WhenAdmitted.
	Charge string `json:"charge,omitempty"`

	// DeniesInvalidCost is onInvalidCost: Deny.
	DeniesInvalidCost bool `json:"deniesInvalidCost,omitempty"`

	// Refunds is Deny, or empty for Allow.
	Refunds string `json:"refunds,omitempty"`

	// Sharing is Gossip, Exact or Local. Empty means Gossip too, but the limit may then ask its owner, see Meter.AsksOwner and AsksInBursts.
	Sharing string `json:"sharing,omitempty"`

	// OnUnreachable is what an enforcer does while it cannot reach the owner of a count:
	// LocalShare, Deny or Admit. It needs sharing Exact, where empty means LocalShare, or InFlight,
	// where empty means Deny.
	OnUnreachable string `json:"onUnreachable,omitempty"`

	// FirstBurst is how much of its burst a new client gets from one enforcer: Full or Share.
	// Empty means Full. It needs sharing Gossip.
	FirstBurst string `json:"firstBurst,omitempty"`

	// Scope is Global, or empty for Pool.
	Scope string `json:"scope,omitempty"`

	// KeyVisibility is Plain, or empty for Hash.
	KeyVisibility string `json:"keyVisibility,omitempty"`

	OnDeny *OnDeny `json:"onDeny,omitempty"`

	// Formerly is the name whose counts the limit continues, or nil.
	Formerly *FormerName `json:"formerly,omitempty"`

	// NotifyAt has percentages of a client's quota.
	NotifyAt []int32 `json:"notifyAt,omitempty"`

	Credits *Credits `json:"credits,omitempty"`

	Overrides []Override `json:"overrides,omitempty"`
}

// Credits are prepaid tokens, see credits.go. Both fields are expressions, and Pack may be empty.
type Credits struct {
	Bought string `json:"bought"`
	Pack   string `json:"pack,omitempty"`
}

// Rate is a number of tokens per period.
type Rate struct {
	Requests int64  `json:"requests"`
	Per      string `json:"per"` // see ParsePer

	// TimeZone and StartDay say when a calendar period begins. The defaults are UTC and 1.
	TimeZone string `json:"timeZone,omitempty"`
	StartDay int32  `json:"startDay,omitempty"`

	From RateFrom `json:"from,omitzero"`
}

// RateFrom has expressions that replace the fields of a Rate for each client. Either may be empty.
type RateFrom struct {
	Requests string `json:"requests,omitempty"`
	StartDay string `json:"startDay,omitempty"`
}

// InFlight is a number of requests in flight.
type InFlight struct {
	Requests int64  `json:"requests"`
	Timeout  string `json:"timeout"`        // a duration such as 10m
	Slot     string `json:"slot,omitempty"` // an expression that identifies the request

	KeepAbandoned string `json:"keepAbandoned,omitempty"` // a duration

	// PerEndpointOf is the Service by whose endpoints the writer of the document has multiplied Requests, or "". It is not
	// encoded: enforcers of all releases need only the product.
	PerEndpointOf string `json:"-"`
}

// InFlightOverride is the number of requests in flight for the clients of an override.
type InFlightOverride struct {
	Requests int64 `json:"requests"`
}

// Override is an exception to a limit. It has exactly one of Rate, InFlight, Unlimited, Deny and a
// share.
type Override struct {
	When      []string `json:"when,omitempty"`
	Key       []string `json:"key,omitempty"` // empty: all clients; it then needs When
	Rate      *Rate    `json:"rate,omitempty"`
	Burst     int64    `json:"burst,omitempty"`
	Unlimited bool     `json:"unlimited,omitempty"`
	Deny      bool     `json:"deny,omitempty"`

	// Until is when the override ends, as in RFC 3339, or "".
	Until string `json:"until,omitempty"`

	InFlight *InFlightOverride `json:"inFlight,omitempty"`

	// Weight and Minimum are the share of a client of algorithm FairShare. A Weight of 0 means 1.
	Weight  int64 `json:"weight,omitempty"`
	Minimum int64 `json:"minimum,omitempty"`

	// Reserved keeps the unused slots of the Minimum from other clients. It needs Limit.InFlight and Limit.Wait.
	Reserved bool `json:"reserved,omitempty"`

	// Priority is High, Normal or Low. It needs algorithm FairShare and Limit.Wait. Empty means Normal.
	Priority string `json:"priority,omitempty"`

	// Networks says that patterns in CIDR notation match every address in the network. Without
	// it they match only their own text, as before this field. Enforcers that do not know it go
	// on like that. A new version would make them reject policies that they have accepted.
	Networks bool `json:"networks,omitempty"`

	// Hashes says that a long hash among the patterns matches its client. It needs Deny, and version 15.
	Hashes bool `json:"hashes,omitempty"`
}

// Values of the fields of a Limit.
const (
	TokenBucket   = "TokenBucket"
	SlidingWindow = "SlidingWindow"
	FixedWindow   = "FixedWindow"
	FairShare     = "FairShare"

	Enforce = "Enforce"
	Shadow  = "Shadow"

	WhenAdmitted = "WhenAdmitted"
	Always       = "Always"

	RefundsAllow = "Allow"
	RefundsDeny  = "Deny"

	Full  = "Full"
	Share = "Share"
)

// Compare orders policies by namespace and name.
func (p *Policy) Compare(o *Policy) int {
	return cmp.Or(cmp.Compare(p.Namespace, o.Namespace), cmp.Compare(p.Name, o.Name))
}

// String returns namespace/name.
func (p *Policy) String() string { return p.Namespace + "/" + p.Name }

// New returns the document of a pool with these policies, in canonical order. It has the lowest
// version that supports all its fields. So enforcers of an earlier release can read it until a
// policy uses a new field.
func New(pool string, policies []Policy) *Document {
	d := &Document{Version: BaseVersion, Pool: pool, Policies: policies}
	slices.SortFunc(d.Policies, func(a, b Policy) int { return a.Compare(&b) })
	for i := range d.Policies {
		needed, _ := d.Policies[i].Needs()
		d.Version = max(d.Version, needed)
	}
	return d
}

// Digests identify the content of a document. Fields that a reader does not know are missing in
// its digests, so they differ from those of the writer.
type Digests struct {
	Document string   // SHA-256 of the JSON, in hexadecimal
	Policies []uint64 // first eight bytes of the SHA-256 of each policy, in the document's order
}

// Digest returns the digest of the whole document. Documents with the same content, in
// canonical order, have the same digest.
func (d *Document) Digest() string { return d.Digests().Document }

// Digests returns the digests of the document and of its policies.
func (d *Document) Digests() Digests {
	all := Digests{Policies: make([]uint64, 0, len(d.Policies))}
	whole := sha256.New()
	// This cannot fail: JSON can represent all these types, and writing to a hash never fails.
	_ = d.write(whole, func(text []byte) {
		one := sha256.Sum256(text)
		all.Policies = append(all.Policies, binary.BigEndian.Uint64(one[:]))
	})
	all.Document = hex.EncodeToString(whole.Sum(nil))
	return all
}

// Encode returns the document as compressed JSON. Equal documents have equal encodings.
func Encode(d *Document) ([]byte, error) {
	var out bytes.Buffer
	zip := gzip.NewWriter(&out)
	if err := d.write(zip, func([]byte) {}); err != nil {
		return nil, fmt.Errorf("encode the document of pool %s: %w", d.Pool, err)
	}
	if err := zip.Close(); err != nil {
		return nil, fmt.Errorf("encode the document of pool %s: %w", d.Pool, err)
	}
	return out.Bytes(), nil
}

// write writes the same JSON as json.Encoder, but policy by policy: the JSON of ten thousand
// policies needs megabytes. It calls each with the JSON of every policy. The text is valid only
// during the call.
func (d *Document) write(w io.Writer, each func(text []byte)) error {
	if d.Policies == nil {
		return json.NewEncoder(w).Encode(d)
	}
	const list = `"policies":[`
	others := *d
	others.Policies = []Policy{}
	frame, err := json.Marshal(others)
	if err != nil {
		return err
	}
	at := bytes.Index(frame, []byte(list)) + len(list) // quotes within a string are escaped
	begin, end := frame[:at], frame[at:]
	out := bufio.NewWriter(w) // keeps the first error for Flush
	_, _ = out.Write(begin)
	var line bytes.Buffer
	lines := json.NewEncoder(&line)
	for i := range d.Policies {
		line.Reset()
		if err := lines.Encode(&d.Policies[i]); err != nil {
			return err
		}
		if i > 0 {
			_ = out.WriteByte(',')
		}
		text := bytes.TrimSuffix(line.Bytes(), []byte("\n"))
		_, _ = out.Write(text)
		each(text)
	}
	_, _ = out.Write(append(end, '\n'))
	return out.Flush()
}

// Decode reads the result of Encode. It reads at most MaxDocument bytes of JSON.
func Decode(encoded []byte) (*Document, error) {
	zip, err := gzip.NewReader(bytes.NewReader(encoded))
	if err != nil {
		return nil, fmt.Errorf("the document is not gzip: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(zip, MaxDocument+1))
	if err != nil {
		return nil, fmt.Errorf("the document is incomplete or damaged: %w", err)
	}
	if len(text) > MaxDocument {
		return nil, fmt.Errorf("the document has more than %d bytes", MaxDocument)
	}
	d := &Document{}
	if err := json.Unmarshal(text, d); err != nil {
		return nil, fmt.Errorf("the document is not valid JSON: %w", err)
	}
	if d.Version < 1 || d.Version > NewestVersion {
		return nil, fmt.Errorf("the document has version %d, but this program reads only versions up to %d: upgrade the enforcers before the manager", d.Version, NewestVersion)
	}
	for _, p := range d.Policies {
		for i := range p.Limits {
			p.Limits[i].Overrides = slices.Clone(p.Limits[i].Overrides) // the decoder leaves room for twice as many
		}
	}
	return d, nil
}
