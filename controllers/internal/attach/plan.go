package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Writer puts hooks in place, and removes them.
type Writer interface {
	// Ensure makes an object exist with this content, and returns it as it is stored.
	Ensure(wanted *unstructured.Unstructured) (*Hook, Problem)

	// EnsureCA makes the hook.CASecret of a namespace exist with these certificates.
	EnsureCA(namespace, certificates string) Problem

	// Remove deletes a hook.
	Remove(h *Hook) Problem
}

// Plan is the result for a cluster. It is immutable.
type Plan struct {
	Pools    map[string]PoolPlan
	Policies map[types.NamespacedName]PolicyPlan

	// HookKinds are the kinds of hooks that are needed, whether they could be written or not.
	HookKinds map[string]bool
}

// PoolPlan describes the Gateways of one generation of a pool.
type PoolPlan struct {
	UID        types.UID
	Generation int64
	Gateways   []GatewayState // in the order of spec.gateways

	// Routes are for the pool's document. Incomplete means that some could not be read.
	Routes     []policy.Route
	Incomplete bool

	// Leftover says why a hook still calls the pool, although its Gateway is not connected.
	Leftover Problem
}

// GatewayState says whether a pool can serve a Gateway, and whether its hook is in place.
type GatewayState struct {
	Name                 types.NamespacedName
	Accepted, Programmed Problem
	Hook                 string // describes the hook that is in place
}

// PolicyPlan describes the targets of one generation of a policy.
type PolicyPlan struct {
	UID        types.UID
	Generation int64
	ReadsRoute bool       // it has targets, and an expression reads route.*
	Ancestors  []Ancestor // ordered by kind, namespace and name
}

// Planner makes plans. Its zero value is ready for use. It is not safe for concurrent use.
type Planner struct {
	reads readsCache
}

// pass is the data of one plan.
type pass struct {
	*Cluster
	writer Writer
	reads  *readsCache
	plan   *Plan

	byTarget    map[Key][]*v1alpha1.RateLimitPolicy
	gateways    map[types.NamespacedName]*gateway             // of all pools
	middlewares map[Key]middleware                            // by route
	collisions  map[Key][]collision                           // by route
	kept        map[Key]bool                                  // hooks that are not obsolete
	merged      map[gatewayv1.ObjectName][]*gatewayv1.Gateway // by class, see gatewaysOfClass

	routes       []*Route
	settings     *settingIndex
	surroundings map[targetAt]*surroundings
}

// Plan writes the hooks that a cluster needs, and returns the state of its pools and policies.
func (pl *Planner) Plan(c *Cluster, w Writer) *Plan {
	p := &pass{
		Cluster: c, writer: w, reads: &pl.reads,
		plan:     &Plan{Pools: map[string]PoolPlan{}, Policies: map[types.NamespacedName]PolicyPlan{}, HookKinds: map[string]bool{}},
		gateways: map[types.NamespacedName]*gateway{}, middlewares: map[Key]middleware{},
		collisions: map[Key][]collision{}, kept: map[Key]bool{}, byTarget: map[Key][]*v1alpha1.RateLimitPolicy{},
		merged: map[gatewayv1.ObjectName][]*gatewayv1.Gateway{}, settings: newSettingIndex(c.Settings), surroundings: map[targetAt]*surroundings{},
	}
	for i := range c.Policies {
		for _, t := range c.Policies[i].Spec.TargetRefs {
			key := Key{string(t.Kind), c.Policies[i].Namespace, string(t.Name)}
			p.byTarget[key] = append(p.byTarget[key], &c.Policies[i])
		}
	}
	pools := slices.SortedFunc(slices.Values(c.Pools), func(a, b Pool) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	for i := range pools {
		p.planPool(&pools[i])
	}
	p.routes = p.allRoutes()
	p.addIstioRoutes(p.routes)
	p.planMiddlewares(p.routes)
	for i := range c.Policies {
		policy := &c.Policies[i]
		name := types.NamespacedName{Namespace: policy.Namespace, Name: policy.Name}
		readsRoute := len(policy.Spec.TargetRefs) > 0 && p.reads.of(policy).readsRoute()
		p.plan.Policies[name] = PolicyPlan{policy.UID, policy.Generation, readsRoute, p.ancestors(policy)}
	}
	pl.reads.sweep()
	p.removeObsolete()
	return p.plan
}

// removeObsolete deletes the hooks that the plan does not need. No route refers to such a Middleware, so it calls nothing.
func (p *pass) removeObsolete() {
	for _, kind := range slices.Sorted(maps.Keys(p.Hooks)) {
		items := p.Hooks[kind].Items
		for _, name := range sortedNames(items) {
			if h := items[name]; h.Ours && h.Labeled && !p.kept[h.Key] {
				if problem := p.writer.Remove(h); !problem.none() && kind != hook.MiddlewareKind.Kind {
					p.noteLeftover(h, problem)
				}
			}
		}
	}
}

// noteLeftover tells the pool that a hook calls why the hook could not be changed. The hook may be nil.
func (p *pass) noteLeftover(h *Hook, problem Problem) {
	for i := 0; h != nil && i < len(p.Pools); i++ {
		pool := &p.Pools[i]
		plan := p.plan.Pools[pool.Name]
		if strings.Contains(h.Spec, "//"+pool.forTraefik().Service+":") || strings.Contains(h.Spec, `"`+pool.forEnvoy(nil).Service+`"`) {
			plan.Leftover = cmp.Or(plan.Leftover, Problem{problem.Reason, fmt.Sprintf("%s still calls the pool, because %s", h.Key, problem.Message)})
			p.plan.Pools[pool.Name] = plan
		}
	}
}

// allRoutes returns the routes of both kinds, in a fixed order.
func (p *pass) allRoutes() (all []*Route) {
	for _, kind := range []string{KindHTTPRoute, KindGRPCRoute} {
		items := p.Routes[kind].Items
		for _, name := range sortedNames(items) {
			all = append(all, p.withListenerSets(items[name]))
		}
	}
	return all
}

// unreadableRoutes returns why the manager cannot read all routes.
func (p *pass) unreadableRoutes() Problem {
	return cmp.Or(p.Routes[KindHTTPRoute].unreadable(), p.Routes[KindGRPCRoute].unreadable())
}

// ensure puts a hook in place.
func (p *pass) ensure(wanted *unstructured.Unstructured) (*Hook, Problem) {
	key := Key{wanted.GetKind(), wanted.GetNamespace(), wanted.GetName()}
	p.kept[key] = true
	p.plan.HookKinds[key.Kind] = true
	switch problem := p.Hooks[key.Kind].Problem; {
	case problem.Reason == v1alpha1.ReasonTargetNotFound:
		return nil, Problem{v1alpha1.ReasonPatchDisabled, problem.Message}
	case !problem.none():
		return nil, problem
	}
	wanted.SetLabels(map[string]string{LabelManagedBy: Manager})
	return p.writer.Ensure(wanted)
}

// stored returns a hook of the manager, or nil.
func (p *pass) stored(key Key) *Hook {
	if h := p.Hooks[key.Kind].Items[key.name()]; h != nil && h.Ours {
		return h
	}
	return nil
}
