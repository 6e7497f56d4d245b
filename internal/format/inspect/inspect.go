// Package inspect answers questions about the policies in force. Which limits apply to a
// request, and why? What would the answer be? How much has a client left? The types are the
// JSON of /v1/explain, /v1/try, /v1/keys, /v1/requests and /v1/stored. The functions need only a Snapshot, so the plugin can
// call them too. An enforcer adds its counters in enforcer/internal/inspection/inspector.
package inspect

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
)

// NotFound means that no policy, limit or domain has the requested name.
type NotFound string

// Error returns the text.
func (n NotFound) Error() string { return string(n) }

// Unavailable means that an enforcer cannot answer correctly now. The question may be repeated.
type Unavailable string

// Error returns the text.
func (u Unavailable) Error() string { return string(u) }

// Request is a request to a domain. That may be the domain of a request.Route, whose Gateway may be empty.
type Request struct {
	Domain string `json:"domain"`
	requestjson.Request

	// FrontEnd names the front end that sends the request, and ConflictingHeaders is Request.Conflicts. Only Explain reads them.
	FrontEnd           string   `json:"frontEnd,omitempty"`
	ConflictingHeaders []string `json:"conflictingHeaders,omitempty"`
}

// request converts r for the engine. Its cost is 1 unless r has another.
func (r *Request) request() (*request.Request, error) {
	req := &request.Request{Domain: r.Domain, Cost: 1}
	if err := r.Fill(req, &request.HTTP{}); err != nil || !request.IsRouteDomain(r.Domain) {
		return req, err
	}
	route, ok := request.ParseRoute(r.Domain)
	switch {
	case !ok || route.Gateway+route.Kind == "":
		return nil, fmt.Errorf("the domain %q names no route: write gateway:NAMESPACE/NAME:httproute/NAMESPACE/NAME", r.Domain)
	case len(req.Descriptors) > 0:
		return nil, errors.New("the requests of a route have no descriptors: remove them, or ask for a domain")
	}
	req.HTTP.Route = &route
	return req, nil
}

// noDomain returns the error for a domain without a policy.
func noDomain(domain string) error {
	return NotFound(fmt.Sprintf("no policy in force has the domain %q", domain))
}

// Name identifies a limit.
type Name struct {
	Namespace string `json:"namespace"`
	Policy    string `json:"policy"`
	Limit     string `json:"limit"`
}

// String returns namespace/policy/limit.
func (n Name) String() string { return n.Namespace + "/" + n.Policy + "/" + n.Limit }

func nameOf(q *request.Quota) Name { return Name{q.Namespace, q.Policy, q.Name()} }

// Rate is how much a limit grants.
type Rate struct {
	Requests int64  `json:"requests"`
	Per      string `json:"per"` // a duration, or Day, Week, Month or Year; Never for credits
	Burst    int64  `json:"burst"`

	// InFlight means that Requests is a number of requests in flight, and Per their timeout.
	InFlight bool `json:"inFlight,omitempty"`

	// FairShare means that all clients share the rate.
	FairShare bool `json:"fairShare,omitempty"`
}

// String returns the rate as text, such as "10 per 1s, burst 20".
func (r Rate) String() string {
	if r.FairShare {
		r.FairShare = false
		return "a share of " + r.String()
	}
	if r.Per == decide.Never.String() {
		return fmt.Sprintf("%d prepaid credits", r.Requests)
	}
	if r.InFlight {
		return fmt.Sprintf("%d in flight, for at most %s", r.Requests, r.Per)
	}
	if r.Burst == r.Requests {
		return fmt.Sprintf("%d per %s", r.Requests, r.Per)
	}
	return fmt.Sprintf("%d per %s, burst %d", r.Requests, r.Per, r.Burst)
}

// RateOf returns the rate of a quota, or nil if an override denies or admits all requests.
func RateOf(q *request.Quota) *Rate {
	if q.Per == 0 {
		return nil
	}
	per := q.Calendar
	if per == "" { // as in a policy: 1m, not 1m0s
		per = q.Per.Duration().String()
		for _, zero := range []string{"m0s", "h0m"} {
			if strings.HasSuffix(per, zero) {
				per = per[:len(per)-2]
			}
		}
	}
	return &Rate{int64(q.Requests), per, int64(q.Burst), q.InFlight, q.FairShare}
}

