package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// RateLimitPolicy says how much each client may use of something. The limits of
// all policies with the same domain apply together. A request is admitted if
// every limit that applies to it admits it. If one of them denies it, none is
// charged.
//
// The pool in spec.poolRef enforces the policy. A policy has no finalizer, so it
// can always be deleted. No controller changes its spec.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=rlp,categories=sluice
// +kubebuilder:metadata:labels="gateway.networking.k8s.io/policy=Inherited"
// +kubebuilder:printcolumn:name="Pool",type=string,JSONPath=`.spec.poolRef.name`
// +kubebuilder:printcolumn:name="Domain",type=string,JSONPath=`.status.domain`
// +kubebuilder:printcolumn:name="Enforcers",type=string,JSONPath=`.status.enforcers.summary`
// +kubebuilder:printcolumn:name="Admitted/s",type=integer,JSONPath=`.status.admittedPerSecond`
// +kubebuilder:printcolumn:name="Limited/s",type=integer,JSONPath=`.status.limitedPerSecond`
// +kubebuilder:printcolumn:name="Would-Deny/s",type=integer,JSONPath=`.status.wouldDenyPerSecond`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Warning",type=string,JSONPath=`.status.conditions[?(@.type=="Warning")].reason`
type RateLimitPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec describes the limits.
	//
	// +required
	Spec RateLimitPolicySpec `json:"spec"`

	// Status is the current state of the policy.
	//
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status RateLimitPolicyStatus `json:"status,omitempty"`
}

// RateLimitPolicyList is a list of RateLimitPolicies.
//
// +kubebuilder:object:root=true
type RateLimitPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []RateLimitPolicy `json:"items"`
}

// RateLimitPolicySpec describes the limits of a policy and where they apply.
//
// +kubebuilder:validation:XValidation:rule="!has(self.domain) || !has(self.targetRefs)",message="a policy applies to its targetRefs or to a domain: remove one of them"
// +kubebuilder:validation:XValidation:rule="has(self.usage) && has(self.usage.prices) || self.limits.all(l, !has(l.cost) || !l.cost.matches(r'^([^\\x27\\x22]|\\x27[^\\x27]*\\x27|\\x22[^\\x22]*\\x22)*\\busage[.]price\\b'))",message="usage.price needs a price list: add spec.usage.prices"
type RateLimitPolicySpec struct {
	// TargetRefs are the Gateways, HTTPRoutes and GRPCRoutes whose requests the
	// policy limits. They are in the namespace of the policy. sectionName selects
	// the rule of a route with that name. All targets share the policy's counters.
	//
	// The policies of a request's Gateway, route and rule all apply together. The
	// Gateway must be in spec.gateways of the pool.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(t, t.group == 'gateway.networking.k8s.io' && t.kind in ['Gateway', 'HTTPRoute', 'GRPCRoute'])",message="a target is a Gateway, an HTTPRoute or a GRPCRoute: use one of these kinds, with group gateway.networking.k8s.io"
	// +kubebuilder:validation:XValidation:rule="self.all(t, t.kind != 'Gateway' || !has(t.sectionName))",message="a policy applies to all listeners of a Gateway: remove sectionName, and select hosts with when"
	TargetRefs []gatewayv1.LocalPolicyTargetReferenceWithSectionName `json:"targetRefs,omitempty"`

	// PoolRef selects the EnforcerPool that enforces this policy. If you change
	// it, the new pool starts with new counters. While the pool does not exist,
	// the policy is Accepted=False with the reason PoolNotFound.
	//
	// +optional
	// +kubebuilder:default={name: "default"}
	PoolRef PoolReference `json:"poolRef,omitempty"`

	// Domain is the name by which proxies and applications select these limits.
	// It is the domain of the Envoy rate limit protocol, and DOMAIN in the HTTP
	// paths /v1/check/DOMAIN and /v1/auth/DOMAIN; write a '/' there as %2F. The
	// default is "<namespace>.<name>" of the policy.
	//
	// Policies of one namespace may share a domain: all their limits apply. A
	// domain belongs to the namespace that spec.domains of the pool names. Else a
	// domain "<namespace>.*" belongs to that namespace if it exists, unless another
	// one already has the domain in force. Else a domain belongs to the namespace
	// of its oldest policy. If two are equally old, the first by namespace/name
	// counts as older. A policy of another namespace is Accepted=False with the
	// reason DomainConflict. Its last accepted version stays in force if that has
	// another domain.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$')",message="a domain is made of letters, digits, '-', '_', '.' and '/', and begins and ends with a letter or digit"
	Domain string `json:"domain,omitempty"`

	// JWT selects the token whose claims expressions read as jwt['claim'].
	//
	// +optional
	JWT *JWT `json:"jwt,omitempty"`

	// Usage says how responses report the tokens of a language model. A cost
	// needs it to read usage.input, usage.output and the like from a response. It
	// also has the prices for usage.price.
	//
	// +optional
	Usage *UsageSource `json:"usage,omitempty"`

	// Table gives expressions a row of your own data, such as the plan of a
	// customer. The rows are in the PostgreSQL database of the pool, which must
	// list the policy's namespace in spec.tables.
	//
	// While an enforcer lacks the table, it cannot check the limits that read it.
	// A limit with onUnreachable Deny then denies with 503, and the others admit.
	//
	// +optional
	Table *TableRef `json:"table,omitempty"`

	// Limits of the domain. A request must be admitted by every limit that
	// applies to it. Their order has no effect on that.
	//
	// +required
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Limits []Limit `json:"limits"`
}

// PoolReference names an EnforcerPool in the operator's namespace.
type PoolReference struct {
	// Name of the pool.
	//
	// +optional
	// +kubebuilder:default=default
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
}

// Pool returns the name of the policy's pool.
func (p *RateLimitPolicy) Pool() string {
	if name := p.Spec.PoolRef.Name; name != "" {
		return name
	}
	return DefaultPool
}
