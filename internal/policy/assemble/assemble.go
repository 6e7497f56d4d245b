// Package assemble builds the document of a pool from RateLimitPolicy resources. It checks
// every policy and the budgets, decides which namespace owns which domain, and keeps the last
// good version of a rejected policy. The manager and the standalone enforcer both use it, so they
// treat the same YAML alike.
package assemble

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Input has everything that determines a document.
type Input struct {
	// Pool is the pool's name.
	Pool string

	// Policies are the policies that select this pool.
	Policies []v1alpha1.RateLimitPolicy

	// Gateways are the Gateways that belong to the pool, as namespace/name, in any order. The document gets them if a policy
	// has targets.
	Gateways []string

	// Routes are the routes of the pool's Gateways whose proxy reports only Envoy's name of a route, in any order. The
	// document gets those to which a policy applies.
	Routes []policy.Route

	// Barred has the namespaces whose policies may not use the pool. The value is a message for
	// the authors of these policies.
	Barred map[string]string

	// Unchecked has the policies that the caller cannot check yet, such as those whose limits it had no memory for. They count
	// as above a budget, and keep their last good version. The value is a message for their authors.
	Unchecked map[types.NamespacedName]string

	// Domains say which namespace may use which domain, as in spec.domains of the pool.
	Domains []v1alpha1.DomainOwner

	// Namespaces has the namespaces that exist, or at least those with whose name and a dot a
	// domain begins. They own these domains. With nil, a namespace owns only those of them that
	// its own policies have.
	Namespaces map[string]bool

	// Endpoints has the number of ready endpoints of each Service in an inFlight.perEndpointOf. For a Service that is
	// missing here, an unchanged policy keeps its slots in Previous, and another one has those of one endpoint.
	Endpoints map[types.NamespacedName]int

	// Oldest limits the fields that policies may begin to use.
	Oldest Reader

	// Defaults are the pool's defaults for fields that limits leave out. It may be nil.
	Defaults *v1alpha1.LimitDefaults

	// Paused is spec.limitsPaused of the pool.
	Paused bool

	// Protection is that of the pool. It sets the default of refunds.
	Protection v1alpha1.Protection

	// Database says whether the pool stores its counts in PostgreSQL. It affects only Outcome.Apart.
	Database bool

	// LacksStorage means that the enforcer keeps its counts only in memory, so no policy may have credits. In a cluster, their
	// table needs a database anyway.
	LacksStorage bool

	// Tables says which policies may have spec.table. With nil, all may.
	Tables *Tables

	// Standalone means that the policies have one author, so no budget has to protect a namespace from another. Only
	// policy.MaxPoolMemory then rejects policies, and the other budgets set Outcome.Warning. No manager counts
	// endpoints then, so inFlight.perEndpointOf is invalid.
	Standalone bool

	// Previous is the document in force, or nil. If the new version of a policy is rejected, the
	// version in Previous stays, unless its domain now belongs to another namespace.
	Previous *policy.Document

	// Cache keeps results for unchanged policies. With nil, every policy is compiled again.
	Cache *Cache
}

// Result is a document, and the outcome of each policy.
type Result struct {
	Document *policy.Document
	Outcomes map[types.NamespacedName]Outcome

	// Omitted has the routes that exceed policy.MaxRoutesMemory. Their requests get only the policies of their Gateway.
	Omitted []policy.Route
}

// Outcome says whether a policy was accepted, and which version is in force.
type Outcome struct {
	// Reason is one of v1alpha1.ReasonAccepted, ReasonInvalid, ReasonDomainConflict, ReasonCountsConflict, ReasonSuperseded,
	// ReasonBudgetExceeded, ReasonEnforcersTooOld, ReasonNotAllowedByPool and ReasonTableNotAllowed.
	Reason string

	// Message explains the reason to the policy's author.
	Message string

	// Warning says why an accepted policy would be rejected if it were new, or is "". Message
	// includes it, except with Input.Standalone.
	Warning string

	// Apart tells the author that the version in force has Global limits, but the pool has no database to share them.
	// They then count within the pool. It is "" otherwise. Message does not include it.
	Apart string

	// Unnotified tells the author that the version in force has notifyAt, but Input.Tables has no database. It is ""
	// otherwise. Message does not include it.
	Unnotified string

	// Mistakes are the warnings about the limits of an accepted policy, see policy.Size.Warnings. Message does not include them.
	Mistakes string

	// Domain is the domain of the policy's new version.
	Domain string

	// InForce is the generation of the policy in the document, or 0 if the document has none.
	InForce int64

	// Cause is the beginning of Message, if that goes on to say whether an earlier generation stays in force. It is "" otherwise.
	Cause string
}

const validMessage = "the policy is valid"

