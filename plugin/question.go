package plugin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// Question is a request that a command asks about.
type Question struct {
	// Policy selects the domain of this policy. Set it, Target or Request.Domain.
	Policy string

	// Target selects the policies of a Gateway, a route or a rule: gateway/NAME, httproute/NAME, grpcroute/NAME, or a
	// route and /RULE. Gateway is that of the route, as NAMESPACE/NAME. It is needed only if there are several.
	Target, Gateway string

	Request inspect.Request
}

// addressed returns the question's request with its domain, and the enforcers to ask. The front end may be nil.
func (q *Question) addressed(ctx context.Context, o *Options, front *capability.FrontEnd) (*inspect.Request, []enforcer, error) {
	a, err := q.attachment(o)
	if err != nil {
		return nil, nil, err
	}
	if a == nil && (q.Policy == "") == (q.Request.Domain == "") {
		return nil, nil, errors.New("no limits selected: write the name of a policy, or a --domain, or a route such as httproute/cart")
	}
	where, err := o.connect()
	if err != nil {
		return nil, nil, err
	}
	request := q.Request
	if a != nil {
		enforcers, err := where.attach(ctx, a)
		request.Domain = a.route().Domain()
		request.JWT = deliveredClaims(request.JWT, front, true)
		return &request, enforcers, err
	}
	if q.Policy == "" {
		enforcers, err := where.pool(ctx, true)
		request.JWT = deliveredClaims(request.JWT, front, false)
		return &request, enforcers, err
	}
	t, err := where.find(ctx, q.Policy)
	if err != nil {
		return nil, nil, err
	}
	request.Domain = t.domain
	request.JWT = deliveredClaims(request.JWT, front, t.hasTargets)
	return &request, t.enforcers, nil
}

// attachment returns the question's target, or nil if it has none.
func (q *Question) attachment(o *Options) (*attachment, error) {
	switch {
	case q.Target == "" && q.Gateway != "":
		return nil, errors.New("--gateway belongs to a route: write one such as httproute/cart, or ask for gateway/NAME")
	case q.Target == "":
		return nil, nil
	case q.Policy+q.Request.Domain != "":
		return nil, fmt.Errorf("%s selects the policies already: remove --domain", q.Target)
	}
	return parseTarget(q.Target, o.Namespace, q.Gateway, ofFlags)
}

var errSeveralDomains = errors.New("select one with --domain, or write a policy or a route")

// inFiles returns the question's request with its domain, and the policies in files. The front end may be nil.
func (q *Question) inFiles(o *Options, path string, read *policyFiles, front *capability.FrontEnd) (*inspect.Request, *policy.Snapshot, error) {
	a, err := q.attachment(o)
	if err != nil {
		return nil, nil, err
	}
	snapshot, err := read.compileNow()
	if err != nil {
		return nil, nil, fmt.Errorf("-f %s:\n%w", path, err)
	}
	request := q.Request
	domains := map[string]bool{}
	policies := []report.Policy{}
	for i := range snapshot.Document.Policies {
		p := &snapshot.Document.Policies[i]
		policies = append(policies, report.Policy{Namespace: p.Namespace, Targets: p.TargetNames()})
		if q.Policy == "" || p.Name == q.Policy && (o.Namespace == "" || p.Namespace == o.Namespace) {
			domains[p.Domain] = true
		}
	}
	switch all := slices.Sorted(maps.Keys(domains)); {
	case a != nil:
		err = a.complete(policies)
		request.Domain = a.route().Domain()
	case request.Domain != "":
	case len(all) == 1:
		request.Domain = all[0]
	case len(all) == 0:
		return nil, nil, fmt.Errorf("-f %s has no policy %s: correct the name, or add the policy's namespace with -n", path, q.Policy)
	default:
		return nil, snapshot, fmt.Errorf("-f %s has the domains %s: %w", path, strings.Join(all, ", "), errSeveralDomains)
	}
	request.JWT = deliveredClaims(request.JWT, front, isAttached(snapshot, request.Domain))
	return &request, snapshot, err
}
