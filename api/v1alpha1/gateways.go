package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ControllerName is the controllerName of the entries in status.ancestors of a
// policy.
const ControllerName = "sluice.dev/manager"

// PoolGateway is a Gateway of the Gateway API whose proxies ask the pool.
type PoolGateway struct {
	// Namespace of the Gateway.
	//
	// +required
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="the name of a namespace is made of lower case letters, digits and '-'"
	Namespace string `json:"namespace"`

	// Name of the Gateway. It need not exist yet.
	//
	// +required
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="the name of a Gateway is made of lower case letters, digits, '-' and '.'"
	Name string `json:"name"`

	// OnFailure is Admit or Deny. It says what the proxies do with a request if
	// no enforcer answers. The default is Admit. Traefik can only deny, so its
	// default is Deny, and Admit is reported as Unsupported. With Admit, a policy
	// with onUnreachable Deny gets the warning FailsOpen.
	//
	// +optional
	OnFailure OnFailure `json:"onFailure,omitempty"`

	// TrustedHops is the number of proxies in front of the Gateway that append
	// to X-Forwarded-For, such as 1 for a load balancer. The client's address
	// is the entry that the first of them has appended. The default is 0: the
	// address that the Gateway sees. A client that can bypass these proxies can
	// choose its address.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=16
	TrustedHops int32 `json:"trustedHops,omitempty"`

	// MaxWait is how long a request may wait its turn at a limit with wait, from
	// 1ms to 60s. By default no request waits. Traefik waits only for tokens, and
	// at most 25s. Envoy asks another enforcer if one stops, and the wait then begins
	// again. After four times this long plus 1s, and at least 20s, onFailure decides.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}(m|s|ms)){1,3}$') && duration(self) >= duration('1ms') && duration(self) <= duration('60s')",message="use a duration from 1ms to 60s, such as 5s or 500ms"
	MaxWait string `json:"maxWait,omitempty"`

	// QuotaHeaders with the value Always adds the RateLimit headers to each
	// admitted response, which takes a second message to the enforcer. By default,
	// only denials and the responses that a limit reads have them. Traefik cannot
	// add them, so it is reported as Unsupported there.
	//
	// +optional
	QuotaHeaders GatewayQuotaHeaders `json:"quotaHeaders,omitempty"`

	// Implementation is EnvoyGateway, Istio or Traefik. By default it follows
	// from the controllerName of the Gateway's class. Set it if your
	// installation has another one, as on OpenShift.
	//
	// +optional
	Implementation Implementation `json:"implementation,omitempty"`
}

// GatewayQuotaHeaders says which responses of a Gateway have the RateLimit headers.
//
// +kubebuilder:validation:Enum=Always
type GatewayQuotaHeaders string

// QuotaHeadersAlways selects all responses to which an enforced limit applies.
const QuotaHeadersAlways GatewayQuotaHeaders = "Always"

// Implementation is a program that runs Gateways.
//
// +kubebuilder:validation:Enum=EnvoyGateway;Istio;Traefik
type Implementation string

// Values of PoolGateway.Implementation.
const (
	ImplementationEnvoyGateway Implementation = "EnvoyGateway"
	ImplementationIstio        Implementation = "Istio"
	ImplementationTraefik      Implementation = "Traefik"
)

// OnFailure says what a proxy does with a request if no enforcer answers.
//
// +kubebuilder:validation:Enum=Admit;Deny
type OnFailure string

// Values of PoolGateway.OnFailure.
const (
	OnFailureAdmit OnFailure = "Admit"
	OnFailureDeny  OnFailure = "Deny"
)