// Answer is the answer that an enforcer would give to a request.
type Answer struct {
	Node    string `json:"node,omitempty"` // the enforcer's name
	Outcome string `json:"outcome"`        // admitted, denied or not_limited

	// Decided is the limit that decides. It is nil if no limit applies.
	Decided *Name `json:"decided,omitempty"`

	// Limits are all limits that apply.
	Limits []Verdict `json:"limits"`

	// Hidden is as in Explanation. Outcome and Decided ignore those limits.
	Hidden int `json:"hidden,omitempty"`
}

// Verdict is the decision of one limit.
type Verdict struct {
	Name
	Denied    bool `json:"denied,omitempty"`
	Shadow    bool `json:"shadow,omitempty"` // the limit never denies the request
	Unlimited bool `json:"unlimited,omitempty"`

	// Unavailable goes with Denied: the limit could not be checked.
	Unavailable bool `json:"unavailable,omitempty"`

	// Refusal goes with Denied: the limit cannot read the request.
	Refusal *Refusal `json:"refusal,omitempty"`

	KeptBy string `json:"keptBy,omitempty"` // owner of the count, as in Counter

	// Remaining is how many tokens would be left after the request. ResetAfter is the time until
	// the client's quota resets. RetryAfter is the time after which a denied request
	// would be admitted, or "" if it never would. They are absent for unlimited clients.
	Remaining  *int64 `json:"remaining,omitempty"`
	ResetAfter string `json:"resetAfter,omitempty"`
	RetryAfter string `json:"retryAfter,omitempty"`

	// Credits is nil unless the limit offers the client credits. Denied then means that neither they nor the quota have room.
	// Only Try sets it.
	Credits *CreditsVerdict `json:"credits,omitempty"`
}

// CreditsVerdict says whether the credits of a limit would pay for a request.
type CreditsVerdict struct {
	Bought int64 `json:"bought"`
	Left   int64 `json:"left"` // before the request

	// Needed means that the quota has no room for the request, and Enough that the credits have.
	Needed bool `json:"needed"`
	Enough bool `json:"enough"`

	KeptBy string `json:"keptBy,omitempty"`
}

// Try returns the answer that the function try gives to r. That function also returns an
// Insight for each limit that applies. An error means that the request is invalid or that its
// domain has no policy.
func Try(try func(*request.Request, *request.Answer) []request.Insight, r *Request) (*Answer, error) {
	req, err := r.request()
	if err != nil {
		return nil, err
	}
	var ans request.Answer
	insights := try(req, &ans)
	if !ans.KnownDomain {
		return nil, noDomain(r.Domain)
	}
	out := &Answer{Outcome: ans.Outcome.String(), Limits: []Verdict{}}
	if q := ans.Verdict.Quota; q != nil {
		decided := nameOf(q)
		out.Decided = &decided
	}
	if ans.Refusal != nil {
		out.Limits = append(out.Limits, Verdict{Name: *out.Decided, Denied: true, Remaining: new(int64), Refusal: refusalOf(ans.Refusal)})
	}
	for i := range ans.Applied {
		v := verdictOf(&ans.Applied[i])
		v.KeptBy = string(insights[i].Owner)
		if c := insights[i].Credits; c != nil {
			v.Credits = &CreditsVerdict{Bought: int64(c.Bought), Left: int64(c.Left), Needed: c.Needed, Enough: c.Enough, KeptBy: string(c.Owner)}
		}
		out.Limits = append(out.Limits, v)
	}
	return out, nil
}

// resetAfter returns the time until a client's quota resets. It returns "" while slots
// are in use: only their callers know when the requests end.
func resetAfter(q *request.Quota, remaining limit.Amount, after limit.Span) string {
	if q.InFlight && remaining < q.Requests {
		return ""
	}
	return after.Duration().String()
}

func verdictOf(v *request.Verdict) Verdict {
	out := Verdict{Name: nameOf(v.Quota), Denied: v.Denied, Unavailable: v.Unavailable, Shadow: v.Quota.Shadow}
	if v.Doubt.Refuses() {
		out.Refusal = refusalOf(v.Doubt.Refusal)
	}
	if v.Quota.Requests == limit.MaxAmount {
		out.Unlimited = true
		return out
	}
	remaining := int64(v.Remaining)
	out.Remaining = &remaining
	out.ResetAfter = resetAfter(v.Quota, v.Remaining, v.ResetAfter)
	if v.Denied && v.RetryAfter != limit.Forever {
		out.RetryAfter = v.RetryAfter.Duration().String()
	}
	return out
}
