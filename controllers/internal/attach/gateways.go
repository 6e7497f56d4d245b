package attach

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/hook"
)

// implementation is the name of a program that runs Gateways, or "" if it is unknown.
type implementation string

const (
	envoyGateway implementation = "Envoy Gateway"
	istio        implementation = "Istio"
	traefik      implementation = "Traefik"
)

// implementationOf returns the implementation for the controllerName of a GatewayClass.
func implementationOf(controller string) implementation {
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
	pool           *Pool
	onFailure      v1alpha1.OnFailure
	object         *gatewayv1.Gateway // nil if it is not found
	implementation implementation
	routes         []*Route // that it has accepted; only for Traefik
}

// planPool writes the hooks of a pool's Gateways. Older pools come first.
func (p *pass) planPool(pool *Pool) {
	plan := PoolPlan{UID: pool.UID, Generation: pool.Generation}
	for _, entry := range pool.Spec.Gateways {
		name := types.NamespacedName{Namespace: entry.Namespace, Name: entry.Name}
		g := &gateway{GatewayState: GatewayState{Name: name}, pool: pool, onFailure: entry.OnFailure}
		if first := p.gateways[name]; first != nil {
			g.Accepted = Problem{v1alpha1.ReasonGatewayNotInPool, fmt.Sprintf(
				"%s belongs to the older EnforcerPool %s: remove it from spec.gateways of one of the pools", gatewayKey(name), first.pool.Name)}
		} else {
			p.gateways[name] = g
			p.planGateway(g)
		}
		plan.Gateways = append(plan.Gateways, g.GatewayState)
		plan.Incomplete = !cmp.Or(p.Gateways.unreadable(), p.Classes.unreadable(), p.unreadableRoutes()).none()
	}
	p.plan.Pools[pool.Name] = plan
}

func (p *pass) planGateway(g *gateway) {
	if g.Accepted = p.resolve(g); g.Accepted.none() {
		g.Accepted = g.unsupported()
	}
	switch {
	case !g.Accepted.none():
		p.keepHooks(g)
	case g.implementation == traefik:
		g.Hook = "each route with a policy gets a Middleware"
	case g.pool.Spec.TLS != nil && g.pool.CA == "":
		p.keepHooks(g)
		g.Programmed = Problem{v1alpha1.ReasonReconciling, "the hook waits for a usable certificate in spec.tls of EnforcerPool " + g.pool.Name}
	case g.implementation == envoyGateway:
		p.patchEnvoyGateway(g)
	default:
		key := g.hookKey(hook.EnvoyFilterKind.Kind)
		_, g.Programmed = p.ensure(hook.EnvoyFilter(g.object, g.pool.forEnvoy(p.stored(key)), hook.OnFailure(g.onFailure)))
		g.Hook = key.String() + " is written"
	}
}

// resolve finds the object and the implementation of a Gateway.
func (p *pass) resolve(g *gateway) Problem {
	key := gatewayKey(g.Name)
	if g.object = p.Gateways.Items[g.Name]; g.object == nil {
		return cmp.Or(p.Gateways.Problem, notFound(key.String()))
	}
	name := string(g.object.Spec.GatewayClassName)
	class := p.Classes.Items[types.NamespacedName{Name: name}]
	if class == nil {
		return cmp.Or(p.Classes.Problem, notFound(fmt.Sprintf("GatewayClass %s of %s", name, key)))
	}
	if g.implementation = implementationOf(class.Controller); g.implementation == "" {
		return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s has the controller %s, and hooks exist only for Envoy Gateway, "+
			"Istio and Traefik: use spec.domain, and configure the proxy as in docs/proxies.md", key, class.Controller)}
	}
	return Problem{}
}

func notFound(what string) Problem {
	return Problem{v1alpha1.ReasonTargetNotFound, what + " does not exist"}
}

// unsupported returns why the hook of a Gateway cannot do what its pool asks for.
func (g *gateway) unsupported() Problem {
	spec, why := &g.pool.Spec, ""
	switch {
	case spec.Protection == v1alpha1.ProtectionRestricted:
		why = "has protection Restricted, and a hook has no credentials: use Baseline with allowedClients"
	case g.pool.requiresTLS() && spec.TLS.ClientValidation != nil:
		why = "has tls.clientValidation, and a hook has no client certificate: remove it, or set tls.mode to Permissive"
	case g.implementation == traefik && g.pool.requiresTLS():
		why = "requires TLS, and Traefik's hook uses plain text: set tls.mode to Permissive"
	case g.implementation == traefik && g.onFailure == v1alpha1.OnFailureAdmit:
		why = "has onFailure Admit for it, and Traefik answers 500 if no enforcer answers: remove onFailure"
	default:
		return Problem{}
	}
	return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("%s cannot ask EnforcerPool %s, which %s", gatewayKey(g.Name), g.pool.Name, why)}
}

// keepHooks leaves the hooks of a Gateway as they are. A missing permission or a wrong setting must not remove limits.
func (p *pass) keepHooks(g *gateway) {
	p.kept[g.hookKey(hook.EnvoyFilterKind.Kind)] = true
	p.kept[g.hookKey(hook.EnvoyPatchPolicyKind.Kind)] = true
	p.kept[Key{hook.EnvoyPatchPolicyKind.Kind, g.Name.Namespace, hook.HTTP3Name(g.Name.Name)}] = true
}

func (g *gateway) hookKey(kind string) Key {
	return Key{kind, g.Name.Namespace, hook.Name(g.Name.Name)}
}

func (p *Pool) requiresTLS() bool {
	return p.Spec.TLS != nil && p.Spec.TLS.Mode != v1alpha1.TLSPermissive
}

// forEnvoy returns how Envoy reaches the pool. Stored is the Gateway's hook so far, or nil.
//
// With mode Permissive a hook keeps its protocol. The enforcers may still be rolling out from no TLS or from Strict,
// and then only that protocol reaches all of them.
func (p *Pool) forEnvoy(stored *Hook) hook.Pool {
	to := hook.Pool{Service: p.ServerName(), Enforcers: p.Service() + "." + p.Namespace + ".svc"}
	if p.GRPC != (Address{}) {
		to = hook.Pool{Service: p.GRPC.Host, Enforcers: p.GRPC.Host, GRPCPort: p.GRPC.Port}
	}
	hadTLS := stored != nil && strings.Contains(stored.Spec, `"transport_socket"`)
	if p.requiresTLS() || hadTLS && p.Spec.TLS != nil && p.Spec.TLS.ClientValidation == nil {
		to.CA = p.CA
	}
	return to
}

// forTraefik returns how Traefik reaches the pool.
func (p *Pool) forTraefik() hook.Pool {
	return hook.Pool{Service: cmp.Or(p.HTTP.Host, p.ServerName()), HTTPPort: p.HTTP.Port}
}
