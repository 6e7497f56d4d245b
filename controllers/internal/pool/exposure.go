package pool

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// The manager does not know the network of the pods. A block with a prefix of at most these lengths is large enough to be it.
const podNetworkBits4, podNetworkBits6 = 16, 56

// isOpenToPods reports whether every pod may charge a pool. The manager does not know the NetworkPolicy of enforcers that it does not run.
func isOpenToPods(pool *v1alpha1.EnforcerPool) bool {
	if !pool.BuiltByOperator() || pool.Spec.Protection == v1alpha1.ProtectionRestricted {
		return false
	}
	allowed := cmp.Or(pool.Spec.AllowedClients, &v1alpha1.AllowedClients{})
	return allowsAll(allowed.Proxies) || !pool.Spec.Protection.OrDefault().AtLeastBaseline() && allowsAll(allowed.Admin)
}

// allowsAll reports whether a list of allowedClients admits every pod, or nearly so.
func allowsAll(peers []networkingv1.NetworkPolicyPeer) bool {
	return len(peers) == 0 || slices.ContainsFunc(peers, func(p networkingv1.NetworkPolicyPeer) bool {
		if p.IPBlock == nil {
			return p.NamespaceSelector != nil && !narrows(p.NamespaceSelector) && !narrows(p.PodSelector)
		}
		block, err := netip.ParsePrefix(p.IPBlock.CIDR)
		isLarge := block.Bits() <= podNetworkBits4 || block.Addr().Is6() && block.Bits() <= podNetworkBits6
		return err == nil && isLarge && len(p.IPBlock.Except) == 0
	})
}

// narrows reports whether a selector requires a label that not every object has. It may be nil.
func narrows(s *metav1.LabelSelector) bool {
	requires := func(r metav1.LabelSelectorRequirement) bool {
		return r.Operator == metav1.LabelSelectorOpIn || r.Operator == metav1.LabelSelectorOpExists && r.Key != corev1.LabelMetadataName
	}
	return s != nil && (len(s.MatchLabels) > 0 || slices.ContainsFunc(s.MatchExpressions, requires))
}
