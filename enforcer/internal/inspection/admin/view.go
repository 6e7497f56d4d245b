package admin

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/request"
)

// forbidden means that a question is about another namespace than the caller's.
type forbidden string

// Error returns the text.
func (f forbidden) Error() string { return string(f) }

// view is what one caller may see. Its methods are those of Options, limited to the caller's namespace.
type view struct {
	o         *Options
	namespace string // "" for all
}

// owns reports whether the policies of a domain are in the caller's namespace.
func (v view) owns(domain string) bool {
	if request.IsRouteDomain(domain) {
		return v.ownsRoute(domain)
	}
	return v.o.Owner != nil && v.o.Owner(domain) == v.namespace
}

// state copies only fields that cannot name another namespace, so a new field is hidden by default.
func (v view) state(known []string) report.State {
	if v.namespace == "" {
		return v.o.State(known)
	}
	s := v.o.State(nil)
	own := []report.Policy{}
	for i := range s.Policies {
		if s.Policies[i].Namespace == v.namespace {
			own = append(own, s.Policies[i])
		}
	}
	return report.State{
		Node: s.Node, Version: s.Version, Started: s.Started, Now: s.Now, Ready: s.Ready, Policies: own, Peers: []report.Peer{},
		Traffic:    slices.DeleteFunc(s.Traffic, func(t report.Traffic) bool { return t.Namespace != v.namespace }),
		Unsupplied: slices.DeleteFunc(s.Unsupplied, func(u report.Unsupplied) bool { return u.Namespace != v.namespace }),
		Tables:     slices.DeleteFunc(s.Tables, func(t report.Table) bool { return t.Namespace != v.namespace }),
	}
}

func (v view) requests(domain string, limit int) *inspect.Requests {
	if v.namespace == "" {
		return v.o.Requests(domain, limit)
	}
	all := v.o.Requests(domain, math.MaxInt)
	own := slices.DeleteFunc(slices.Clone(all.Requests), func(s inspect.Seen) bool { return !v.sees(&s) })
	for i := range own {
		v.narrowSeen(&own[i])
	}
	return &inspect.Requests{Node: all.Node, Requests: inspect.Latest(own, limit)}
}

// sees reports whether a request belongs to the caller. Its domain may have had another owner at the time.
func (v view) sees(s *inspect.Seen) bool {
	if !s.KnownDomain {
		return strings.HasPrefix(s.Domain, v.namespace+".")
	}
	if request.IsRouteDomain(s.Domain) { // the namespace of a Gateway sees the requests of all its routes
		return v.ownsRoute(s.Domain) || slices.ContainsFunc(slices.Collect(request.RouteGateways(s.Domain)), func(gateway string) bool {
			return strings.HasPrefix(gateway, v.namespace+"/")
		})
	}
	return v.owns(s.Domain) && !slices.ContainsFunc(s.Limits, func(l inspect.Verdict) bool { return l.Namespace != v.namespace })
}

func (v view) shares() *inspect.Shares {
	all := v.o.Shares()
	if v.namespace == "" {
		return all
	}
	return &inspect.Shares{
		Clients: slices.DeleteFunc(slices.Clone(all.Clients), func(s inspect.Share) bool { return s.Namespace != v.namespace }),
		Queues:  slices.DeleteFunc(slices.Clone(all.Queues), func(q inspect.Queue) bool { return q.Namespace != v.namespace }),
	}
}

func (v view) recent() *inspect.Recent {
	if v.o.Recent == nil {
		return nil
	}
	all := v.o.Recent()
	if all == nil || v.namespace == "" {
		return all
	}
	return all.Of(func(n inspect.Name) bool { return n.Namespace == v.namespace })
}

// checkDomain returns the same error for a domain of another namespace as for one that does not exist.
func (v view) checkDomain(domain string) error {
	if v.namespace == "" || v.owns(domain) {
		return nil
	}
	return inspect.NotFound(fmt.Sprintf("no policy in force in namespace %s has the domain %q", v.namespace, domain))
}

func (v view) explain(r *inspect.Request) (*inspect.Explanation, error) {
	if err := v.checkDomain(r.Domain); err != nil {
		return nil, err
	}
	e, err := v.o.Inspect.Explain(r)
	if err == nil && v.namespace != "" && request.IsRouteDomain(r.Domain) {
		v.narrowExplanation(e)
	}
	return e, err
}

func (v view) try(r *inspect.Request) (*inspect.Answer, error) {
	if err := v.checkDomain(r.Domain); err != nil {
		return nil, err
	}
	a, err := v.o.Inspect.Try(r)
	if err == nil && v.namespace != "" && request.IsRouteDomain(r.Domain) {
		v.narrowAnswer(a)
	}
	return a, err
}

func (v view) look(c *inspect.Client) (*inspect.Counter, error) {
	if v.namespace != "" && c.Namespace != v.namespace {
		return nil, forbidden(fmt.Sprintf("this token shows only namespace %s: other namespaces need the Role %s", v.namespace, v1alpha1.ObserverAccount))
	}
	return v.o.Inspect.Look(c)
}

// reset checks only the namespace of the limit. The name of a counter and the secret of a handle both depend on that
// namespace, so no other field can select a counter outside it.
func (v view) reset(c *inspect.Client) (*inspect.Counter, error) {
	if v.namespace != "" && c.Namespace != v.namespace {
		return nil, forbidden(fmt.Sprintf("this token resets only clients of namespace %s, not of limit %s: use a ServiceAccount of the limit's namespace, or the Role %s",
			v.namespace, c.Name, v1alpha1.ResetterAccount))
	}
	return v.o.Inspect.Reset(c)
}
