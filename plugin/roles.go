package plugin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// This file has the ways around objects that a user may not read. A team may not read pools, and an
// observer may not read policies.

// sender is the type of the function send.
type sender func(ctx context.Context, client *http.Client, method, url string, header http.Header, body any) (*http.Response, error)

// sendForTeam is the function send for a URL of the API server that the Role for teams allows. That Role is usually bound only to
// ServiceAccounts, so it repeats a forbidden call as the team's account. The API server does not pass that token on to a pod.
func (c *cluster) sendForTeam(ctx context.Context, client *http.Client, method, url string, header http.Header, body any) (*http.Response, error) {
	resp, denied := send(ctx, client, method, url, header, body)
	if !forbidden(denied) {
		return resp, denied
	}
	token, err := c.tokens.get(ctx, purpose{apiServer: true})
	if err != nil {
		return nil, fmt.Errorf("%w; %w", denied, err)
	}
	header = header.Clone()
	header.Set("Authorization", "Bearer "+token)
	return send(ctx, &http.Client{Transport: c.anonymous, Timeout: client.Timeout}, method, url, header, body)
}

// teamEnforcers returns the pods that the Role for teams names. Only a protected pool has that Role.
// Denied is why the user could not find the pods in the usual way.
func (c *cluster) teamEnforcers(ctx context.Context, pool string, denied error) (all []enforcer, err error) {
	var role rbacv1.Role
	url := c.base.JoinPath("apis/rbac.authorization.k8s.io/v1/namespaces", c.pools, "roles", v1alpha1.TeamRole(pool))
	resp, err := c.sendForTeam(ctx, c.client, http.MethodGet, url.String(), http.Header{}, nil)
	if err == nil {
		err = decode(resp, &role)
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nthe Role for teams: %w", denied, err)
	}
	for _, rule := range role.Rules {
		if !slices.Contains(rule.Resources, "pods/proxy") {
			continue
		}
		for _, port := range rule.ResourceNames {
			pod, _, _ := strings.Cut(strings.TrimPrefix(port, "https:"), ":")
			e := c.enforcer(pod, port)
			e.protected = true
			e.team = true
			all = append(all, e)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("EnforcerPool %s/%s has no ready pod with the argument --protection: try again when its rollout has ended", c.pools, pool)
	}
	return all, nil
}

// allPools returns a scope for each pool, with all policies that selects accepts. Denied is why the
// user could not read the policies.
func (c *cluster) allPools(ctx context.Context, selects func(namespace, policy string) bool, denied error) (scopes []scope, err error) {
	var pools v1alpha1.EnforcerPoolList
	if err := c.get(ctx, &pools, nil, apiPath, "namespaces", c.pools, "enforcerpools"); err != nil {
		return nil, denied
	}
	for i := range pools.Items {
		s := scope{selects: selects}
		s.enforcers, s.problem = c.enforcers(ctx, pools.Items[i].Name, false)
		scopes = append(scopes, s)
	}
	return scopes, nil
}

// findInPools finds a policy by asking an enforcer of each pool.
func (c *cluster) findInPools(ctx context.Context, policy string, denied error) (*target, error) {
	scopes, err := c.allPools(ctx, nil, denied)
	if err != nil {
		return nil, err
	}
	problems := []error{fmt.Errorf("no policy %s/%s is in force: correct the name, or add the policy's namespace with -n", c.namespace, policy)}
	for _, s := range scopes {
		if s.problem != nil {
			problems = append(problems, s.problem)
			continue
		}
		state, err := askOne[report.State](ctx, s.enforcers, http.MethodGet, "/v1/state", nil)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		for i := range state.Policies {
			if p := &state.Policies[i]; p.Namespace == c.namespace && p.Name == policy {
				return &target{p.Namespace, p.Name, p.Domain, len(p.Targets) > 0, s.enforcers}, nil
			}
		}
	}
	return nil, errors.Join(problems...)
}
