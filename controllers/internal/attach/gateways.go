package attach

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// The programs that run Gateways. An unknown one is "".
const envoyGateway, istio, traefik = v1alpha1.ImplementationEnvoyGateway, v1alpha1.ImplementationIstio, v1alpha1.ImplementationTraefik

// implementationOf returns the implementation for the controllerName of a GatewayClass.
func implementationOf(controller string) v1alpha1.Implementation {
	switch {
	case strings.HasPrefix(controller, "gateway.envoyproxy.io/"): // each installation in a cluster has its own name
		return envoyGateway
	case controller == "istio.io/gateway-controller":
		return istio
	case controller == "traefik.io/gateway-controller":
		return traefik
	}
	return ""
}

// gateway is an entry of spec.gateways, in the pool that has the Gateway.
type gateway struct {
	GatewayState
	hook.Options
	pool           *Pool
	object         *gatewayv1.Gateway // nil if it is not found
	implementation v1alpha1.Implementation
	refused        bool                // the enforcers would refuse the calls of its hook, so it has none
	routes         []*Route            // that it has accepted; only for Traefik
	warning        Problem             // for all its policies
	settings       *[]attachedSetting  // nil until settingsOf
	claimHeaders   map[string]*Setting // nil until claimHeadersAt
}

// frontEnd returns what the Gateway's implementation gives a limit.
func (g *gateway) frontEnd() *capability.FrontEnd {
	switch g.implementation {
	case istio:
		return capability.Istio
	case traefik:
		return capability.TraefikGateway
	default:
		return capability.EnvoyGateway
	}
}

// planPool writes the hooks of a pool's Gateways. Older pools come first.
func (p *pass) planPool(pool *Pool) {
	plan := PoolPlan{UID: pool.UID, Generation: pool.Generation}
	for _, entry := range pool.Spec.Gateways {
		name := types.NamespacedName{Namespace: entry.Namespace, Name: entry.Name}
		maxWait, _ := time.ParseDuration(entry.MaxWait) // the API server has checked it; without one, no request waits
		g := &gateway{
			GatewayState: GatewayState{Name: name}, pool: pool, implementation: entry.Implementation,
			Options: hook.Options{
				OnFailure: hook.OnFailure(entry.OnFailure), TrustedHops: int(entry.TrustedHops), MaxWait: maxWait,
				QuotaHeaders: entry.QuotaHeaders == v1alpha1.QuotaHeadersAlways,
			},
		}
		if first := p.gateways[name]; first != nil {
			g.Accepted = Problem{v1alpha1.ReasonGatewayNotInPool, fmt.Sprintf(
				"%s belongs to the older EnforcerPool %s: remove it from spec.gateways of one of the pools", gatewayKey(name), first.pool.Name)}
		} else {
			p.gateways[name] = g
			p.planGateway(g)
		}
		state := g.GatewayState
		state.Accepted = cmp.Or(state.Accepted, g.unsupportedSetting()) // its policies still apply
		plan.Gateways = append(plan.Gateways, state)
		plan.Incomplete = !cmp.Or(p.Gateways.unreadable(), p.Classes.unreadable(), p.unreadableRoutes()).none()
	}
	p.plan.Pools[pool.Name] = plan
}

// unsupportedSetting returns a problem if the Gateway's implementation cannot follow its entry in spec.gateways.
func (g *gateway) unsupportedSetting() Problem {
	switch {
	case g.implementation != traefik:
	case g.OnFailure == hook.Admit:
		return g.unsupported("has onFailure Admit for it, and Traefik answers 500 if no enforcer answers: remove onFailure")
	case g.QuotaHeaders:
		return g.unsupported("has quotaHeaders for it, and Traefik passes on the headers of an enforcer only with a denial: remove quotaHeaders")
	case g.MaxWait > hook.TraefikMaxWait:
		return g.unsupported(fmt.Sprintf("has maxWait %gs for it, and Traefik gives up after 30s: use at most %v", g.MaxWait.Seconds(), hook.TraefikMaxWait))
	}
	return Problem{}
}

func (p *pass) planGateway(g *gateway) {
	g.Accepted = p.resolve(g)
	if !g.Accepted.none() {
		p.keepHooks(g)
		return
	}
	var unhooked Problem
	g.object, unhooked = p.withListenersOfSets(g.object)
	g.Accepted = g.refusal()
	if !g.Accepted.none() {
		g.refused = true
		return
	}
	switch {
	case g.implementation == traefik && (g.pool.CA != "" || !g.pool.requiresTLS()):
		g.Hook = "each route with a policy gets a Middleware"
	case g.pool.Spec.TLS != nil && g.pool.CA == "":
		p.keepHooks(g)
		g.Programmed = g.pool.noCertificate()
	case g.implementation == envoyGateway:
		g.Programmed = cmp.Or(p.patchEnvoyGateway(g), unhooked) // the other hooks name no listeners
	default:
		key := g.hookKey(hook.EnvoyFilterKind.Kind)
		_, g.Programmed = p.ensure(hook.EnvoyFilter(g.object, g.pool.forEnvoy(p.stored(key)), g.Options))
		g.Hook = key.String() + " is written"
	}
}

