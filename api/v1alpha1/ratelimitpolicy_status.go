package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// RateLimitPolicyStatus is the current state of a policy.
type RateLimitPolicyStatus struct {
	// ObservedGeneration is the generation of the spec that this status
	// describes. It is -1 before the manager has seen the object, because
	// kstatus considers an object without a status ready.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Conditions are Accepted, Programmed, Ready, Moved, TableLoaded, ValuesMissing,
	// Reconciling, Stalled and Warning.
	//
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// Ancestors has an entry for each Gateway through which requests reach the
	// targets, with the conditions Accepted, Programmed and Enforced. A target
	// without a Gateway has an entry of its own. Of more than 16 entries, those
	// with a problem are listed first.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Ancestors []gatewayv1.PolicyAncestorStatus `json:"ancestors,omitempty"`

	// Domain is the domain in force: spec.domain or its default.
	//
	// +optional
	Domain string `json:"domain,omitempty"`

	// Enforcers counts the pool's enforcers.
	//
	// +optional
	Enforcers *EnforcerCount `json:"enforcers,omitempty"`

	// AdmittedPerSecond is how many calls per second all enforcers together
	// admitted recently. A call counts once, whatever it costs and however many
	// limits of this policy apply. Limits in mode Shadow do not count.
	//
	// +optional
	AdmittedPerSecond *int64 `json:"admittedPerSecond,omitempty"`

	// LimitedPerSecond is how many calls per second this policy denied.
	//
	// +optional
	LimitedPerSecond *int64 `json:"limitedPerSecond,omitempty"`

	// WouldDenyPerSecond is how many calls per second the limits in mode Shadow
	// would have denied. It is absent without such limits.
	//
	// +optional
	WouldDenyPerSecond *int64 `json:"wouldDenyPerSecond,omitempty"`

	// Table describes the rows of spec.table. It is updated at most once a minute,
	// and is absent while no enforcer has them. The condition TableLoaded says
	// whether they are up to date.
	//
	// +optional
	Table *TableStatus `json:"table,omitempty"`

	// Limits describe how much each limit is used. They are updated at most every
	// 15 seconds, and only after a noticeable change. In a large cluster, policies take
	// turns: with 1,000 busy ones, an update takes minutes.
	//
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=128
	Limits []LimitStatus `json:"limits,omitempty"`
}

// EnforcerCount counts the ready enforcers, and those that run the current
// generation.
type EnforcerCount struct {
	// Programmed is the number of ready enforcers that run this generation.
	Programmed int32 `json:"programmed"`

	// Ready is the number of enforcers that are ready, or were in their last
	// answer.
	Ready int32 `json:"ready"`

	// Summary is "programmed/ready", for kubectl get. If a policy is not accepted,
	// it adds how many enforcers run its last good version.
	Summary string `json:"summary"`
}

// LimitStatus describes how much one limit is used, over all enforcers.
type LimitStatus struct {
	// Name of the limit. The credits of a limit have an entry of their own, named
	// LIMIT.credits.
	Name string `json:"name"`

	// ActiveKeys is the number of clients that have used some of their quota.
	// With sharing Local, it is the highest number that one enforcer has.
	ActiveKeys int64 `json:"activeKeys"`

	// AdmittedPerSecond is how many tokens per second were admitted recently.
	AdmittedPerSecond int64 `json:"admittedPerSecond"`

	// LimitedPerSecond is how many tokens per second were denied recently. For a
	// limit in mode Shadow, it is how many would have been denied.
	LimitedPerSecond int64 `json:"limitedPerSecond"`

	// OverAdmission is the percentage of admitted tokens above the limit, such as
	// "0.2%". By default and with sharing Gossip, enforcers can admit too much until
	// they receive each other's reports. They deny as much afterwards.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=8
	OverAdmission string `json:"overAdmission,omitempty"`

	// Matched says whether the limit has ever applied to a request. It is absent
	// until the limit's domain has had traffic. If it stays false, check the
	// conditions with kubectl sluice explain.
	//
	// +optional
	Matched *bool `json:"matched,omitempty"`

	// Full is true for ten minutes after an enforcer has had no room for a counter,
	// a hold or a slot of the limit. The limit then forgets the usage of some
	// clients, or denies their requests.
	//
	// +optional
	Full bool `json:"full,omitempty"`

	// Counting says how the enforcers count the limit together, and why, such as
	// "approximately, because it has sharing Gossip". docs/sharing.md has the
	// details.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Counting string `json:"counting,omitempty"`

	// Records says whether the limit has usage records. Only then do late
	// settlements count, and backups and the database have its usage. It is absent
	// if the version in force lacks the limit. docs/budgets.md has the
	// details.
	//
	// +optional
	Records *bool `json:"records,omitempty"`

	// RecordsReason says why, such as "it refills within a minute". It names the
	// override if one is the reason.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=512
	RecordsReason string `json:"recordsReason,omitempty"`

	// Waiting is the number of requests that wait their turn. It is absent if
	// no request waits.
	//
	// +optional
	Waiting int64 `json:"waiting,omitempty"`

	// Endpoints has the ready endpoints and the slots of a limit with
	// inFlight.perEndpointOf. It is updated with each change.
	//
	// +optional
	Endpoints *EndpointsStatus `json:"endpoints,omitempty"`

	// Shares describes the capacity of a limit with algorithm FairShare.
	//
	// +optional
	Shares *SharesStatus `json:"shares,omitempty"`
}

// SharesStatus describes a capacity that clients share. The command kubectl sluice
// shares lists its clients.
type SharesStatus struct {
	// Capacity is the total for all clients, such as "200/s" or "20 in flight".
	//
	// +kubebuilder:validation:MaxLength=32
	Capacity string `json:"capacity"`

	// Utilization is the used part of the capacity, such as "97%".
	//
	// +kubebuilder:validation:MaxLength=32
	Utilization string `json:"utilization"`

	// ActiveClients is the number of clients with a recent request. For a rate, a
	// number above 128 is an estimate.
	ActiveClients int64 `json:"activeClients"`

	// HeldBackClients is how many of them have asked for more than their shares.
	HeldBackClients int64 `json:"heldBackClients"`
}