// WarningPrefix comes before the Warning in the Message of an Outcome.
const WarningPrefix = "; warning: it stays in force only because it was accepted earlier: "

// Accepted reports whether the document has this generation of the policy.
func (o Outcome) Accepted() bool { return o.Reason == v1alpha1.ReasonAccepted }

// candidate is a policy that may get into the document.
type candidate struct {
	name      types.NamespacedName
	created   time.Time
	version   *measured // the version for the document: the new one, the last good one, or nil
	last      *measured // the last good version, or nil
	excessive *measured // the new version, if it is above a budget
	unchanged bool      // the new version is the last good one, apart from the pool's defaults
	follows   bool      // the new version has inFlight.perEndpointOf
	outcome   Outcome
}

// Document builds the document of a pool. The result depends only on the input.
func Document(in Input) Result {
	if in.Cache == nil {
		in.Cache = NewCache()
	}
	in.Cache.standalone = in.Standalone
	result, again := in.assemble()
	if again {
		in.Previous = result.Document
		result, _ = in.assemble()
	}
	result.Document.Paused = in.Paused
	if targeted := targetedObjects(result.Document.Policies); len(targeted) > 0 {
		result.Document.Gateways = slices.Sorted(slices.Values(in.Gateways))
		result.Document.Routes, result.Omitted = selectRoutes(targeted, in.Routes)
	}
	return result
}

// assemble is one pass of Document. Again is as for admit.
func (in *Input) assemble() (_ Result, again bool) {
	candidates := make([]*candidate, 0, len(in.Policies))
	previous := byName(in.Previous)
	for i := range in.Policies {
		p := &in.Policies[i]
		if why, barred := in.Barred[p.Namespace]; barred {
			candidates = append(candidates, refused(p, why))
		} else if why, ok := in.Unchecked[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}]; ok {
			candidates = append(candidates, in.unchecked(p, why, previous))
		} else {
			candidates = append(candidates, in.check(p, previous))
		}
	}
	in.Cache.sweep()
	again = in.admit(candidates)

	policies := make([]policy.Policy, 0, len(candidates))
	outcomes := make(map[types.NamespacedName]Outcome, len(candidates))
	spellings := mixedSpellings(candidates)
	for _, c := range candidates {
		if c.version != nil {
			c.outcome.InForce = c.version.Generation
			c.outcome.Apart = in.apart(c.version.Policy)
			c.outcome.Unnotified = in.unnotified(c.version.Policy)
			policies = append(policies, *c.version.Policy)
			if !c.outcome.Accepted() {
				c.outcome.Cause = c.outcome.Message
				c.outcome.Message = fmt.Sprintf("%s; generation %d stays in force", c.outcome.Message, c.version.Generation)
				if c.follows {
					c.outcome.Message += frozenSlots
				}
			} else {
				c.outcome.Mistakes = joinWarnings(c.version.size.Warnings, spellings[policy.Name{Namespace: c.name.Namespace, Policy: c.name.Name}])
			}
		}
		if c.outcome.Warning != "" && !in.Standalone {
			c.outcome.Message += WarningPrefix + c.outcome.Warning
		}
		outcomes[c.name] = c.outcome
	}
	return Result{Document: policy.New(in.Pool, policies), Outcomes: outcomes}, again
}

// mixedSpellings returns the warnings of policy.MixedSpellings for the versions in force.
func mixedSpellings(candidates []*candidate) map[policy.Name]string {
	sizes := make([]policy.Size, 0, len(candidates))
	for _, c := range candidates {
		if c.version != nil {
			sizes = append(sizes, c.version.size)
		}
	}
	return policy.MixedSpellings(sizes)
}

