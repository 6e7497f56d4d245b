package plugin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

const (
	// patience is the timeout of one call.
	patience = 10 * time.Second

	apiPath = "apis/sluice.dev/v1alpha1"
)

// cluster reaches the enforcers through an API server, with the permissions of the user.
type cluster struct {
	config      *rest.Config
	client      *http.Client
	anonymous   http.RoundTripper // without the user's credentials, which would win over a token
	base        *url.URL
	namespace   string // of the policies
	pools       string // namespace of the pools
	defaultPool string // pool to ask if no policy selects one
	tokens      *tokens

	forwarded sync.Map // the *podRoute by port, for those that use a port-forward
}

// kubeconfig returns the kubeconfig with the overrides of the options.
func (o *Options) kubeconfig() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.Kubeconfig
	overrides := &clientcmd.ConfigOverrides{CurrentContext: o.Context}
	overrides.Context.Namespace = o.Namespace
	overrides.AuthInfo.Impersonate = o.As
	overrides.AuthInfo.ImpersonateGroups = o.AsGroups
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)
}

func newCluster(o *Options) (*cluster, error) {
	loader := o.kubeconfig()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("find the API server: %w; or call enforcers directly with --enforcer URL", err)
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, fmt.Errorf("find the namespace: %w", err)
	}
	config.Timeout = patience
	c := &cluster{config: config, namespace: namespace, pools: o.PoolNamespace, defaultPool: o.Pool}
	c.tokens = &tokens{account: o.ServiceAccount, cluster: func() (*cluster, error) { return c, nil }}
	if c.client, err = rest.HTTPClientFor(config); err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	if c.anonymous, err = rest.TransportFor(rest.AnonymousClientConfig(config)); err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	if c.base, _, err = rest.DefaultServerUrlFor(config); err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	return c, nil
}

// get reads an object or a list from the API server.
func (c *cluster) get(ctx context.Context, into any, query url.Values, path ...string) error {
	u := c.base.JoinPath(path...)
	u.RawQuery = query.Encode()
	return call(ctx, c.client, http.MethodGet, u.String(), nil, into)
}

// create sends an object to the API server, and replaces it by the answer.
func (c *cluster) create(ctx context.Context, object any, path ...string) error {
	return call(ctx, c.client, http.MethodPost, c.base.JoinPath(path...).String(), object, object)
}

// find implements pools.
func (c *cluster) find(ctx context.Context, policy string) (*target, error) {
	var p v1alpha1.RateLimitPolicy
	err := c.get(ctx, &p, nil, apiPath, "namespaces", c.namespace, "ratelimitpolicies", policy)
	if err != nil {
		if err = fmt.Errorf("RateLimitPolicy %s/%s: %w", c.namespace, policy, err); forbidden(err) {
			return c.findInPools(ctx, policy, err)
		}
		return nil, err
	}
	enforcers, err := c.enforcers(ctx, p.Pool(), true)
	if err != nil {
		return nil, err
	}
	return &target{p.Namespace, p.Name, assemble.Policy(&p, nil).Domain, len(p.Spec.TargetRefs) > 0, enforcers}, nil
}

// pool implements pools.
func (c *cluster) pool(ctx context.Context, team bool) ([]enforcer, error) {
	return c.enforcers(ctx, c.defaultPool, team)
}

// scopes implements pools.
func (c *cluster) scopes(ctx context.Context, policy string, all bool) ([]scope, error) {
	if policy != "" {
		t, err := c.find(ctx, policy)
		if err != nil {
			return nil, err
		}
		return []scope{{enforcers: t.enforcers, selects: func(namespace, name string) bool { return namespace == t.namespace && name == t.policy }}}, nil
	}
	path := []string{apiPath, "namespaces", c.namespace, "ratelimitpolicies"}
	if all {
		path = []string{apiPath, "ratelimitpolicies"}
	}
	var list v1alpha1.RateLimitPolicyList
	if err := c.get(ctx, &list, nil, path...); err != nil {
		if err = fmt.Errorf("RateLimitPolicies: %w", err); forbidden(err) {
			return c.allPools(ctx, func(namespace, _ string) bool { return all || namespace == c.namespace }, err)
		}
		return nil, err
	}
	byPool := map[string]map[types.NamespacedName]bool{}
	for _, p := range list.Items {
		pool := p.Pool()
		if byPool[pool] == nil {
			byPool[pool] = map[types.NamespacedName]bool{}
		}
		byPool[pool][types.NamespacedName{Namespace: p.Namespace, Name: p.Name}] = true
	}
	var scopes []scope
	for _, pool := range slices.Sorted(maps.Keys(byPool)) {
		s := scope{selects: func(namespace, name string) bool {
			return byPool[pool][types.NamespacedName{Namespace: namespace, Name: name}]
		}}
		s.enforcers, s.problem = c.enforcers(ctx, pool, !all)
		scopes = append(scopes, s)
	}
	return scopes, nil
}

