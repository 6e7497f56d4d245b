package inspect

import (
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// Explanation says for every limit of a domain whether it applies to a request.
type Explanation struct {
	Domain string    `json:"domain"`
	Limits []Finding `json:"limits"`

	// Rules names the rules of a route that have further policies, if the request names no rule.
	Rules []string `json:"rules,omitempty"`

	// Hidden is the number of limits of a route that belong to other namespaces, and that the caller may not see.
	Hidden int `json:"hidden,omitempty"`
}

// Finding says whether one limit applies to a request, and why.
type Finding struct {
	Name
	Applies bool `json:"applies"`

	// FurtherKey means that the limit has an earlier Finding, because servers can read the request in several ways.
	FurtherKey bool `json:"furtherKey,omitempty"`

	// Refusal is nil unless the limit refuses the request for its content, or would in mode Enforce. InvalidCost names a value
	// for which only some front ends do that. OnInvalidCost is the field of the limit.
	Refusal       *Refusal `json:"refusal,omitempty"`
	InvalidCost   string   `json:"invalidCost,omitempty"`
	OnInvalidCost string   `json:"onInvalidCost,omitempty"`

	// Warnings say why the limit cannot do what it says, or how recent traffic contradicts it. They do not depend on the request.
	Warnings []string `json:"warnings,omitempty"`

	// Targets are those of the limit's policy, as in report.Policy. For the request of a route, only those that select it.
	Targets []string `json:"targets,omitempty"`

	// Descriptor is the index of the descriptor that the limit was compared with. It is nil for
	// a limit that applies to the request as a whole.
	Descriptor *int `json:"descriptor,omitempty"`

	// Missing lists what the limit reads but the request does not have, as written in
	// expressions. If it is empty, When has the value of every condition.
	Missing []string    `json:"missing,omitempty"`
	When    []Condition `json:"when,omitempty"`

	// Method and Path are the readings for which When and Key have their values. Each is "" for the usual one.
	Method string `json:"method,omitempty"`
	Path   string `json:"path,omitempty"`

	// Row is nil unless the limit reads one.
	Row *Row `json:"row,omitempty"`

	// The other fields belong to limits that apply. Key identifies the client. Override is the
	// exception for it, if any. Rate is its quota, or nil if the override denies or admits all
	// requests. Cost is the cost of this request. CostFrom is the limit's cost expression, if
	// any.
	Key      []Part    `json:"key,omitempty"`
	Override *Override `json:"override,omitempty"`
	Rate     *Rate     `json:"rate,omitempty"`
	Cost     int64     `json:"cost"`
	CostFrom string    `json:"costFrom,omitempty"`
	Shadow   bool      `json:"shadow,omitempty"` // the limit never denies
	Paused   bool      `json:"paused,omitempty"` // that is because the limits of its pool are paused

	// RateFrom has the expressions that compute Rate and StartDay. Failures are those of these expressions, and of the
	// conditions of overrides.
	RateFrom policy.RateFrom `json:"rateFrom,omitzero"`
	Failures []Failure       `json:"failures,omitempty"`

	// Credits is nil unless the limit offers the client credits.
	Credits *Credits `json:"credits,omitempty"`

	// NotifyAt is the field of the limit.
	NotifyAt []int32 `json:"notifyAt,omitempty"`

	// AfterResponse means that CostFrom reads the response. Cost is then 0, because it is not known yet.
	AfterResponse bool `json:"afterResponse,omitempty"`

	// Price is nil unless CostFrom reads usage.price. It is the entry for the model in the JSON of the request, or that of *.
	Price *policy.Price `json:"price,omitempty"`

	// Needs names what the limit needs of a front end, such as claims or slots.
	Needs []string `json:"needs"`

	// BeyondForwardAuth means that the limit needs a verified identity or claims, the body, the response, or the end of the request.
	BeyondForwardAuth bool `json:"beyondForwardAuth,omitempty"`

	// These are the fields of the limit and its rate with the same names.
	Ban      string `json:"ban,omitempty"`
	Strict   bool   `json:"strict,omitempty"`
	TimeZone string `json:"timeZone,omitempty"`
	StartDay int32  `json:"startDay,omitempty"`

	// Wait is the queue of the limit, with its defaults, or nil if no request waits. Priority and Reserved are those of the client's override.
	Wait     *policy.Wait `json:"wait,omitempty"`
	Priority string       `json:"priority,omitempty"`
	Reserved bool         `json:"reserved,omitempty"`

	// OnDeny is the field of the limit, or nil.
	OnDeny *policy.OnDeny `json:"onDeny,omitempty"`

	// Sharing is how the enforcers count together, or "" for Gossip. OnUnreachable is what an
	// enforcer does while it cannot reach the owner of the count, with sharing Exact or inFlight.
	Sharing       string `json:"sharing,omitempty"`
	OnUnreachable string `json:"onUnreachable,omitempty"`

	// FirstBurst is "Share" if an enforcer grants a new client only its share of the burst, and
	// otherwise "".
	FirstBurst string `json:"firstBurst,omitempty"`

	// Scope is "Global" if pools with the same database count together. KeyVisibility is "Plain" if they store the
	// key as text. Otherwise each is "".
	Scope         string `json:"scope,omitempty"`
	KeyVisibility string `json:"keyVisibility,omitempty"`

	// KeepAbandoned is the duration of inFlight.keepAbandoned.
	KeepAbandoned string `json:"keepAbandoned,omitempty"`

	// PerEndpointOf is the Service of inFlight.perEndpointOf, for policies from files. Rate is then that of one endpoint.
	PerEndpointOf string `json:"perEndpointOf,omitempty"`

	// Slot identifies the request among those in flight. It is nil for other limits.
	Slot *Part `json:"slot,omitempty"`

	// Charge is "Always" if the limit counts the cost of denied calls too, and otherwise "".
	Charge string `json:"charge,omitempty"`

	// Refunds is "Deny" if the limit refuses negative costs, and otherwise "".
	Refunds string `json:"refunds,omitempty"`

	// Records and RecordsReason are those of policy.Records.
	Records       bool   `json:"records,omitempty"`
	RecordsReason string `json:"recordsReason,omitempty"`

	// AsksOwner and Counting are those of policy.Counting, for the client's rate. Advice is a hint about that rate, which is not a
	// warning.
	AsksOwner bool   `json:"asksOwner,omitempty"`
	Counting  string `json:"counting,omitempty"`
	Advice    string `json:"advice,omitempty"`
}

// Condition is one expression of `when` and its value. An expression that fails counts as true.
type Condition struct {
	Expression string `json:"expression"`
	Holds      bool   `json:"holds"`
	Error      string `json:"error,omitempty"`
}

// Part is one part of a key. An expression that fails counts as "".
type Part struct {
	Expression string `json:"expression"`
	Value      string `json:"value"`
	Error      string `json:"error,omitempty"`
}

// Row describes the search for the row of a request.
type Row struct {
	Table string `json:"table"`
	Key   Part   `json:"key"`
	Found bool   `json:"found"`

	// TableMissing means that the limit cannot be checked. It denies with 503 if OnUnreachable is Deny, and otherwise admits.
	TableMissing bool `json:"tableMissing,omitempty"`
}

// Credits describes the prepaid tokens of a client. Bought is the value of Expression.
type Credits struct {
	Expression string `json:"expression"`
	Bought     int64  `json:"bought"`
	Pack       *Part  `json:"pack,omitempty"`
}

// Failure is an expression without a valid value.
type Failure struct {
	Expression string `json:"expression"`
	Error      string `json:"error"`
}

// Override is the exception that applies to a client.
type Override struct {
	Index     int      `json:"index"` // in the limit's overrides
	Key       []string `json:"key"`   // its patterns
	Deny      bool     `json:"deny,omitempty"`
	Unlimited bool     `json:"unlimited,omitempty"`
	When      []string `json:"when,omitempty"` // its conditions
}

// Explain returns which limits of a snapshot apply to a request. It returns the same errors as
// Try.
func Explain(s *policy.Snapshot, r *Request) (*Explanation, error) {
	front, err := r.frontEnd()
	if err != nil {
		return nil, err
	}
	req, err := r.requestOf(front)
	if err != nil {
		return nil, err
	}
	domain := s.Domain(r.Domain)
	if domain == nil {
		return nil, noDomain(r.Domain)
	}
	out := &Explanation{Domain: r.Domain, Limits: []Finding{}}
	records := s.Records()
	model := r.model()
	findings := r.findings(limit.InstantOf(time.Now()), domain, req)
	for i, f := range findings {
		finding := findingOf(s, &f)
		finding.FurtherKey = i > 0 && sameMatch(findings[i-1], f)
		r := records[s.Meters[f.Limit.Meter].Limit]
		if finding.Applies {
			finding.Records = r.Kept
			finding.RecordsReason = r.Reason
			finding.Price = priceAt(s, f.Limit, model)
		}
		out.Limits = append(out.Limits, finding)
	}
	out.addWritten(s)
	return out, nil
}

func findingOf(s *policy.Snapshot, f *match.Finding) Finding {
	out := Finding{Name: nameOf(f.Limit.Quota), Missing: f.Missing, Method: f.Method, Path: f.Path, Shadow: f.Limit.Shadow(), Warnings: f.Limit.Warnings()}
	out.Advice = s.Meters[f.Limit.Meter].Advice()
	out.Needs = f.Limit.Features().Names()
	if f.Descriptor != match.AllDescriptors {
		out.Descriptor = &f.Descriptor
	}
	for _, when := range f.When {
		out.When = append(out.When, Condition{when.Source, when.Value, text(when.Err)})
	}
	for _, key := range f.Key {
		out.Key = append(out.Key, Part{key.Source, key.Value, text(key.Err)})
	}
	if key := f.RowKey; key != nil {
		out.Row = &Row{Key: Part{key.Source, key.Value, text(key.Err)}, Found: f.RowFound, TableMissing: f.WithoutTable}
	}
	for _, failure := range f.Failures {
		out.Failures = append(out.Failures, Failure{failure.Source, failure.Err.Error()})
	}
	if c := f.Charge; c != nil {
		if c.Rule != nil && c.Rule.Params.Calendar().LastStartDay() > 1 {
			out.StartDay = int32(c.Rule.Params.StartDay())
		}
		out.Applies = true
		out.Shadow = c.Quota.Shadow
		out.Paused = c.Quota.Paused
		out.setDoubt(f.Limit, c.Doubt)
		out.Rate = RateOf(c.Quota)
		out.Cost = int64(c.Cost)
		out.BeyondForwardAuth = c.Quota.BeyondForwardAuth
		out.setOptions(&s.Meters[f.Limit.Meter])
		if !c.Deny && !c.Unlimited {
			out.setCounting(&s.Meters[c.Meter])
		}
		if f.Slot != nil {
			out.Slot = &Part{f.Slot.Source, f.Slot.Value, text(f.Slot.Err)}
		}
		out.Credits = creditsOf(f)
		if f.Limit.Cost != nil {
			out.CostFrom = f.Limit.Cost.Source()
		}
		if f.Limit.ResponseCost != nil {
			out.CostFrom = f.Limit.ResponseCost.Source()
			out.AfterResponse = true
			out.Cost = 0
		}
		if f.Override >= 0 {
			out.Override = &Override{f.Override, f.Patterns, f.Limit.Exception(f.Override).Deny, c.Unlimited, f.OverrideWhen}
		}
	}
	return out
}

func creditsOf(f *match.Finding) *Credits {
	if !f.Charge.OffersCredits() {
		return nil
	}
	out := &Credits{Expression: f.Limit.Credits.Bought.Source(), Bought: int64(f.Charge.Credits.Bought())}
	if f.Pack != nil {
		out.Pack = &Part{f.Pack.Source, f.Pack.Value, text(f.Pack.Err)}
	}
	return out
}

func (f *Finding) setCounting(meter *policy.Meter) {
	counting := meter.Counting()
	f.AsksOwner = counting.AsksOwner
	f.Counting = counting.Text
	f.Advice = meter.Advice()
}

// setOptions fills in the options of a limit that differ from their defaults.
func (f *Finding) setOptions(meter *policy.Meter) {
	if meter.Sharing != policy.Gossip {
		f.Sharing = meter.Sharing.String()
	}
	if meter.Sharing == policy.Exact || meter.InFlight {
		f.OnUnreachable = meter.OnUnreachable.String()
	}
	if meter.Global {
		f.Scope = policy.ScopeGlobal
	}
	if meter.PlainKey {
		f.KeyVisibility = policy.KeyPlain
	}
	if meter.Cautious {
		f.FirstBurst = policy.Share
	}
	if meter.Params.ChargesAlways() {
		f.Charge = policy.Always
	}
	if meter.RefusesRefunds {
		f.Refunds = policy.RefundsDeny
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
