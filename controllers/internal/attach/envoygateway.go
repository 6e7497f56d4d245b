package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

// Reasons in the status of an EnvoyPatchPolicy.
const (
	reasonDisabled         = "Disabled"
	reasonResourceNotFound = "ResourceNotFound"
)

// enablePatches is the remedy for an Envoy Gateway with its default configuration.
const enablePatches = "set extensionApis.enableEnvoyPatchPolicy to true in its configuration, and restart it"

// patchEnvoyGateway writes the two EnvoyPatchPolicies of a Gateway, and returns why its listeners may lack the filter.
// Package hook describes both.
func (p *pass) patchEnvoyGateway(g *gateway) Problem {
	confirmationKey := g.hookKey(hook.EnvoyPatchPolicyKind.Kind)
	p.kept[confirmationKey] = true
	before := p.stored(g.patchKey())
	site := hook.EnvoyGateway{Gateway: g.object}
	if p.isMerged(g, before) {
		site.Merged = p.gatewaysOfClass(g.object.Spec.GatewayClassName)
	}
	wanted := site.Patch(g.pool.forEnvoy(before), g.Options)
	patch, problem := p.ensure(wanted)
	if !problem.none() {
		p.keepHooks(g)
		return problem
	}
	g.Hook = "Envoy Gateway has applied " + patch.String()

	missing, unapplied := missingResources(patch)
	ports, unnamed := existingListeners(site, missing)
	if !unapplied.none() {
		ports = nil
	}
	if slices.ContainsFunc(ports, isNamedByListener) {
		g.Hook += "; turn on its runtime flag XDSNameSchemeV2, or a port has no limits for a moment when its first listener gets a new name"
	}
	confirmation, problem := p.ensure(site.Confirmation(wanted, ports))
	problem = cmp.Or(problem, unapplied, unnamed)
	if !problem.none() {
		return problem
	}
	problem = verdict(confirmation)
	if problem.Reason == v1alpha1.ReasonPatchRejected {
		problem.Message += "; the log of Envoy Gateway says why it could not apply " + patch.Name
	}
	return problem
}

// patchKey identifies the EnvoyPatchPolicy with the filter.
func (g *gateway) patchKey() Key {
	return Key{hook.EnvoyPatchPolicyKind.Kind, g.Name.Namespace, hook.PatchName(g.Name.Name)}
}

// isMerged reports whether the class of a Gateway has mergeGateways. If that cannot be read, it keeps the answer of the
// hook so far, which may be nil, and adds a warning.
func (p *pass) isMerged(g *gateway, stored *Hook) bool {
	class := p.Classes.Items[types.NamespacedName{Name: string(g.object.Spec.GatewayClassName)}]
	if class.EnvoyProxy.Name == "" {
		return false
	}
	if proxy := p.EnvoyProxies.Items[class.EnvoyProxy]; proxy != nil {
		return proxy.MergeGateways
	}
	if problem := p.EnvoyProxies.unreadable(); !problem.none() {
		g.warning = Problem{problem.Reason, "the limits do not apply if the GatewayClass has mergeGateways, because " + problem.Message}
	}
	return stored != nil && stored.TargetKind == kindGatewayClass
}

// gatewaysOfClass returns the Gateways of a class with their ListenerSets, the oldest first, as Envoy Gateway orders them.
func (p *pass) gatewaysOfClass(class gatewayv1.ObjectName) []*gatewayv1.Gateway {
	if all, known := p.merged[class]; known {
		return all
	}
	var all []*gatewayv1.Gateway
	for _, name := range sortedNames(p.Gateways.Items) {
		if g := p.Gateways.Items[name]; g.Spec.GatewayClassName == class {
			complete, _ := p.withListenersOfSets(g) // a connected Gateway reports the problem itself
			all = append(all, complete)
		}
	}
	slices.SortStableFunc(all, func(a, b *gatewayv1.Gateway) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	p.merged[class] = all
	return all
}

// missingResources returns the resources of Envoy that a patch has not found, each as TYPE/NAME. It returns a problem if Envoy
// Gateway has not applied the patch.
func missingResources(patch *Hook) ([]string, Problem) {
	c := meta.FindStatusCondition(patch.Conditions, v1alpha1.ConditionProgrammed)
	if c == nil || c.Reason != reasonResourceNotFound {
		return nil, verdict(patch)
	}
	_, list, _ := strings.Cut(strings.TrimSuffix(c.Message, "."), ": ")
	return strings.Split(list, ","), Problem{}
}

// existingListeners returns the ports that a Gateway serves, with only the names that Envoy's listeners have now. It returns
// a problem if a port has none of its names.
func existingListeners(site hook.EnvoyGateway, missing []string) (ports []hook.Port, problem Problem) {
	isMissing := func(name string) bool { return slices.Contains(missing, hook.ListenerType+"/"+name) }
	for _, port := range site.Ports() {
		if !port.Serves {
			continue
		}
		port.Names = slices.DeleteFunc(port.Names, isMissing)
		port.QUICNames = slices.DeleteFunc(port.QUICNames, isMissing)
		if len(port.Names) == 0 && problem.none() {
			problem = Problem{v1alpha1.ReasonPatchRejected, fmt.Sprintf("Envoy Gateway has no listener with a known name for port %d of Gateway %s/%s: "+
				"check the Gateway's status, or turn on the runtime flag XDSNameSchemeV2", port.Number, site.Namespace, site.Name)}
		}
		ports = append(ports, port)
	}
	return ports, problem
}

func isNamedByListener(port hook.Port) bool {
	return slices.ContainsFunc(port.Names, func(name string) bool { return strings.Contains(name, "/") })
}

// verdict translates the status of an EnvoyPatchPolicy.
func verdict(h *Hook) Problem {
	if meta.IsStatusConditionTrue(h.Conditions, v1alpha1.ConditionProgrammed) {
		return Problem{}
	}
	for _, c := range h.Conditions {
		switch {
		case c.Status != metav1.ConditionFalse || c.Type != v1alpha1.ConditionAccepted && c.Type != v1alpha1.ConditionProgrammed:
		case c.Reason == reasonDisabled:
			return Problem{v1alpha1.ReasonPatchDisabled, fmt.Sprintf("Envoy Gateway ignores %s: %s", h.Key, enablePatches)}
		default:
			return Problem{v1alpha1.ReasonPatchRejected, fmt.Sprintf("Envoy Gateway says %s about %s: %s", c.Reason, h.Key, c.Message)}
		}
	}
	return Problem{v1alpha1.ReasonReconciling, fmt.Sprintf("Envoy Gateway has not applied %s yet. If that lasts, %s. "+
		"If that configuration has mergeGateways, repeat it in an EnvoyProxy of the GatewayClass", h.Key, enablePatches)}
}
