package policy

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/pricelist"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// Snapshot is a compiled Document. It is immutable, and safe for concurrent use.
type Snapshot struct {
	Digest   string // digest of Document
	Document *Document

	// Time is Compiler.Now. The snapshot is outdated from NextEnd on, when an override ends; see At.
	Time, NextEnd limit.Instant

	// PolicyDigests are the digests of the policies, in the order of Document.
	PolicyDigests []uint64

	// Meters are all ways to count in this snapshot. Compiled limits refer to them by index.
	Meters []Meter

	// Queues has the limits at which requests may wait for a slot or for tokens, by Meter.Limit.
	Queues map[uint64]queueing.Rule

	// BodyReaders has the limits that read the body of a request, by Meter.Limit.
	BodyReaders map[uint64]*CompiledLimit

	// Credits has those of all limits.
	Credits []*CompiledCredits

	// Thresholds has the sorted NotifyAt of the limits that have one, by Meter.Limit.
	Thresholds map[uint64][]int32

	// Tables has the rows that expressions read. They change, unlike the rest of a Snapshot.
	Tables *table.Set

	recent   *recentTerms // nil without a From
	domains  map[string]*Domain
	attached attachments
	warned   []*CompiledLimit // those with Warnings

	tableReaders map[table.Name][]*CompiledLimit

	endedAt map[int]limit.Instant // see EndedAt
}

// Domain returns the limits of a domain, or nil if no policy has the domain. For the domain of a request.Route, it returns
// the limits of the Gateway, the route and the rule, which may be none.
func (s *Snapshot) Domain(name string) *Domain {
	if d := s.domains[name]; d != nil {
		return d
	}
	return s.attached.domain(name)
}

// Name identifies a limit.
type Name struct{ Namespace, Policy, Limit string }

// Limit returns a limit by its name, or nil if it does not exist. It also finds the limits that count credits.
func (s *Snapshot) Limit(n Name) *CompiledLimit {
	for i := range s.Document.Policies {
		p := &s.Document.Policies[i]
		if p.Namespace != n.Namespace || p.Name != n.Policy || s.domains[p.Domain] == nil {
			continue
		}
		for _, l := range s.domains[p.Domain].Limits {
			switch {
			case l.Quota.Namespace != n.Namespace || l.Quota.Policy != n.Policy:
			case l.Quota.Limit == n.Limit:
				return l
			case l.Credits != nil && l.Credits.Limit.Quota.Name() == n.Limit:
				return l.Credits.Limit
			}
		}
	}
	return nil
}

// Meter is one way to count: with a limit's own rate, or with that of an override.
type Meter struct {
	// Limit is the ID of the limit, see LimitID.
	Limit uint64

	// Variant is 0 for the limit's own rate, and i+1 for the override with index i.
	Variant uint16

	// Sharing is how the enforcers of the pool count together.
	Sharing Sharing

	sharingUnset bool // neither the limit nor its pool has sharing

	// OnUnreachable is what an enforcer does while it cannot reach the owner of a counter. It is
	// only for Exact and InFlight.
	OnUnreachable OnUnreachable

	// OnUnreachableUnset means that the document has no value for OnUnreachable, so it is the
	// default: Deny with InFlight, and otherwise LocalShare.
	OnUnreachableUnset bool

	// Cautious means that an enforcer grants a new client only its share of the burst, until the
	// owner has answered (firstBurst: Share). It is only for Gossip.
	Cautious bool

	// OwnCost means that the limit has an expression for its cost. Otherwise the caller sets it.
	OwnCost bool

	// ResponseCost means that this expression reads the response, see CompiledLimit.ResponseCost. Then OwnCost is
	// true too, and Params charge always.
	ResponseCost bool

	// Params are the algorithm and the rate.
	Params decide.Params

	// Ban is how long a client is denied after it has used up its quota, or 0.
	Ban limit.Span

	banTrial uint8 // see record.NewBan

	// RefusesRefunds means that a request with a negative cost is denied.
	RefusesRefunds bool

	// Global means that all pools with the same database count the limit together (scope: Global).
	Global bool

	// PlainKey is that of the CompiledLimit.
	PlainKey bool

	// KeyFromRow means that the limit's key reads only row, so its table bounds the number of its clients. Only the meter of
	// the limit's own rate has it.
	KeyFromRow bool

	// InFlight means that the limit is for requests in flight: Params has their number as the burst,
	// and the timeout as the period.
	InFlight bool

	// ForAll means that all clients use one counter or capacity: the limit has no key, or algorithm FairShare.
	ForAll bool

	// Waits means that the limit is in Snapshot.Queues.
	Waits bool

	fewTurns bool // the limit has wait, in any mode, and hasFewTurns is true for this rate

	// Shadow is nil unless the limit has wait and mode Shadow.
	Shadow *ShadowQueue

	// Fair is the capacity of a limit with algorithm FairShare, and otherwise nil. See CountsPrices.
	Fair *fair.Rule

	// TotalMeter is the index in Snapshot.Meters of the bucket that all clients of a FairShare rate charge
	// together. It is 0 for other limits.
	TotalMeter int

	// From is nil unless each client has its own number or start day.
	From *From

	// Quota describes the rate to clients.
	Quota *request.Quota
}

