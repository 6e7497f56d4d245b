package plugin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/files"
	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Question is a request that a command asks about.
type Question struct {
	// Policy selects the domain of this policy. Set it or Request.Domain.
	Policy string

	Request inspect.Request
}

// addressed returns the question's request with its domain, and the enforcers to ask.
func (q *Question) addressed(ctx context.Context, o *Options) (*inspect.Request, []enforcer, error) {
	if (q.Policy == "") == (q.Request.Domain == "") {
		return nil, nil, errors.New("no limits selected: write the name of a policy, or a --domain")
	}
	where, err := o.connect()
	if err != nil {
		return nil, nil, err
	}
	request := q.Request
	if q.Policy == "" {
		enforcers, err := where.pool(ctx, true)
		return &request, enforcers, err
	}
	t, err := where.find(ctx, q.Policy)
	if err != nil {
		return nil, nil, err
	}
	request.Domain = t.domain
	return &request, t.enforcers, nil
}

// inFiles returns the question's request with its domain, and the policies in files.
func (q *Question) inFiles(ctx context.Context, o *Options, path string) (*inspect.Request, *policy.Snapshot, error) {
	snapshot, err := files.Load(ctx, path)
	if err != nil {
		return nil, nil, fmt.Errorf("-f %s:\n%w", path, err)
	}
	request := q.Request
	domains := map[string]bool{}
	for i := range snapshot.Document.Policies {
		p := &snapshot.Document.Policies[i]
		if q.Policy == "" || p.Name == q.Policy && (o.Namespace == "" || p.Namespace == o.Namespace) {
			domains[p.Domain] = true
		}
	}
	switch all := slices.Sorted(maps.Keys(domains)); {
	case request.Domain != "":
	case len(all) == 1:
		request.Domain = all[0]
	case len(all) == 0:
		return nil, nil, fmt.Errorf("-f %s has no policy %s: correct the name, or add the policy's namespace with -n", path, q.Policy)
	default:
		return nil, nil, fmt.Errorf("-f %s has the domains %s: select one with --domain", path, strings.Join(all, ", "))
	}
	return &request, snapshot, nil
}
