package plugin

import (
	"context"
	"errors"
	"net/http"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/request"
)

// LimitNames returns the names of the limits in the selected namespace, by the name of their policy. If some pools do not
// answer, it returns the names from the others, and an error.
func LimitNames(ctx context.Context, o Options) (map[string][]string, error) {
	where, err := o.connect()
	if err != nil {
		return nil, err
	}
	if c, ok := where.(*cluster); ok {
		// An observer may not read policies, but may ask the enforcers.
		if names, err := c.limitNames(ctx); !forbidden(err) {
			return names, err
		}
	}
	scopes, err := where.scopes(ctx, "", false)
	names := map[string][]string{}
	for _, s := range scopes {
		err = errors.Join(err, s.addLimitNames(ctx, names))
	}
	return names, err
}

// limitNames reads the names from the API server, which takes one call and needs no enforcer.
func (c *cluster) limitNames(ctx context.Context) (map[string][]string, error) {
	var list v1alpha1.RateLimitPolicyList
	if err := c.get(ctx, &list, nil, apiPath, "namespaces", c.namespace, "ratelimitpolicies"); err != nil {
		return nil, err
	}
	names := map[string][]string{}
	for _, p := range list.Items {
		for _, limit := range p.Spec.Limits {
			names[p.Name] = append(names[p.Name], limit.Name)
			if limit.Credits != nil {
				names[p.Name] = append(names[p.Name], limit.Name+request.CreditsSuffix)
			}
		}
	}
	return names, nil
}

// addLimitNames adds the limits that are in force. Of two policies with the same name, the first counts, as in pools.find.
func (s scope) addLimitNames(ctx context.Context, names map[string][]string) error {
	if s.problem != nil {
		return s.problem
	}
	state, err := askOne[report.State](ctx, s.enforcers, http.MethodGet, "/v1/state", nil)
	if err != nil {
		return err
	}
	for _, p := range state.Policies {
		if !s.selects(p.Namespace, p.Name) || names[p.Name] != nil {
			continue
		}
		for _, limit := range p.Limits {
			names[p.Name] = append(names[p.Name], limit.Name)
		}
	}
	return nil
}