// Domain has the limits that apply to the requests of one domain. They are ordered by the names
// of their policies, and then as in the policy.
type Domain struct {
	Name   string
	Limits []*CompiledLimit

	// Parts has the domains of a route's targets, if it has several. Limits then has their limits in that order, and only
	// the parts have indexes.
	Parts    []*Domain
	attached bool

	// PerRequestCost and PerDescriptorCost are the work of the methods PerRequest and PerDescriptor.
	PerRequestCost, PerDescriptorCost expression.Cost

	perRequest, perDescriptor index
	hasSlots, refusesRefunds  bool
	readsBodies               bool

	lookups, enforcedLookups expression.Lookups
	headers                  *headerIndex // nil unless a limit can read a header
}

// RefusesRefunds reports whether any limit of the domain refuses refunds.
func (d *Domain) RefusesRefunds() bool { return d.refusesRefunds }

// HasSlots reports whether the domain has a limit on requests in flight.
func (d *Domain) HasSlots() bool { return d.hasSlots }

// ReadsBodies reports whether any limit of the domain reads the body of a request.
func (d *Domain) ReadsBodies() bool { return d.readsBodies }

// buildIndexes creates the indexes. Call it when the domain has all its limits.
func (d *Domain) buildIndexes() {
	var perRequest, perDescriptor []int
	for at, l := range d.Limits {
		d.hasSlots = d.hasSlots || l.Quota.InFlight
		d.readsBodies = d.readsBodies || l.ReadsBody()
		if l.Reads.Descriptor {
			perDescriptor = append(perDescriptor, at)
		} else {
			perRequest = append(perRequest, at)
		}
	}
	d.perRequest, d.perDescriptor = newIndex(d.Limits, perRequest), newIndex(d.Limits, perDescriptor)
	d.PerRequestCost, d.PerDescriptorCost = d.perRequest.cost(), d.perDescriptor.cost()
}

// PerRequest returns the positions of limits that may apply to a request as a whole, in order.
// These limits read no descriptor. The caller must still check their When. Don't change the
// result; it is valid until room is used again.
func (d *Domain) PerRequest(in *expression.Input, room *[]int) []int {
	if len(d.perRequest.byLookup) == 0 { // saves a call
		return d.perRequest.always
	}
	return d.perRequest.candidates(in, room)
}

// PerDescriptor returns the positions of limits that may apply to the descriptor of in. The
// caller must still check their When and their entries. The result is as in PerRequest.
func (d *Domain) PerDescriptor(in *expression.Input, room *[]int) []int {
	return d.perDescriptor.candidates(in, room)
}