// enforcers returns the ready pods of a pool. Team is as in pools.pool.
func (c *cluster) enforcers(ctx context.Context, pool string, team bool) ([]enforcer, error) {
	all, err := c.endpoints(ctx, pool)
	if team && forbidden(err) {
		return c.teamEnforcers(ctx, pool, err)
	}
	for i := range all {
		all[i].team = team
	}
	return all, err
}

// endpoints returns the ready pods in the EndpointSlices of a pool.
func (c *cluster) endpoints(ctx context.Context, pool string) ([]enforcer, error) {
	var p v1alpha1.EnforcerPool
	if err := c.get(ctx, &p, nil, apiPath, "namespaces", c.pools, "enforcerpools", pool); err != nil {
		return nil, fmt.Errorf("EnforcerPool %s/%s: %w", c.pools, pool, err)
	}
	var endpoints discoveryv1.EndpointSliceList
	selector := url.Values{"labelSelector": {discoveryv1.LabelServiceName + "=" + p.Service()}}
	if err := c.get(ctx, &endpoints, selector, "apis/discovery.k8s.io/v1/namespaces", c.pools, "endpointslices"); err != nil {
		return nil, fmt.Errorf("EndpointSlices of Service %s/%s: %w", c.pools, p.Service(), err)
	}
	all := c.pods(endpoints.Items)
	if len(all) == 0 {
		return nil, fmt.Errorf("EnforcerPool %s/%s has no ready pod: check the EndpointSlices of Service %s, or select an enforcer with --enforcer", c.pools, pool, p.Service())
	}
	for i := range all {
		all[i].protected = p.Spec.Protection.AtLeastBaseline() // a 401 would make a credential plugin log in again
	}
	return all, nil
}

// enforcer returns a pod behind the API server. Port is [https:]POD:NUMBER.
func (c *cluster) enforcer(pod, port string) enforcer {
	route := &podRoute{cluster: c, pod: pod, port: port}
	if known, ok := c.forwarded.Load(port); ok { // top looks up the pods again and again
		route = known.(*podRoute)
	}
	return enforcer{name: pod, url: route.proxyURL(), client: c.client, tokens: c.tokens, route: route}
}

// pods returns the ready pods in EndpointSlices, without duplicates and ordered by name.
func (c *cluster) pods(all []discoveryv1.EndpointSlice) (pods []enforcer) {
	for _, s := range all {
		scheme, port := adminPort(s.Ports)
		if port == nil {
			continue
		}
		for _, e := range s.Endpoints {
			ready := e.Conditions.Ready == nil || *e.Conditions.Ready
			if e.TargetRef == nil || e.TargetRef.Kind != "Pod" || !ready {
				continue
			}
			pods = append(pods, c.enforcer(e.TargetRef.Name, fmt.Sprintf("%s%s:%d", scheme, e.TargetRef.Name, *port)))
		}
	}
	slices.SortFunc(pods, func(a, b enforcer) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(pods, func(a, b enforcer) bool { return a.name == b.name })
}

// adminPort returns the number of the admin port, or nil without one. The scheme is a prefix
// for the pod's name: "https:" makes the API server's proxy use TLS.
func adminPort(ports []discoveryv1.EndpointPort) (scheme string, port *int32) {
	for _, p := range ports {
		switch {
		case p.Name == nil:
		case *p.Name == v1alpha1.AdminPort:
			return "", p.Port
		case *p.Name == v1alpha1.AdminTLSPort:
			return "https:", p.Port
		}
	}
	return "", nil
}