// resolve finds the object and the implementation of a Gateway.
func (p *pass) resolve(g *gateway) Problem {
	key := gatewayKey(g.Name)
	g.object = p.Gateways.Items[g.Name]
	if g.object == nil {
		return cmp.Or(p.Gateways.Problem, notFound(key.String()))
	}
	if problem := p.waypoint(g.Name); !problem.none() {
		return problem
	}
	controller := p.controllerOf(g.object)
	g.implementation = cmp.Or(g.implementation, implementationOf(controller))
	switch {
	case controller == "":
		if p.stored(g.hookKey(hook.EnvoyFilterKind.Kind)) != nil { // its proxies go on, and the enforcers still need its routes
			g.implementation = istio
		}
		return cmp.Or(p.Classes.Problem, notFound(fmt.Sprintf("GatewayClass %s of %s", g.object.Spec.GatewayClassName, key)))
	case g.implementation == "":
		return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s has the controller %s: if that is Envoy Gateway, Istio or Traefik, set implementation in "+
			"spec.gateways of EnforcerPool %s; otherwise use spec.domain, and configure the proxy as in docs/proxies.md", key, controller, g.pool.Name)}
	}
	return Problem{}
}

// controllerOf returns the controllerName of a Gateway's class, or "" if the class is not known.
func (p *pass) controllerOf(g *gatewayv1.Gateway) string {
	if class := p.Classes.Items[types.NamespacedName{Name: string(g.Spec.GatewayClassName)}]; class != nil {
		return class.Controller
	}
	return ""
}

func notFound(what string) Problem {
	return Problem{v1alpha1.ReasonTargetNotFound, what + " does not exist"}
}

// refusal returns why the enforcers would refuse the calls of a Gateway's hook. Its routes would then fail.
func (g *gateway) refusal() Problem {
	if why := g.whyRefused(g.pool.Guards()); why != "" {
		return g.unsupported(why)
	}
	// No protocol reaches both the old and the new enforcers, and Traefik cannot fail open.
	dropsTLS := g.implementation == traefik && g.pool.Former.TLS && !g.pool.offersTLS()
	if dropsTLS || g.whyRefused(g.pool.Former) != "" {
		return Problem{v1alpha1.ReasonReconciling, fmt.Sprintf("the old enforcers of EnforcerPool %s would refuse the hook of %s: wait for the end of the rollout", g.pool.Name, gatewayKey(g.Name))}
	}
	return Problem{}
}

func (g *gateway) whyRefused(by Guards) string {
	switch {
	case by.Token:
		return "has protection Restricted, and a hook has no credentials, so no limit applies: use Baseline with allowedClients"
	case by.Certificate:
		return "has tls.clientValidation, and a hook has no client certificate, so no limit applies: remove it, or set tls.mode to Permissive"
	}
	return ""
}

func (g *gateway) unsupported(why string) Problem {
	return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s cannot ask EnforcerPool %s, which %s", gatewayKey(g.Name), g.pool.Name, why)}
}

// keepHooks leaves the hooks of a Gateway as they are. A missing object or permission must not remove limits.
func (p *pass) keepHooks(g *gateway) {
	p.kept[g.hookKey(hook.EnvoyFilterKind.Kind)] = true
	p.kept[g.hookKey(hook.EnvoyPatchPolicyKind.Kind)] = true
	p.kept[g.patchKey()] = true
}

func (g *gateway) hookKey(kind string) Key {
	return Key{kind, g.Name.Namespace, hook.Name(g.Name.Name)}
}

func (p *Pool) requiresTLS() bool {
	return p.Spec.TLS != nil && p.Spec.TLS.Mode != v1alpha1.TLSPermissive
}

// offersTLS reports whether a hook, which has no client certificate, can use TLS.
func (p *Pool) offersTLS() bool {
	return p.Spec.TLS != nil && p.Spec.TLS.ClientValidation == nil
}

func (p *Pool) noCertificate() Problem {
	return Problem{v1alpha1.ReasonReconciling, "the hook waits for a usable certificate in spec.tls of EnforcerPool " + p.Name}
}

// forEnvoy returns how Envoy reaches the pool. Stored is the Gateway's hook so far, or nil.
//
// With mode Permissive a hook keeps its protocol. The enforcers may still be rolling out from no TLS or from Strict,
// and then only that protocol reaches all of them.
func (p *Pool) forEnvoy(stored *Hook) hook.Pool {
	to := hook.Pool{Service: p.ServerName(), Enforcers: p.Service() + "." + p.Namespace + ".svc"}
	if p.usesIstio(stored) {
		to.MeshHost = to.Service + "." + p.ClusterDomain
		to.Namespace = p.Namespace
		to.RequiresTLS = p.requiresTLS()
	}
	if p.GRPC != (Address{}) {
		to = hook.Pool{Service: p.GRPC.Host, Enforcers: p.GRPC.Host, GRPCPort: p.GRPC.Port}
	}
	hadTLS := stored != nil && strings.Contains(stored.Spec, `"trusted_ca"`)
	if p.requiresTLS() || hadTLS && p.offersTLS() {
		to.CA = p.CA
	}
	return to
}

// usesIstio reports whether the enforcers have Istio's sidecars. While the pool has no pods, the stored hook tells.
func (p *Pool) usesIstio(stored *Hook) bool {
	if p.Spec.ServiceMesh == v1alpha1.ServiceMeshIstio || p.HasIstioSidecars {
		return true
	}
	return !p.HasPods && stored != nil && strings.Contains(stored.Spec, `"outbound|`)
}

// forTraefik returns how Traefik reaches the pool in plain text.
func (p *Pool) forTraefik() hook.Pool {
	return hook.Pool{Service: cmp.Or(p.HTTP.Host, p.ServerName()), HTTPPort: p.HTTP.Port}
}
