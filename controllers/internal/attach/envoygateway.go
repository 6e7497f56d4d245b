package attach

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/hook"
)

// Reasons in the status of an EnvoyPatchPolicy.
const (
	reasonDisabled         = "Disabled"
	reasonResourceNotFound = "ResourceNotFound"
)

// patchEnvoyGateway writes the EnvoyPatchPolicies of a Gateway, and reads what Envoy Gateway says about them.
func (p *pass) patchEnvoyGateway(g *gateway) {
	key := g.hookKey(hook.EnvoyPatchPolicyKind.Kind)
	before := p.stored(key)
	pool := g.pool.forEnvoy(before)
	naming, other := namingOf(before)
	wanted := hook.EnvoyPatchPolicy(g.object, naming, pool, g.Options)
	// An outdated hook can miss its listeners for another reason. The way back to the default is always open.
	if findsNoListener(before) && before.Spec == SpecOf(wanted) && (other == hook.ByListener || p.writer.MayTryOtherNames(gatewayKey(g.Name))) {
		naming, wanted = other, hook.EnvoyPatchPolicy(g.object, other, pool, g.Options)
	}
	stored, problem := p.ensure(wanted)
	if !problem.none() {
		p.keepHooks(g)
		g.Programmed = problem
		return
	}
	g.Hook = "Envoy Gateway has applied " + key.String()
	g.Accepted, g.Programmed = verdict(stored)
	// The status of this one does not count, because it finds no listener while HTTP/3 is off.
	if http3 := hook.HTTP3PatchPolicy(g.object, naming, g.Options); http3 != nil {
		if _, problem := p.ensure(http3); !problem.none() {
			g.Programmed = problem
		}
	}
}

// verdict translates the status of an EnvoyPatchPolicy.
func verdict(h *Hook) (accepted, programmed Problem) {
	if h.Merged {
		return Problem{v1alpha1.ReasonUnsupported, fmt.Sprintf("Envoy Gateway rejects %s, because the GatewayClass has mergeGateways: "+
			"use a class without it, or spec.domain as in docs/proxies.md", h.Key)}, Problem{}
	}
	for _, c := range h.Conditions {
		switch {
		case c.Status != metav1.ConditionFalse || c.Type != v1alpha1.ConditionAccepted && c.Type != v1alpha1.ConditionProgrammed:
		case c.Reason == reasonDisabled:
			return Problem{}, Problem{v1alpha1.ReasonPatchDisabled, fmt.Sprintf("Envoy Gateway ignores %s: "+
				"set extensionApis.enableEnvoyPatchPolicy to true in its configuration, and restart it", h.Key)}
		default:
			return Problem{}, Problem{v1alpha1.ReasonPatchRejected, fmt.Sprintf("Envoy Gateway says %s about %s: %s", c.Reason, h.Key, c.Message)}
		}
	}
	if !meta.IsStatusConditionTrue(h.Conditions, v1alpha1.ConditionProgrammed) {
		return Problem{}, Problem{v1alpha1.ReasonReconciling, fmt.Sprintf("Envoy Gateway has not applied %s yet", h.Key)}
	}
	return Problem{}, Problem{}
}

// namingOf returns the names of listeners that a hook uses, and the other ones. The hook may be nil.
func namingOf(h *Hook) (used, other hook.Naming) {
	if h != nil && h.Naming == hook.ByPort {
		return hook.ByPort, hook.ByListener
	}
	return hook.ByListener, hook.ByPort
}

// findsNoListener reports whether Envoy Gateway knows none of the listeners that a hook patches. The hook may be nil.
func findsNoListener(h *Hook) bool {
	if h == nil {
		return false
	}
	c := meta.FindStatusCondition(h.Conditions, v1alpha1.ConditionProgrammed)
	if c == nil || c.Reason != reasonResourceNotFound {
		return false
	}
	missing := strings.TrimSuffix(c.Message, ".") + "," // a list of TYPE/NAME
	return !slices.ContainsFunc(patchedListeners(h), func(name string) bool { return !strings.Contains(missing, "Listener/"+name+",") })
}

// patchedListeners returns Envoy's names of the listeners in an EnvoyPatchPolicy.
func patchedListeners(h *Hook) (names []string) {
	var spec struct {
		Patches []struct{ Type, Name string } `json:"jsonPatches"`
	}
	if json.Unmarshal([]byte(h.Spec), &spec) != nil {
		return nil
	}
	for _, patch := range spec.Patches {
		if strings.HasSuffix(patch.Type, ".Listener") {
			names = append(names, patch.Name)
		}
	}
	return names
}
