package v1alpha1

// InFlight limits how many requests a client has at the same time, over all
// enforcers. It is never exceeded, unless onUnreachable of the limit allows that.
//
// +kubebuilder:validation:XValidation:rule="!has(self.keepAbandoned) || !has(self.slot)",message="a call that returns a named slot cannot say that its client has left: remove slot and use ext_proc, or remove keepAbandoned",fieldPath=".keepAbandoned"
type InFlight struct {
	// Requests is the highest number of requests in flight. Each takes a slot.
	//
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	Requests int64 `json:"requests"`

	// PerEndpointOf makes requests the number for each ready endpoint of a Service,
	// so the slots grow and shrink with the backend. At least one endpoint counts,
	// and the product is at most 1000000. The inFlight of an override is multiplied
	// too, but its minimum is not. It needs the manager: an enforcer that reads
	// files rejects it.
	//
	// +optional
	PerEndpointOf *EndpointSource `json:"perEndpointOf,omitempty"`

	// Timeout is when a slot returns by itself, because its caller may have died.
	// Use more than the longest request takes. It is a duration from 100ms to 24h,
	// in hours, minutes, seconds and milliseconds, such as 10m. Envoy's ext_proc
	// filter and the module renew a slot while its request runs, and lose it within
	// 30s if they die.
	//
	// +required
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$')",message="use a duration of hours, minutes, seconds and milliseconds such as 10m or 1h30m"
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') || (duration(self) >= duration('100ms') && duration(self) <= duration('24h'))",message="use a duration from 100ms to 24h"
	Timeout string `json:"timeout"`

	// KeepAbandoned protects a server that goes on working after its client has
	// left. If a client leaves or the proxy times out before the response begins,
	// the slot stays taken until this long after the request was admitted. Use the
	// longest time that the work takes, such as 30s. By default, the slot returns at
	// once. It needs a key, and does not go with algorithm FairShare or with slot.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') && duration(self) >= duration('100ms') && duration(self) <= duration('24h')",message="use the longest time that the work takes, from 100ms to 24h, such as 30s"
	KeepAbandoned string `json:"keepAbandoned,omitempty"`

	// Slot is a string expression that identifies a request, such as
	// descriptor['request_id']. A call with a cost of 1 then takes a slot, and a
	// call with a cost of -1 and the same value returns it. Envoy can send both.
	//
	// Reservations, the Envoy module and the middleware of the Go client take a slot
	// without it. All other calls take none, and are denied while all slots are in use.
	//
	// +optional
	Slot *Expression `json:"slot,omitempty"`
}

// InFlightOverride is another number of requests in flight for some clients.
// The timeout and the slot expression are those of the limit.
type InFlightOverride struct {
	// Requests is the highest number of requests in flight of each such client.
	//
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	Requests int64 `json:"requests"`
}

// EndpointSource names the Service whose ready endpoints do the work.
type EndpointSource struct {
	// Service is the name of a Service in the policy's namespace.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="use the name of a Service in the policy's namespace, without a namespace or a port"
	Service string `json:"service"`
}

// EndpointsStatus describes a limit with inFlight.perEndpointOf.
type EndpointsStatus struct {
	// Ready is the number of ready endpoints of the Service. It is absent if they
	// cannot be counted. The condition Warning then has the cause.
	//
	// +optional
	Ready *int32 `json:"ready,omitempty"`

	// Slots is the resulting number of requests in flight.
	Slots int64 `json:"slots"`
}
