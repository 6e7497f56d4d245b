package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// membersService returns the headless Service of the pool. Enforcers and the manager find the
// pods in its EndpointSlices.
//
// A pod has one of the two admin ports, with or without TLS. A Service cannot have the same
// number twice, so the second port has another one. It has no effect, because a headless Service
// receives no traffic.
func (in Input) membersService() *corev1.Service {
	adminTLS := servicePort(portAdminTLS, numberAdminTLS, corev1.ProtocolTCP)
	adminTLS.AppProtocol = new("https")
	return &corev1.Service{ObjectMeta: in.meta(), Spec: corev1.ServiceSpec{
		ClusterIP: corev1.ClusterIPNone,
		Selector:  podLabels(in.Pool),
		Ports: []corev1.ServicePort{
			servicePort(portGossip, numberGossip, corev1.ProtocolUDP),
			servicePort(portGossipTCP, numberGossip, corev1.ProtocolTCP),
			servicePort(portAdmin, numberAdmin, corev1.ProtocolTCP),
			adminTLS,
		},
	}}
}

// frontService returns the Service for requests of proxies.
func (in Input) frontService() *corev1.Service {
	rls, http := servicePort(portRLS, numberRLS, corev1.ProtocolTCP), servicePort(portHTTP, numberHTTP, corev1.ProtocolTCP)
	rls.AppProtocol = new("kubernetes.io/h2c")
	http.AppProtocol = new("http")
	if tls := in.Pool.Spec.TLS; tls != nil && tls.Mode != v1alpha1.TLSPermissive {
		rls.AppProtocol = new("https")
		http.AppProtocol = new("https")
	}
	return &corev1.Service{ObjectMeta: Meta(in.Pool, in.Pool.FrontService()), Spec: corev1.ServiceSpec{
		Selector: podLabels(in.Pool),
		Ports:    []corev1.ServicePort{rls, http},
	}}
}

// servicePort returns a port of a Service for the port of the same name in the pods.
func servicePort(name string, number int32, protocol corev1.Protocol) corev1.ServicePort {
	return corev1.ServicePort{Name: name, Port: number, Protocol: protocol, TargetPort: intstr.FromString(name)}
}

// networkPolicy returns the NetworkPolicy of the pods. Allowed proxies reach the ports for
// requests, allowed administrators and the manager the admin port, and enforcers and guests of the
// pool each other. Outgoing traffic is not restricted. Ports are numbers, because some network plugins do
// not support names.
func (in Input) networkPolicy() *networkingv1.NetworkPolicy {
	tcp := corev1.ProtocolTCP
	var allowed v1alpha1.AllowedClients
	if a := in.Pool.Spec.AllowedClients; a != nil {
		allowed = *a
	}
	if allowed.Proxies != nil {
		allowed.Proxies = slices.Concat(allowed.Proxies, in.gatewayPeers())
	}
	if allowed.Admin != nil {
		allowed.Admin = append([]networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: managerLabels()}}}, allowed.Admin...)
	}
	sharing := []networkingv1.NetworkPolicyPeer{{PodSelector: in.podSelector()}}
	for _, g := range in.Pool.Spec.Guests {
		sharing = append(sharing, networkingv1.NetworkPolicyPeer{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: g.Namespace}},
		})
	}
	policy := &networkingv1.NetworkPolicy{ObjectMeta: in.meta(), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: *in.podSelector(),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress: []networkingv1.NetworkPolicyIngressRule{
			{From: allowed.Proxies, Ports: []networkingv1.NetworkPolicyPort{policyPort(numberRLS, tcp), policyPort(numberHTTP, tcp)}},
			{From: allowed.Admin, Ports: []networkingv1.NetworkPolicyPort{policyPort(numberAdmin, tcp)}},
			{
				From:  sharing,
				Ports: []networkingv1.NetworkPolicyPort{policyPort(numberGossip, corev1.ProtocolUDP), policyPort(numberGossip, tcp)},
			},
		},
	}}
	if in.Pool.Spec.AllowedClients == nil { // a tunnel would let proxies reach the admin port
		tunnels := []networkingv1.NetworkPolicyPort{policyPort(numberLinkerd, tcp), policyPort(numberAmbient, tcp)}
		policy.Spec.Ingress = append(policy.Spec.Ingress, networkingv1.NetworkPolicyIngressRule{Ports: tunnels})
	}
	return policy
}

// gatewayPeers returns the proxies of the pool's Gateways, with the labels and in the namespaces that each
// implementation uses by default. It does not depend on the class of a Gateway, so no proxy is locked out
// while the manager cannot read that.
func (in Input) gatewayPeers() (peers []networkingv1.NetworkPolicyPeer) {
	add := func(pods *metav1.LabelSelector, namespaces ...string) {
		peers = append(peers, networkingv1.NetworkPolicyPeer{
			PodSelector: pods,
			NamespaceSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{
				Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpIn, Values: slices.Compact(slices.Sorted(slices.Values(namespaces))),
			}}},
		})
	}
	const envoyGatewayNamespace = "envoy-gateway-system"
	traefik := []string{"traefik", "kube-system"}
	for _, g := range in.Pool.Spec.Gateways {
		traefik = append(traefik, g.Namespace)
		if len(g.Name) > validation.LabelValueMaxLength {
			continue // no pod has it as a label, and the API server would reject the selector
		}
		const owner = "gateway.envoyproxy.io/owning-gateway-"
		add(metav1.SetAsLabelSelector(map[string]string{owner + "namespace": g.Namespace, owner + "name": g.Name}), g.Namespace, envoyGatewayNamespace)
		add(metav1.SetAsLabelSelector(map[string]string{gatewayv1.GatewayNameLabelKey: g.Name}), g.Namespace)
	}
	if len(in.Pool.Spec.Gateways) > 0 {
		add(metav1.SetAsLabelSelector(map[string]string{labelName: "traefik"}), traefik...)
		isMerged := metav1.LabelSelectorRequirement{Key: "gateway.envoyproxy.io/owning-gatewayclass", Operator: metav1.LabelSelectorOpExists}
		add(&metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{isMerged}}, envoyGatewayNamespace)
	}
	return peers
}

func policyPort(number int32, protocol corev1.Protocol) networkingv1.NetworkPolicyPort {
	return networkingv1.NetworkPolicyPort{Port: new(intstr.FromInt32(number)), Protocol: &protocol}
}