func joinWarnings(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// refused returns the candidate for a policy that may not use the pool. No version of it is
// enforced, and it cannot own a domain.
func refused(p *v1alpha1.RateLimitPolicy, why string) *candidate {
	return &candidate{
		name:    types.NamespacedName{Namespace: p.Namespace, Name: p.Name},
		created: p.CreationTimestamp.Time,
		outcome: Outcome{Reason: v1alpha1.ReasonNotAllowedByPool, Message: why, Domain: domainOf(p)},
	}
}

// unchecked returns the candidate for a policy in Input.Unchecked.
func (in *Input) unchecked(p *v1alpha1.RateLimitPolicy, why string, previous map[types.NamespacedName]*policy.Policy) *candidate {
	c := refused(p, why)
	c.outcome.Reason = v1alpha1.ReasonBudgetExceeded
	if last := previous[c.name]; last != nil && last.UID == string(p.UID) {
		c.last, _ = in.Cache.measure(last) // nil if this release cannot compile it
		c.version = c.last
	}
	return c
}

// check selects the version of a policy that can be enforced.
func (in *Input) check(p *v1alpha1.RateLimitPolicy, previous map[types.NamespacedName]*policy.Policy) *candidate {
	name := types.NamespacedName{Namespace: p.Namespace, Name: p.Name}
	next := in.Cache.policy(p, settingsOf(in.Defaults, in.Protection))
	c := &candidate{name: name, created: p.CreationTimestamp.Time}
	c.outcome = Outcome{Reason: v1alpha1.ReasonAccepted, Message: validMessage + in.taken(p), Domain: next.Domain}
	c.follows = slices.ContainsFunc(next.Limits, followsEndpoints)
	var err error
	c.version, err = in.measure(next, previous[name])
	switch last := previous[name]; {
	case last == nil || last.UID != next.UID:
	case err == nil && sameVersion(last, next):
		c.last = &measured{last, c.version.size}
		c.unchanged = true
	default:
		c.last, _ = in.Cache.measure(withDeniedRefunds(last, next)) // nil if this release cannot compile it
	}
	if err != nil {
		c.outcome.Reason = v1alpha1.ReasonInvalid
		c.outcome.Message = explain(err)
		c.version = c.last
	} else if why := in.refusesCredits(next); why != "" {
		c.outcome.Reason = v1alpha1.ReasonInvalid
		c.outcome.Message = why
		c.version = c.last
	} else if why := in.refusesTable(next); why != "" {
		c.outcome.Reason = v1alpha1.ReasonTableNotAllowed
		c.outcome.Message = why
		c.version = c.last
	}
	return c
}

// withDeniedRefunds returns the last version of a policy, in which each limit refuses refunds if it does so in the next one.
// Otherwise a rejected edit would keep a limit open to refunds after its pool has become protected.
func withDeniedRefunds(last, next *policy.Policy) *policy.Policy {
	kept := *last
	kept.Limits = slices.Clone(last.Limits)
	for i := range kept.Limits {
		l := &kept.Limits[i]
		denies := func(n policy.Limit) bool { return n.Name == l.Name && n.Refunds == policy.RefundsDeny }
		if l.InFlight == nil && slices.ContainsFunc(next.Limits, denies) {
			l.Refunds = policy.RefundsDeny
		}
	}
	return &kept
}

// sameVersion reports whether two policies with the same UID have the same spec. A file can change without a new generation.
func sameVersion(a, b *policy.Policy) bool {
	return a.Generation == b.Generation && (a.UID != "" || reflect.DeepEqual(a, b))
}

// taken lists the pool's defaults that a policy uses, as text for its author. It may be empty.
func (in *Input) taken(p *v1alpha1.RateLimitPolicy) string {
	d := cmp.Or(in.Defaults, &v1alpha1.LimitDefaults{})
	limits := p.Spec.Limits
	var all []string
	add := func(field, value string, takes func(v1alpha1.Limit) bool) {
		if value != "" && slices.ContainsFunc(limits, takes) {
			all = append(all, field+" "+value)
		}
	}
	hasSharing := func(l v1alpha1.Limit) bool {
		return l.InFlight == nil && l.Algorithm != v1alpha1.AlgorithmFairShare && l.Credits == nil
	}
	add("mode", string(d.Mode), func(l v1alpha1.Limit) bool { return l.Mode == "" })
	add("sharing", string(d.Sharing), func(l v1alpha1.Limit) bool {
		return hasSharing(l) && l.Sharing == "" && l.FirstBurst == "" && d.SharingOf(&l) == d.Sharing
	})
	add("onUnreachable", string(d.OnUnreachable), func(l v1alpha1.Limit) bool {
		return l.InFlight == nil && l.OnUnreachable == "" && d.OnUnreachableOf(&l) != ""
	})
	add("firstBurst", string(d.FirstBurst), func(l v1alpha1.Limit) bool {
		return hasSharing(l) && l.FirstBurst == "" && d.FirstBurstOf(&l) != ""
	})
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("; by the defaults of EnforcerPool %s, limits that do not say otherwise have %s", in.Pool, strings.Join(all, " and "))
}

func byName(d *policy.Document) map[types.NamespacedName]*policy.Policy {
	if d == nil {
		return nil
	}
	all := make(map[types.NamespacedName]*policy.Policy, len(d.Policies))
	for i := range d.Policies {
		p := &d.Policies[i]
		all[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}] = p
	}
	return all
}

// explain joins the errors in a policy, up to about 1 KiB.
func explain(err error) string {
	const most = 1024
	faults := policy.Errors(err)
	text := ""
	for i, fault := range faults {
		next := fault.Detail()
		if i > 0 {
			next = "; " + next
		}
		if len(text)+len(next) > most && i > 0 {
			return fmt.Sprintf("%s; and %d more", text, len(faults)-i)
		}
		text += next
	}
	return text
}