// CompiledLimit is a limit that is ready for matching.
type CompiledLimit struct {
	ID    uint64 // see LimitID
	Meter int    // index of its own rate in Snapshot.Meters
	Quota *request.Quota

	// Group is a number for the limits of the same policy and mode, from 1. Each group counts its
	// calls.
	Group int32

	// PlainKey means that the values of Key are not secret (keyVisibility: Plain).
	PlainKey bool

	// DeniesInvalidCost is that of the Limit.
	DeniesInvalidCost bool

	// AddsStreamOptions means that a stream of completions is asked for the usage that ResponseCost reads.
	AddsStreamOptions bool

	oneRate, dependsOnRequest, readsPath bool
	features                             capability.Feature

	// From is that of its own rate, or nil. Table is nil unless an expression reads a row.
	From  *From
	Table *TableUse

	// Credits is nil unless the limit has credits, or counts them.
	Credits *CompiledCredits

	// Slot identifies a request in flight. It is nil for limits without it. A request may lack what
	// it reads.
	Slot *expression.String

	When []*expression.Bool
	Key  []*expression.String
	Cost *expression.Int // nil: the request's own cost

	// ResponseCost is a cost that reads response.* or usage.*, and perhaps the request too. Then Cost is nil, so the
	// request first takes its own cost as an estimate. Needs has the parts of the response that it reads.
	ResponseCost *expression.Int
	Needs        request.Needs

	// Prices is the list of the policy if ResponseCost reads usage.price, and otherwise nil.
	Prices *pricelist.List

	// Parameters has the names of the query parameters that its expressions read, or is nil.
	Parameters []string

	// Reads is what all its expressions read, except Slot. See also addRateReads.
	Reads expression.Reads

	// Work is what it costs to check a request against the limit, apart from what an expression.Budget counts.
	Work expression.Cost

	warnings *[]string // usually nil; a slice would add to the memory of every limit

	overrides *overrides // nil without any
}

// ReadsBody reports whether a proxy has to read the body of a request for the limit: for its fields, or to estimate its usage.
func (l *CompiledLimit) ReadsBody() bool {
	return l.Reads.JSON || l.AnswersCalls() || l.Needs.Usage != ""
}

// AnswersCalls reports whether the limit's denials are errors of JSON-RPC, which have the ID in the body of the request.
func (l *CompiledLimit) AnswersCalls() bool {
	return l.Quota.OnDeny != nil && l.Quota.OnDeny.Format == request.FormatJSONRPC
}

func (s *Snapshot) addBodyReader(l *CompiledLimit) {
	if s.BodyReaders == nil {
		s.BodyReaders = map[uint64]*CompiledLimit{}
	}
	s.BodyReaders[l.ID] = l
}

// Shadow reports whether the limit never denies.
func (l *CompiledLimit) Shadow() bool { return l.Quota.Shadow }

// Exception is the effect of an override on a limit for one client.
type Exception struct {
	Meter           int // index in Snapshot.Meters; with Unlimited or Deny, that of the limit's own rate
	Quota           *request.Quota
	From            *From
	Unlimited, Deny bool

	// ForgetsUsage means that it is Unlimited, or refills within a minute. Its usage is billed in the periods of the limit's own rate.
	ForgetsUsage bool

	// Until is when the override ends. It is 0 without an end, and for a raise, whose end helps no denied client.
	Until limit.Instant
}

// HasOneRate reports whether the limit has no overrides, no From and no Table.
func (l *CompiledLimit) HasOneRate() bool { return l.oneRate }

// HasOverrides reports whether the limit has any.
func (l *CompiledLimit) HasOverrides() bool { return l.overrides != nil }

// Override returns the first override without conditions whose patterns match the key parts.
func (l *CompiledLimit) Override(parts []string) (Exception, bool) {
	return l.overrides.find(parts)
}

// OverrideAt returns the index and the patterns of that override, or -1.
func (l *CompiledLimit) OverrideAt(parts []string) (at int, patterns []string) {
	at = l.overrides.at(parts)
	if at < 0 {
		return at, nil
	}
	patterns, _ = l.Selectors(at)
	return at, patterns
}

// quota describes a rate of a limit to clients.
func quota(p *Policy, l *Limit, params *decide.Params) *request.Quota {
	return &request.Quota{
		Namespace: p.Namespace, Policy: p.Name, Limit: l.Name,
		Requests: params.Requests(), Burst: params.Burst(), Per: params.Per(), Calendar: params.Calendar().String(),
		Shadow: l.onlyCounts(), Trial: trialOf(p, l), InFlight: l.InFlight != nil, KeepAbandoned: keepAbandonedOf(l),
	}
}

// exceptionQuota describes an override without a rate.
func exceptionQuota(p *Policy, l *Limit, unlimited bool) *request.Quota {
	q := &request.Quota{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name, Shadow: l.onlyCounts(), Trial: trialOf(p, l)}
	if unlimited {
		q.Requests, q.Burst = limit.MaxAmount, limit.MaxAmount
	}
	return q
}

// Limits iterates over the limits of all policies, without their credits.
func (s *Snapshot) Limits(yield func(*CompiledLimit) bool) {
	for _, name := range slices.Sorted(maps.Keys(s.domains)) {
		for _, l := range s.domains[name].Limits {
			if !yield(l) {
				return
			}
		}
	}
}