// GatewayStatus is the state of an entry in spec.gateways.
type GatewayStatus struct {
	// Namespace of the Gateway.
	//
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace"`

	// Name of the Gateway.
	//
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`

	// Conditions are Accepted and Programmed. Accepted says whether the pool can
	// serve the Gateway. Programmed says whether its hook is in place.
	//
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=8
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Condition types for Gateways. An entry in status.ancestors of a policy also
// has these:
//
//   - Accepted. Reasons for False: TargetNotFound, RouteNotAccepted,
//     GatewayNotInPool, Unsupported, Forbidden, and those of the policy.
//   - Programmed. Reasons for False: Reconciling, Forbidden, HookConflict,
//     PatchDisabled, PatchRejected, FilterMissing, FilterOrder,
//     EnforcersTooOld, and those of the policy.
//     Reasons for True: Programmed, AmbiguousRoute.
const (
	// ConditionEnforced says whether a request for a policy's targets has arrived
	// at an enforcer through a Gateway. It stays True when enforcers restart.
	// Ready does not depend on it.
	//
	// Reasons for True: Enforced.
	// Reasons for False: NotAccepted, NotProgrammed.
	// Reasons for Unknown: NoTraffic.
	ConditionEnforced = "Enforced"

	// ConditionValuesMissing says that a limit reads a value that a front end
	// cannot supply, such as jwt['sub'] with forward auth. The message names the
	// limit and the value. The condition is absent otherwise. Ready does not
	// depend on it.
	//
	// Reasons for True: Unsupported.
	ConditionValuesMissing = "ValuesMissing"

	// ConditionGatewaysProgrammed says whether all Gateways in spec.gateways of a
	// pool have their hooks. It is absent without spec.gateways. Ready does not
	// depend on it, because the enforcers work without them.
	//
	// Reasons for True: Programmed.
	// Reasons for False: that of the first Gateway in status.gateways that is not
	// accepted or not programmed.
	ConditionGatewaysProgrammed = "GatewaysProgrammed"

	// ConditionGatewaysDisconnected says that a hook still calls the pool,
	// although its Gateway is no longer connected. It is absent otherwise. Ready
	// does not depend on it.
	//
	// Reasons for False: Forbidden, PatchRejected, Reconciling.
	ConditionGatewaysDisconnected = "GatewaysDisconnected"
)

// Reasons of the conditions for Gateways.
const (
	// ReasonTargetNotFound: the Gateway, the route or its rule does not exist, or
	// the cluster lacks the CRD.
	ReasonTargetNotFound = "TargetNotFound"

	// ReasonRouteNotAccepted: no Gateway has accepted the route.
	ReasonRouteNotAccepted = "RouteNotAccepted"

	// ReasonGatewayNotInPool: the Gateway is not in spec.gateways of the policy's
	// pool, or another pool has it.
	ReasonGatewayNotInPool = "GatewayNotInPool"

	// ReasonUnsupported: the Gateway's implementation cannot do what the policy or
	// the pool needs, or the callers of a limit with inFlight take no slots. The
	// message names the field.
	ReasonUnsupported = "Unsupported"

	// ReasonReconciling: the hook is not in place yet.
	ReasonReconciling = "Reconciling"

	// ReasonForbidden: the manager lacks a permission. The message has the command
	// that grants it.
	ReasonForbidden = "Forbidden"

	// ReasonHookConflict: an object with the name of the hook exists, and the
	// manager did not create it.
	ReasonHookConflict = "HookConflict"

	// ReasonPatchDisabled: Envoy Gateway ignores EnvoyPatchPolicies, or the cluster
	// lacks the CRD of the hook.
	ReasonPatchDisabled = "PatchDisabled"

	// ReasonPatchRejected: the API server or the Gateway's controller has rejected
	// the hook. The message quotes it.
	ReasonPatchRejected = "PatchRejected"

	// ReasonFilterMissing: a rule of a Traefik route lacks the filter that calls
	// the enforcers. The message has the lines to add.
	ReasonFilterMissing = "FilterMissing"

	// ReasonFilterOrder: in a rule of a Traefik route, an earlier filter changes a
	// value that the policy reads, or the rule calls the enforcers twice.
	ReasonFilterOrder = "FilterOrder"

	// ReasonAmbiguousRoute: enforcers cannot tell whether some requests belong to
	// the target, or a route's own Middleware may change a value that the policy
	// reads. The message has the consequence.
	ReasonAmbiguousRoute = "AmbiguousRoute"

	// ReasonValueChanged: a filter of a route, or a policy of the Gateway's
	// implementation, changes a header or a claim that a limit reads. The message
	// names the object and the remedy.
	ReasonValueChanged = "ValueChanged"

	// ReasonTooManyAncestors: status.ancestors has no room for all Gateways of the
	// targets. The policy applies at the others too.
	ReasonTooManyAncestors = "TooManyAncestors"

	// ReasonNotProgrammed: the Gateway does not ask the enforcers about the target.
	ReasonNotProgrammed = "NotProgrammed"

	// ReasonEnforced: a request for a target has arrived at an enforcer.
	ReasonEnforced = "Enforced"

	// ReasonNoTraffic: no request for a target has arrived yet.
	ReasonNoTraffic = "NoTraffic"
)
