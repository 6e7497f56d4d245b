package v1alpha1

import networkingv1 "k8s.io/api/networking/v1"

// AllowedClients says who may reach the enforcers over the network. Its entries
// are the peers of a NetworkPolicy's `from`. A peer without a namespaceSelector
// is in the pool's namespace. Leave a list out to allow every client.
//
// With any list, the tunnels of Linkerd and of Istio's ambient mode are closed,
// because they lead to all ports. In those meshes, use the mesh's own policies.
//
// With protection Open, an allowed client can also refund tokens: with a negative
// cost at the ports rls and http, and with PUT /v1/keys at the port admin.
//
// +kubebuilder:validation:MinProperties=1
type AllowedClients struct {
	// Proxies may ask for decisions, at the ports rls and http. The proxies of
	// spec.gateways are allowed too, if they run in their usual namespaces.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	Proxies []networkingv1.NetworkPolicyPeer `json:"proxies,omitempty"`

	// Admin clients may use the port admin. Prometheus needs it, and so does
	// kubectl sluice: its calls come through the API server, from the addresses
	// of the control plane. The manager is always allowed.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	Admin []networkingv1.NetworkPolicyPeer `json:"admin,omitempty"`
}
