package hook

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

const listenerType = typePrefix + "envoy.config.listener.v3.Listener"

// Naming is a scheme by which Envoy Gateway names Envoy's listeners. No object says which one is in use, but a
// patch with the wrong names gets the reason ResourceNotFound.
type Naming int

const (
	// ByListener is the default scheme: NAMESPACE/GATEWAY/LISTENER, after the first valid listener of a port.
	ByListener Naming = iota

	// ByPort is the scheme with the runtime flag XDSNameSchemeV2, such as tcp-80.
	ByPort
)

// NamingOf returns the scheme with which EnvoyPatchPolicy has built a policy.
func NamingOf(policy *unstructured.Unstructured) Naming {
	patches, _, _ := unstructured.NestedSlice(policy.Object, "spec", "jsonPatches")
	for _, p := range patches {
		patch, _ := p.(fields)
		if name, _ := patch["name"].(string); strings.HasPrefix(name, "tcp-") && !strings.Contains(name, "/") {
			return ByPort
		}
	}
	return ByListener
}

// EnvoyPatchPolicy returns the hook of a Gateway of Envoy Gateway. It adds the cluster, and inserts the filter
// before each router of each port with HTTP or HTTPS. The Gateway's status says which listeners are valid.
func EnvoyPatchPolicy(g *gatewayv1.Gateway, naming Naming, pool Pool, o Options) *unstructured.Unstructured {
	patches := list{fields{
		"type":      typePrefix + "envoy.config.cluster.v3.Cluster",
		"name":      EnvoyName,
		"operation": fields{"op": "add", "path": "", "value": Cluster(pool, o)},
	}}
	for _, l := range firstOfEachPort(g) {
		name := fmt.Sprintf("%s/%s", gatewayID(g), l.Name)
		if naming == ByPort {
			name = fmt.Sprintf("tcp-%d", l.Port)
		}
		patches = append(patches, listenerPatch(g, name, o))
		if o.MaxWait > 0 {
			patches = append(patches, windowPatch(name))
		}
	}
	return patchPolicy(g, Name(g.Name), patches)
}

// HTTP3PatchPolicy returns the part of the hook for HTTP/3, or nil if the Gateway has no HTTPS. It needs the
// cluster of EnvoyPatchPolicy.
//
// A ClientTrafficPolicy can add a listener for HTTP/3 to any HTTPS port, without a change of the Gateway. Clients
// could avoid all limits there, so the patches are always present. Without HTTP/3 they do nothing, and their
// policy has the reason ResourceNotFound. That reason would hide any other, so they are not part of the main policy.
func HTTP3PatchPolicy(g *gatewayv1.Gateway, naming Naming, o Options) *unstructured.Unstructured {
	var patches list
	for _, l := range firstOfEachPort(g) {
		plainUDP := func(u gatewayv1.Listener) bool { return u.Port == l.Port && u.Protocol == gatewayv1.UDPProtocolType }
		if l.Protocol != gatewayv1.HTTPSProtocolType || slices.ContainsFunc(g.Spec.Listeners, plainUDP) {
			continue
		}
		name := fmt.Sprintf("%s/%s-quic", gatewayID(g), l.Name)
		if naming == ByPort {
			name = fmt.Sprintf("udp-%d", l.Port)
		}
		patches = append(patches, listenerPatch(g, name, o))
	}
	if len(patches) == 0 {
		return nil
	}
	u := patchPolicy(g, HTTP3Name(g.Name), patches)
	u.SetAnnotations(map[string]string{
		"kubernetes.io/description": "Applies rate limits to HTTP/3. ResourceNotFound is normal while HTTP/3 is off.",
	})
	return u
}

// HTTP3Name returns the name of a Gateway's HTTP3PatchPolicy. No result of Name begins like it.
func HTTP3Name(gateway string) string { return shortened("sluice.http3-" + gateway) }

// firstOfEachPort returns the listeners after which Envoy Gateway names Envoy's HTTP listeners. It makes one of
// them for each port, and leaves out listeners that it could not program.
func firstOfEachPort(g *gatewayv1.Gateway) []gatewayv1.Listener {
	var first []gatewayv1.Listener
	for _, l := range g.Spec.Listeners {
		servesHTTP := l.Protocol == gatewayv1.HTTPProtocolType || l.Protocol == gatewayv1.HTTPSProtocolType
		rejected := slices.ContainsFunc(g.Status.Listeners, func(s gatewayv1.ListenerStatus) bool {
			return s.Name == l.Name && meta.IsStatusConditionFalse(s.Conditions, string(gatewayv1.ListenerConditionProgrammed))
		})
		if servesHTTP && !rejected && !slices.ContainsFunc(first, func(f gatewayv1.Listener) bool { return f.Port == l.Port }) {
			first = append(first, l)
		}
	}
	return first
}

// listenerPatch inserts the filter into all filter chains of a listener. With HTTPS, each hostname has one.
func listenerPatch(g *gatewayv1.Gateway, listener string, o Options) fields {
	return fields{
		"type": listenerType,
		"name": listener,
		"operation": fields{
			"op":       "add",
			"jsonPath": `$..http_filters[?(@.name=="` + routerFilter + `")]`,
			"value":    Filter(gatewayID(g), o),
		},
	}
}

// windowPatch sets connectionWindow in all filter chains of a listener. Envoy Gateway applies each patch on its own, so the
// filter stays if this one fails.
func windowPatch(listener string) fields {
	return fields{
		"type": listenerType,
		"name": listener,
		"operation": fields{
			"op":       "add", // also replaces a value
			"jsonPath": `$..filters[?(@.name=="` + connectionManager + `")].typed_config`,
			"path":     "/http2_protocol_options/initial_connection_window_size",
			"value":    connectionWindow,
		},
	}
}

func patchPolicy(g *gatewayv1.Gateway, name string, patches list) *unstructured.Unstructured {
	return object(EnvoyPatchPolicyKind, name, g, fields{
		"targetRef":   fields{"group": gatewayv1.GroupName, "kind": "Gateway", "name": g.Name},
		"type":        "JSONPatch",
		"priority":    lastPriority,
		"jsonPatches": patches,
	})
}
