package hook

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// NameAnnotation has the name of a Middleware of this package, which tells it from a user's copy. A Middleware has no owner,
// because Traefik answers 404 for a route that refers to a missing one, and a route can be renamed and keep its filter.
const NameAnnotation = "sluice.dev/hook"

// MaxBodyField is the field of forwardAuth that the CRDs of older releases of Traefik lack.
const MaxBodyField = "maxResponseBodySize"

// maxDenialBytes bounds the body of an enforcer's answer. A denial lists at most a few hundred limits.
const maxDenialBytes int64 = 1 << 20

// TraefikMaxWait is the longest wait at Traefik, whose forwardAuth has a fixed timeout of 30 s.
const TraefikMaxWait = 25 * time.Second

// Route is an HTTPRoute or GRPCRoute of Traefik, and how it asks a pool.
type Route struct {
	Kind, Namespace, Name string

	// Gateways are its parents, as NAMESPACE/NAME. Traefik does not say through which one a request came.
	Gateways []string

	// TrustedHops and MaxWait are as in Options. A MaxWait above TraefikMaxWait counts as that.
	TrustedHops int
	MaxWait     time.Duration

	// KeepsForwarded leaves trustForwardHeader unset. Traefik then logs a warning, but passes on the headers for which
	// IsForwarded is true.
	KeepsForwarded bool
}

// IsForwarded reports whether Traefik removes or replaces a header with trustForwardHeader: false. The name is in lower case.
func IsForwarded(header string) bool {
	return header == "x-real-ip" || strings.HasPrefix(header, "x-forwarded-") &&
		strings.Contains(" server port prefix tls-client-cert tls-client-cert-info ", " "+header[len("x-forwarded-"):]+" ")
}

// Middlewares returns the hook of a route: the Middleware with a name, and before it the parts that it needs.
//
// If the pool has a CA, the hook also needs CASecret. It has no OnFailure: if no enforcer answers, clients get 500.
func Middlewares(name string, r Route, pool Pool) []*unstructured.Unstructured {
	// Traefik appends the address of its peer to X-Forwarded-For, so there is one more hop.
	address := fmt.Sprintf("%s:%d/v1/route/%s/%s/%s?gateway=%s&headers=x-forwarded&hops=%d",
		pool.Service, cmp.Or(pool.HTTPPort, defaultHTTPPort), strings.ToLower(r.Kind), r.Namespace, r.Name, r.Gateways[0], r.TrustedHops+1)
	if len(r.Gateways) > 1 {
		address += "&also=" + strings.Join(r.Gateways[1:], ",")
	}
	if r.MaxWait > 0 {
		address += "&wait=" + seconds(min(r.MaxWait, TraefikMaxWait))
	}
	auth := fields{"address": "http://" + address, MaxBodyField: maxDenialBytes}
	if pool.CA != "" {
		auth["address"] = "https://" + address
		auth["tls"] = fields{"caSecret": CASecretName}
	}
	if r.TrustedHops == 0 {
		if !r.KeepsForwarded {
			auth["trustForwardHeader"] = false
		}
		return []*unstructured.Unstructured{middleware(r.Namespace, name, fields{"forwardAuth": auth})}
	}
	// Traefik trusts either all X-Forwarded headers or none, and a load balancer passes on those that a client has forged.
	// So the first part removes them, and forwardAuth fills them in from the request. The answer restores the backend's host.
	auth["trustForwardHeader"] = true
	auth["authResponseHeaders"] = list{"X-Forwarded-Host"}
	clean, ask := PartNames(name)
	return []*unstructured.Unstructured{
		middleware(r.Namespace, clean, withoutHeaders("X-Forwarded-Host", "X-Forwarded-Method", "X-Forwarded-Uri")),
		middleware(r.Namespace, ask, fields{"forwardAuth": auth}),
		middleware(r.Namespace, name, fields{"chain": fields{"middlewares": list{fields{"name": clean}, fields{"name": ask}}}}),
	}
}

// CASecretName is the same for all pools, so that the manager's role can be limited to this one Secret.
const CASecretName = "sluice-hook-ca"

// CASecret returns the Secret with the PEM certificates that verify the enforcers. Traefik reads a CA only from the
// namespace of the Middleware.
func CASecret(namespace, certificates string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: fields{
		"apiVersion": "v1", "kind": "Secret",
		"metadata": fields{"namespace": namespace, "name": CASecretName},
		"data":     fields{"tls.ca": base64.StdEncoding.EncodeToString([]byte(certificates))},
	}}
}

// IdleMiddleware returns a Middleware that asks no pool. It only removes an unused header, because Traefik rejects an empty one.
func IdleMiddleware(namespace, name string) *unstructured.Unstructured {
	return middleware(namespace, name, withoutHeaders("Sluice-Unused"))
}

func withoutHeaders(names ...string) fields {
	headers := fields{}
	for _, name := range names {
		headers[name] = ""
	}
	return fields{"headers": fields{"customRequestHeaders": headers}}
}

func middleware(namespace, name string, spec fields) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: fields{"spec": spec}}
	u.SetGroupVersionKind(MiddlewareKind)
	u.SetNamespace(namespace)
	u.SetName(name)
	u.SetAnnotations(map[string]string{NameAnnotation: name})
	return u
}

const partPrefix = "sluicepart-"

// PartNames returns the names of the parts of a hook with trusted hops. No result of MiddlewareName begins like them.
func PartNames(middleware string) (clean, ask string) {
	return shortened(partPrefix + "clean-" + middleware), shortened(partPrefix + "ask-" + middleware)
}

// IsPart reports whether a name is a result of PartNames.
func IsPart(name string) bool { return strings.HasPrefix(name, partPrefix) }

// MiddlewareName returns the name by which a route refers to its Middleware: sluice-NAME for an HTTPRoute, and
// sluicegrpc-NAME for a GRPCRoute.
//
// Traefik replaces dots and repeated dashes in the name of a Middleware, but not in a reference to it. So such a
// name is replaced here, and gets a hash that keeps it unique.
func MiddlewareName(kind, route string) string {
	name := "sluice-" + route
	if kind == "GRPCRoute" {
		name = "sluicegrpc-" + route
	}
	normal := strings.Join(strings.FieldsFunc(name, func(r rune) bool { return r == '.' || r == '-' }), "-")
	if normal != name {
		return withHash(normal, name)
	}
	return shortened(name)
}
