package hook

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// The hook of Envoy Gateway has two EnvoyPatchPolicies.
//
// A patch names a listener of Envoy, and that name changes with certificates, with other listeners and with a flag of Envoy
// Gateway. So the first policy, Patch, has every name that a listener may get. Some of them do not exist, so its status always
// has the reason ResourceNotFound, which hides any other error. The second policy, Confirmation, changes nothing. It tests that
// the listeners which exist have the filter, so its status is the verdict.

// The types of Envoy's resources, as patches and their status name them.
const (
	ListenerType = typePrefix + "envoy.config.listener.v3.Listener"
	clusterType  = typePrefix + "envoy.config.cluster.v3.Cluster"
)

// EnvoyGateway is a Gateway of Envoy Gateway. Its listeners include those of its ListenerSets.
type EnvoyGateway struct {
	*gatewayv1.Gateway

	// Merged is nil unless the class has mergeGateways. It then has all Gateways of the class, the oldest first.
	Merged []*gatewayv1.Gateway
}

// PatchName returns the name of a Gateway's Patch. No result of Name begins like it.
func PatchName(gateway string) string { return shortened("sluice.filter-" + gateway) }

// Patch returns the policy that adds the cluster, and inserts the filter before each router of each port with HTTP or HTTPS.
func (g EnvoyGateway) Patch(pool Pool, o Options) *unstructured.Unstructured {
	patches := list{fields{
		"type":      clusterType,
		"name":      g.envoyName(),
		"operation": fields{"op": "add", "path": "", "value": namedCluster(g.envoyName(), pool)},
	}}
	for _, port := range g.Ports() {
		chains := g.chainsOf(port)
		filter := g.filter(port, o)
		for _, name := range port.Names {
			patches = append(patches, filterPatch(name, chains, filter))
			if o.MaxWait > 0 {
				patches = append(patches, windowPatch(name, chains))
			}
		}
		for _, name := range port.QUICNames {
			patches = append(patches, filterPatch(name, chains, filter))
		}
	}
	u := g.policy(PatchName(g.Name), lastPriority, patches)
	u.SetAnnotations(map[string]string{
		"kubernetes.io/description": "Applies rate limits. ResourceNotFound is normal: the status of " + Name(g.Name) + " says whether it works.",
	})
	return u
}

// Confirmation returns the policy that tests whether a Patch has added its cluster, and its filter to the listeners with the
// names in some ports.
func (g EnvoyGateway) Confirmation(patch *unstructured.Unstructured, ports []Port) *unstructured.Unstructured {
	name := g.envoyName()
	tests := list{fields{
		"type":      clusterType,
		"name":      name,
		"operation": fields{"op": "test", "path": "/name", "value": name},
	}}
	for _, port := range ports {
		for _, listener := range slices.Concat(port.Names, port.QUICNames) {
			tests = append(tests, fields{
				"type":      ListenerType,
				"name":      listener,
				"operation": fields{"op": "test", "jsonPath": httpFilterPath(g.chainsOf(port), name), "path": "/name", "value": name},
			})
		}
	}
	return g.policy(Name(g.Name), g.confirmationPriority(patch), tests)
}

// confirmationPriority returns a priority after that of a Patch, which changes with the Patch and with the Gateway's address.
//
// Envoy Gateway leaves the old status on a policy that it no longer applies. A new priority is a new generation, for which that
// status does not count. The address changes when other proxies serve the Gateway, even if no object says why.
func (g EnvoyGateway) confirmationPriority(patch *unstructured.Unstructured) int64 {
	const priorities = 1_000_000
	text, _ := json.Marshal(patch.Object["spec"]) // it has only the types of JSON
	if len(g.Status.Addresses) > 0 {
		text = append(text, g.Status.Addresses[0].Value...)
	}
	return lastPriority + 1 + int64(crc32.ChecksumIEEE(text)%priorities)
}

// envoyName returns the name of the filter and of the cluster. Merged Gateways have their own, because their pools and
// settings may differ.
func (g EnvoyGateway) envoyName() string {
	if g.Merged == nil {
		return EnvoyName
	}
	return EnvoyName + "." + g.Namespace + "." + g.Name
}

// chainsOf returns the JSONPath of the Gateway's filter chains in the listener of a port. With HTTPS, each listener of a Gateway
// has its own chain. Envoy Gateway rewrites the whole listener for each chain that a patch changes, so a merged Gateway
// must leave the chains of the others alone.
func (g EnvoyGateway) chainsOf(port Port) string {
	switch {
	case g.Merged == nil:
		return "$." // with the dot that follows, this searches the whole listener
	case port.HasTLS:
		return fmt.Sprintf(`$.filter_chains[?(@.name =~ "^%s/.*")]`, strings.ReplaceAll(gatewayID(g.Gateway), ".", "[.]"))
	default:
		return "$.default_filter_chain"
	}
}

// filter returns the filter of the Gateway. Merged Gateways share the chain of a port with HTTP, so there it skips the virtual
// hosts of the others.
func (g EnvoyGateway) filter(port Port, o Options) fields {
	filter := namedFilter(g.envoyName(), gatewayID(g.Gateway), o)
	if g.Merged == nil || port.HasTLS {
		return filter
	}
	const owner = "xds.virtual_host_metadata.filter_metadata['envoy-gateway'].resources[0]"
	isForeign := fmt.Sprintf("!has(xds.virtual_host_metadata) || %[1]s.name != '%[2]s' || %[1]s.namespace != '%[3]s'", owner, g.Name, g.Namespace)
	return skippedIf(isForeign, filter)
}

// managerPath selects the HTTP connection manager in some filter chains.
func managerPath(chains string) string {
	return chains + `.filters[?(@.name=="` + connectionManager + `")].typed_config`
}

func httpFilterPath(chains, name string) string {
	return managerPath(chains) + `.http_filters[?(@.name=="` + name + `")]`
}

func filterPatch(listener, chains string, filter fields) fields {
	return fields{
		"type":      ListenerType,
		"name":      listener,
		"operation": fields{"op": "add", "jsonPath": httpFilterPath(chains, routerFilter), "value": filter},
	}
}

// windowPatch sets connectionWindow in some filter chains of a listener. Envoy Gateway applies each patch on its own, so the
// filter stays if this one fails.
func windowPatch(listener, chains string) fields {
	return fields{
		"type": ListenerType,
		"name": listener,
		"operation": fields{
			"op":       "add", // also replaces a value
			"jsonPath": managerPath(chains),
			"path":     "/http2_protocol_options/initial_connection_window_size",
			"value":    connectionWindow,
		},
	}
}

func (g EnvoyGateway) policy(name string, priority int64, patches list) *unstructured.Unstructured {
	target := fields{"group": gatewayv1.GroupName, "kind": "Gateway", "name": g.Name}
	if g.Merged != nil {
		target = fields{"group": gatewayv1.GroupName, "kind": "GatewayClass", "name": string(g.Spec.GatewayClassName)}
	}
	return object(EnvoyPatchPolicyKind, name, g.Gateway, fields{
		"targetRef":   target,
		"type":        "JSONPatch",
		"priority":    priority,
		"jsonPatches": patches,
	})
}
