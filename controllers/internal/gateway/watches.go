package gateway

import (
	"context"
	"sync"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

// hookResources has the resource of each kind of hook.
var hookResources = map[string]schema.GroupVersionResource{
	hook.EnvoyPatchPolicyKind.Kind: hook.EnvoyPatchPolicyKind.GroupVersion().WithResource("envoypatchpolicies"),
	hook.EnvoyFilterKind.Kind:      hook.EnvoyFilterKind.GroupVersion().WithResource("envoyfilters"),
	hook.MiddlewareKind.Kind:       hook.MiddlewareKind.GroupVersion().WithResource("middlewares"),
}

// settingResources has the resource of each kind of attach.Setting.
var settingResources = map[string]schema.GroupVersionResource{
	attach.KindSecurityPolicy:        envoyGatewayAPI.WithResource("securitypolicies"),
	attach.KindClientTrafficPolicy:   envoyGatewayAPI.WithResource("clienttrafficpolicies"),
	attach.KindEnvoyExtensionPolicy:  envoyGatewayAPI.WithResource("envoyextensionpolicies"),
	attach.KindHTTPRouteFilter:       envoyGatewayAPI.WithResource("httproutefilters"),
	attach.KindRequestAuthentication: {Group: "security.istio.io", Version: "v1", Resource: "requestauthentications"},
}

var envoyGatewayAPI = hook.EnvoyPatchPolicyKind.GroupVersion()

// gatewayWatches caches the objects of the Gateway API, the settings of its implementations, and the hooks. It runs on the leader only.
//
// It always watches the hooks, because an earlier manager may have left some. It watches the other kinds only
// from their first use on, so a cluster with many routes and without targets needs no memory for them.
type gatewayWatches struct {
	client   dynamic.Interface
	classes  *kube.OptionalKind[attach.Class]
	gateways *kube.OptionalKind[gatewayv1.Gateway]
	sets     *kube.OptionalKind[attach.ListenerSet]
	routes   map[string]*kube.OptionalKind[attach.Route] // by kind
	hooks    map[string]*kube.OptionalKind[attach.Hook]  // by kind
	proxies  *kube.OptionalKind[attach.EnvoyProxy]
	settings map[string]*kube.OptionalKind[attach.Setting] // by kind

	used     chan struct{} // closed at the first use
	markUsed func()
}

func newGatewayWatches(client dynamic.Interface, log logr.Logger, changed func()) *gatewayWatches {
	api := schema.GroupVersion(gatewayv1.GroupVersion)
	w := &gatewayWatches{
		client:   client,
		classes:  kube.NewOptionalKind(api.WithResource("gatewayclasses"), attach.ClassOf, log, changed),
		gateways: kube.NewOptionalKind(api.WithResource("gateways"), attach.GatewayOf, log, changed),
		sets:     kube.NewOptionalKind(api.WithResource("listenersets"), attach.ListenerSetOf, log, changed),
		routes: map[string]*kube.OptionalKind[attach.Route]{
			attach.KindHTTPRoute: kube.NewOptionalKind(api.WithResource("httproutes"), attach.RouteOf, log, changed),
			attach.KindGRPCRoute: kube.NewOptionalKind(api.WithResource("grpcroutes"), attach.RouteOf, log, changed),
		},
		hooks:    map[string]*kube.OptionalKind[attach.Hook]{},
		proxies:  kube.NewOptionalKind(envoyGatewayAPI.WithResource("envoyproxies"), attach.EnvoyProxyOf, log, changed),
		settings: map[string]*kube.OptionalKind[attach.Setting]{},
		used:     make(chan struct{}),
	}
	w.markUsed = sync.OnceFunc(func() { close(w.used) })
	for kind, resource := range settingResources {
		w.settings[kind] = kube.NewOptionalKind(resource, attach.SettingOf, log, changed)
	}
	for kind, resource := range hookResources {
		w.hooks[kind] = kube.NewOptionalKind(resource, attach.HookOf, log, changed)
		if kind != hook.MiddlewareKind.Kind { // a user's Middleware can contain a hook, or change the request before it
			w.hooks[kind].Selector = attach.LabelManagedBy + "=" + attach.Manager
		}
	}
	return w
}

// Start implements manager.Runnable. It watches until ctx ends.
func (w *gatewayWatches) Start(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for _, k := range w.hooks {
		running.Go(func() { k.Run(ctx, w.client) })
	}
	select {
	case <-ctx.Done():
		return nil
	case <-w.used:
	}
	running.Go(func() { w.classes.Run(ctx, w.client) })
	running.Go(func() { w.gateways.Run(ctx, w.client) })
	running.Go(func() { w.sets.Run(ctx, w.client) })
	running.Go(func() { w.proxies.Run(ctx, w.client) })
	for _, k := range w.settings {
		running.Go(func() { k.Run(ctx, w.client) })
	}
	for _, k := range w.routes {
		running.Go(func() { k.Run(ctx, w.client) })
	}
	return nil
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (w *gatewayWatches) NeedLeaderElection() bool { return true }

// fill adds the watched objects to a cluster with pools and policies. It reports false if some are not known yet,
// or if nothing has ever needed them.
func (w *gatewayWatches) fill(c *attach.Cluster) (complete bool) {
	complete = true
	needed := len(c.Policies) > 0
	for _, pool := range c.Pools {
		needed = needed || len(pool.Spec.Gateways) > 0
	}
	c.Hooks = map[string]attach.Objects[attach.Hook]{}
	c.Routes = map[string]attach.Objects[attach.Route]{}
	for kind, k := range w.hooks {
		c.Hooks[kind] = collect(k, &complete)
		for _, h := range c.Hooks[kind].Items {
			needed = needed || h.Labeled
		}
	}
	if needed {
		w.markUsed()
	}
	w.classes.SetNeeded(needed)
	w.gateways.SetNeeded(needed)
	c.Classes, c.Gateways = collect(w.classes, &complete), collect(w.gateways, &complete)
	c.ListenerSets = collect(w.sets, &complete)
	hasSets := false // most clusters lack their CRD
	for _, g := range c.Gateways.Items {
		hasSets = hasSets || ptr.Deref(g.Status.AttachedListenerSets, 0) > 0
	}
	w.sets.SetNeeded(hasSets)
	for kind, k := range w.routes {
		k.SetNeeded(needed)
		c.Routes[kind] = collect(k, &complete)
	}
	c.EnvoyProxies = collect(w.proxies, &complete)
	c.Settings = map[string]attach.Objects[attach.Setting]{}
	for kind, k := range w.settings {
		c.Settings[kind] = collect(k, &complete)
	}
	return complete
}

// SetNeeded says which kinds of hooks a plan has needed. The settings of their implementations are needed with them.
func (w *gatewayWatches) setNeeded(hookKinds map[string]bool) {
	for kind, k := range w.hooks {
		k.SetNeeded(hookKinds[kind])
	}
	w.proxies.SetNeeded(hookKinds[hook.EnvoyPatchPolicyKind.Kind])
	for kind, k := range w.settings {
		if kind == attach.KindRequestAuthentication {
			k.SetNeeded(hookKinds[hook.EnvoyFilterKind.Kind])
		} else {
			k.SetNeeded(hookKinds[hook.EnvoyPatchPolicyKind.Kind])
		}
	}
}

// collect returns the objects of a kind, and clears complete if they are not known yet.
func collect[T any](k *kube.OptionalKind[T], complete *bool) attach.Objects[T] {
	objects, answered := k.Get()
	*complete = *complete && answered
	return objects
}
