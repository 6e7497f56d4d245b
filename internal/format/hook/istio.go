package hook

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// EnvoyFilter returns the hook of a Gateway of Istio. It selects the pods by the label that Istio gives to
// those it deploys: with targetRefs, some releases patch all gateways of the namespace.
func EnvoyFilter(g *gatewayv1.Gateway, pool Pool, o Options) *unstructured.Unstructured {
	// In Istio's root namespace, the selector alone would also match Gateways of this name in other namespaces.
	match := func() fields {
		return fields{"context": "GATEWAY", "proxy": fields{"metadata": fields{"NAMESPACE": g.Namespace}}}
	}
	router := match()
	router["listener"] = fields{"filterChain": fields{"filter": fields{
		"name":      connectionManager,
		"subFilter": fields{"name": routerFilter},
	}}}
	patches := append(clusterPatches(match, pool), istioPatch("HTTP_FILTER", router, "INSERT_BEFORE", istioFilter(g, o)))
	if o.MaxWait > 0 {
		patches = append(patches, windowMerge(match()))
	}
	filter := object(EnvoyFilterKind, Name(g.Name), g, fields{
		"workloadSelector": fields{"labels": fields{gatewayv1.GatewayNameLabelKey: g.Name}},
		"priority":         lastPriority,
		"configPatches":    patches,
	})
	if pool.MeshHost != "" { // Istio can be set to give a Gateway only the clusters that it needs
		filter.SetAnnotations(map[string]string{"envoyfilter.istio.io/referenced-services": pool.MeshHost})
	}
	return filter
}

func istioPatch(applyTo string, match fields, operation string, value fields) fields {
	return fields{"applyTo": applyTo, "match": match, "patch": fields{"operation": operation, "value": value}}
}

// istioFilter returns the Filter of a Gateway. Istio resumes TLS sessions, for which identityAttribute is empty. So the filter
// takes the certificate as it is if the Gateway rejects all invalid ones.
func istioFilter(g *gatewayv1.Gateway, o Options) fields {
	filter := Filter(gatewayID(g), o)
	if verifiesClients(g) {
		attributes := filter["typed_config"].(fields)["request_attributes"].(list)
		attributes[slices.Index(attributes, any(identityAttribute))] = "connection.uri_san_peer_certificate"
	}
	return filter
}

func verifiesClients(g *gatewayv1.Gateway) bool {
	if g.Spec.TLS == nil || g.Spec.TLS.Frontend == nil {
		return false
	}
	acceptsInvalid := func(c gatewayv1.TLSConfig) bool {
		return c.Validation != nil && c.Validation.Mode != "" && c.Validation.Mode != gatewayv1.AllowValidOnly
	}
	frontend := g.Spec.TLS.Frontend
	return !acceptsInvalid(frontend.Default) && !slices.ContainsFunc(frontend.PerPort, func(p gatewayv1.TLSPortConfig) bool { return acceptsInvalid(p.TLS) })
}

// windowMerge returns the patch that sets connectionWindow in the proxies of a match.
func windowMerge(match fields) fields {
	match["listener"] = fields{"filterChain": fields{"filter": fields{"name": connectionManager}}}
	value := fields{"typed_config": fields{
		"@type":                  typePrefix + "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
		"http2_protocol_options": fields{"initial_connection_window_size": connectionWindow},
	}}
	return istioPatch("NETWORK_FILTER", match, "MERGE", value)
}
