package request

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Outcome is an enforcer's decision about a Request.
type Outcome uint8

// The outcomes. The zero value admits the request without counting it, so an answer that was
// never set does not deny.
const (
	// NotLimited: no limit in mode Enforce applied. Only limits in mode Shadow were charged.
	NotLimited Outcome = iota
	// Admitted: every limit that applied admitted the request, and was charged.
	Admitted
	// Denied: at least one limit denied the request, and none was charged.
	Denied
	// Abandoned: the caller left before the decision, and no limit was charged.
	Abandoned
)

// String returns the outcome as it appears in metrics: "not_limited", "admitted",
// "denied" or "abandoned".
func (o Outcome) String() string {
	switch o {
	case Admitted:
		return "admitted"
	case Denied:
		return "denied"
	case Abandoned:
		return "abandoned"
	}
	return "not_limited"
}

// Answer is an enforcer's answer to one Request. Reuse Answers: Decide overwrites them and
// keeps the memory of their slices, so it allocates nothing. Use an Answer for one Decide at a
// time.
type Answer struct {
	Outcome Outcome

	// KnownDomain reports whether a policy has the request's domain.
	KnownDomain bool

	// RefundRefused reports that the request has a negative cost for a limit that refuses refunds.
	// Outcome is then Denied, and Verdict is that limit's. Repeating the request does not help.
	RefundRefused bool

	// Reserves reports that the request was a reservation of any kind, so it takes a slot of each limit on requests in flight.
	Reserves bool

	// AwaitsResponse reports that the request was a reservation, whose settlement can bring a cost from the response.
	AwaitsResponse bool

	// Conflict is the name of a header that a limit reads, if the request has different values for it, in any spelling. The
	// application might use another value than the limit, so the request is invalid. Outcome is then Denied,
	// Verdict is that limit's, and nothing is charged.
	Conflict string

	// Refusal says why a limit cannot read the body or a value of the request, or is nil. Outcome and Verdict are then as for a Conflict.
	Refusal *Refusal

	// CallID is the id of a denied call of JSON-RPC, as JSON. It is "" if that is unknown.
	CallID string

	// Waited is how long the request has waited its turn, see Request.MaxWait.
	Waited limit.Span

	// WaitedForSlot is how long it has waited for a slot that might have been on its way back. It is also set in an attempt that
	// leaves the request waiting.
	WaitedForSlot limit.Span

	// Verdict is the verdict of the limit that decided. If limits denied the request, it is the
	// one with the longest wait. Otherwise it is the one with the smallest fraction of its quota
	// left. Its Quota is nil if Outcome is NotLimited.
	Verdict Verdict

	// Descriptors has one Verdict for each descriptor of the request, in order. It is that of
	// the deciding limit, among the limits that match this descriptor and those that read no
	// descriptor. Its Quota is nil if no limit applied.
	Descriptors []Verdict

	// Applied has a Verdict for every limit that applied, also in mode Shadow. They are ordered
	// by the names of the policies, and then as in the policy. For a route, the limits of the Gateway
	// come first, then those of the route, and then those of the rule.
	Applied []Verdict

	// Work is memory that the decider keeps between two uses of an Answer. Don't use it
	// elsewhere. Before you use a copy of an Answer at the same time, set the copy's Work to
	// nil.
	Work any
}

// Reset prepares a for a request with n descriptors. It keeps the memory of the slices.
func (a *Answer) Reset(n int) {
	a.Outcome = NotLimited
	a.KnownDomain = false
	a.RefundRefused = false
	a.AwaitsResponse = false
	a.Conflict = ""
	a.Waited = 0
	a.WaitedForSlot = 0
	a.Refusal = nil
	a.CallID = ""
	a.Reserves = false
	a.Verdict = Verdict{} // a separate statement, because a tuple assignment would copy it once more
	a.Applied = a.Applied[:0]
	a.Descriptors = a.Descriptors[:0]
	if n > 0 {
		a.Descriptors = slices.Grow(a.Descriptors, n)[:n]
		clear(a.Descriptors)
	}
}

// Unavailable reports whether the request is denied only because a limit could not be checked. The
// Quota of the Verdict is nil if no single limit is at fault.
func (a *Answer) Unavailable() bool { return a.Outcome == Denied && a.Verdict.Unavailable }

