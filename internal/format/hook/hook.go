// Package hook builds the objects that make a Gateway ask a pool of enforcers.
//
// A hook is constant: it names the Gateway and the pool, and nothing of any policy. The proxy reports the
// route that it matched, and the enforcers know the policies of that route. So a change of a policy never
// changes the configuration of a proxy.
//
// All functions are pure, and return new maps with the types of unstructured objects.
package hook

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// The kinds of the objects that this package builds.
var (
	EnvoyPatchPolicyKind = schema.GroupVersionKind{Group: "gateway.envoyproxy.io", Version: "v1alpha1", Kind: "EnvoyPatchPolicy"}
	EnvoyFilterKind      = schema.GroupVersionKind{Group: "networking.istio.io", Version: "v1alpha3", Kind: "EnvoyFilter"}
	MiddlewareKind       = schema.GroupVersionKind{Group: "traefik.io", Version: "v1alpha1", Kind: "Middleware"}
)

// The ports of the enforcers in a cluster.
const (
	defaultGRPCPort = 8081
	defaultHTTPPort = 8080
)

// lastPriority orders a hook after the patches of users, whose default is 0. So the filter stays next to
// the router, behind any authentication that those patches insert.
const lastPriority int64 = 1000

// Pool says how a proxy reaches the enforcers.
type Pool struct {
	// Service is the host of the Service for proxies, such as sluice.sluice-system.svc. With TLS, the
	// certificate of the enforcers must be valid for it.
	Service string

	// Enforcers is the host of the headless Service, such as default-enforcers.sluice-system.svc. Leave it
	// empty if Service lists the enforcers itself.
	Enforcers string

	// GRPCPort and HTTPPort are the ports of both hosts. The defaults are 8081 and 8080.
	GRPCPort, HTTPPort int

	// CA has the PEM certificates by which the proxy verifies the enforcers. If it is empty, the proxy uses plain text.
	CA string

	// MeshHost is Istio's name for Service, such as sluice.sluice-system.svc.cluster.local. Leave it empty unless the enforcers
	// have Istio's sidecars.
	MeshHost string

	// Namespace is the namespace of the enforcers. With MeshHost, the certificates of their sidecars must name it.
	Namespace string

	// RequiresTLS means that the enforcers refuse plain text, even from their own sidecars.
	RequiresTLS bool
}

func (p Pool) grpcPort() int64 { return int64(cmp.Or(p.GRPCPort, defaultGRPCPort)) }

// OnFailure says what happens to a request if no enforcer answers. The zero value admits it.
type OnFailure string

// Values of OnFailure.
const (
	Admit OnFailure = "Admit"
	Deny  OnFailure = "Deny"
)

// Options are the settings of a Gateway.
type Options struct {
	OnFailure OnFailure

	// TrustedHops is the number of proxies in front of the Gateway that append to X-Forwarded-For.
	TrustedHops int

	// MaxWait is how long a request may wait its turn at a limit with the field wait.
	MaxWait time.Duration

	// QuotaHeaders adds the RateLimit headers to each admitted response.
	QuotaHeaders bool
}

// Name returns the name of the EnvoyPatchPolicy or EnvoyFilter of a Gateway.
func Name(gateway string) string { return shortened("sluice-" + gateway) }

// shortened returns name if it fits an object, and otherwise its start with a hash.
func shortened(name string) string {
	if len(name) <= validation.DNS1123SubdomainMaxLength {
		return name
	}
	return withHash(name, name)
}

// withHash returns as much of prefix as fits an object's name, and then a hash of identity.
func withHash(prefix, identity string) string {
	sum := sha256.Sum256([]byte(identity))
	suffix := fmt.Sprintf("-%x", sum[:5])
	prefix = prefix[:min(len(prefix), validation.DNS1123SubdomainMaxLength-len(suffix))]
	return strings.TrimRight(prefix, "-.") + suffix
}

// object returns an object in the namespace of its Gateway, which owns it. The reference does not block
// the owner's deletion, which would need the permission to update its finalizers.
func object(kind schema.GroupVersionKind, name string, owner metav1.Object, spec fields) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: fields{"spec": spec}}
	u.SetGroupVersionKind(kind)
	u.SetNamespace(owner.GetNamespace())
	u.SetName(name)
	u.SetOwnerReferences([]metav1.OwnerReference{{
		APIVersion: gatewayv1.GroupVersion.String(), Kind: "Gateway", Name: owner.GetName(), UID: owner.GetUID(),
	}})
	return u
}

func gatewayID(g *gatewayv1.Gateway) string { return g.Namespace + "/" + g.Name }

// fields and list are an object and an array of JSON.
type (
	fields = map[string]any
	list   = []any
)