// Verdict is the decision of one limit about a request.
type Verdict struct {
	// Quota describes the limit. It is immutable and shared between answers.
	Quota *Quota

	// Denied reports whether the limit had fewer tokens left than the request costs.
	Denied bool

	// Unavailable is set together with Denied if the limit could not be checked: the owner of the
	// counter did not answer, or a table is full. The client may well have quota left.
	Unavailable bool

	// OnlyHeld is set together with Denied if the client has not used its quota up, but running requests have reserved the rest.
	OnlyHeld bool

	// Shortfall says why the client's credits have not paid for a denied request.
	Shortfall Shortfall

	// Remaining is the number of tokens left, never negative. It is limit.MaxAmount if the
	// client is unlimited.
	Remaining limit.Amount

	// ResetAfter is the time until the client's quota resets.
	ResetAfter limit.Span

	// NextAfter is the time until the next token. It is set if the limit admitted the request
	// and no token is left. Otherwise it is 0.
	NextAfter limit.Span

	// RetryAfter is the time after which a denied request would be admitted, if no other request
	// comes first. It is limit.Forever if the request can never be admitted, because its cost is
	// above the burst or the client is banned.
	RetryAfter limit.Span

	// ExcessiveCost is the cost of a request that is denied because it exceeds the burst. Otherwise it is 0.
	ExcessiveCost limit.Amount

	// Doubt is nil unless the content of the request was unclear to the limit.
	Doubt *Doubt
}

// Quota names and describes a limit for clients and operators.
type Quota struct {
	Namespace, Policy, Limit string

	// Requests is the number of tokens per period Per. Burst is the highest number of tokens
	// that a client can use at once. Requests is 0 for a banned client and limit.MaxAmount for
	// an unlimited one; Per is 0 for both.
	Requests, Burst limit.Amount
	Per             limit.Span

	// Calendar is "Day", "Week", "Month" or "Year" for a calendar period, and otherwise "". Per
	// is then the nominal length of the period.
	Calendar string

	// OnDeny is nil unless the limit has that field.
	OnDeny *OnDeny

	// KeepAbandoned is how long after its grant the slot of an abandoned request stays taken, or 0.
	KeepAbandoned limit.Span

	// InFlight means that Requests is a number of requests in flight, and Per the timeout after which
	// one no longer counts.
	InFlight bool

	// FairShare means that all clients share Requests and Burst.
	FairShare bool

	// BeyondForwardAuth means that the limit needs a verified identity or claims, the body, the response, or the end of the request.
	BeyondForwardAuth bool

	// ReadsUsage means that the cost of the limit reads usage.*, so it counts the tokens of a model or their price.
	ReadsUsage bool

	// Credits means that this describes the prepaid credits of the limit. Requests and Burst are what the client has bought,
	// and Calendar is "Never".
	Credits bool

	// Shadow limits count and report their decisions, but never deny.
	Shadow bool

	// Trial is the same for the limits of one policy in mode Shadow, which decide together. It is 0 for all other limits.
	Trial uint64

	// Paused is set together with Shadow if the limit would be enforced, but the limits of its pool are paused.
	Paused bool
}

// Enforced returns a copy of a paused quota for the denials that stay in force.
func (q *Quota) Enforced() *Quota {
	enforced := *q
	enforced.Shadow = false
	enforced.Paused = false
	return &enforced
}

// SlotTimeout returns when the first slot of a reservation returns unless it is renewed. Ok is false if it has no slot.
func (a *Answer) SlotTimeout(req *Request) (first limit.Span, ok bool) {
	first = limit.Forever
	if req.MaxDuration > 0 {
		first = req.MaxDuration
	}
	for _, v := range a.Applied {
		if v.Quota.InFlight && !v.Denied && v.Quota.Per > 0 {
			first = min(first, v.Quota.Per)
			ok = true
		}
	}
	return first, ok
}

// KeepsAbandoned reports whether a reservation has a slot that stays taken if its request is abandoned.
func (a *Answer) KeepsAbandoned() bool {
	return slices.ContainsFunc(a.Applied, func(v Verdict) bool { return v.Quota.KeepAbandoned > 0 && !v.Denied })
}
