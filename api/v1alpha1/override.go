package v1alpha1

// Override is an exception to a limit: another rate, number of slots or share,
// no limit, or a ban.
//
// +kubebuilder:validation:XValidation:rule="(has(self.rate) || has(self.weight) || has(self.minimum) || has(self.priority) ? 1 : 0) + (has(self.inFlight) ? 1 : 0) + (has(self.unlimited) && self.unlimited ? 1 : 0) + (has(self.deny) && self.deny ? 1 : 0) == 1",message="an override needs exactly one of rate, inFlight, unlimited: true and deny: true; with algorithm FairShare, weight, minimum and priority replace rate"
// +kubebuilder:validation:XValidation:rule="!has(self.burst) || has(self.rate)",message="the burst of an override goes with its rate: add rate, or remove burst"
// +kubebuilder:validation:XValidation:rule="has(self.key) || has(self.when)",message="an override selects clients by key or when: add one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.reserved) || !self.reserved || has(self.minimum)",message="reserved keeps the slots of a minimum free: add minimum, or remove reserved"
type Override struct {
	// When selects requests, for example those of a plan. It is a list of boolean
	// expressions that must all be true. A client keeps its usage if another
	// override begins to apply. If an expression fails, the override applies only
	// if it is stricter than the limit itself.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	When []Expression `json:"when,omitempty"`

	// Key selects clients, with one pattern for each key expression of the limit.
	// '*' matches any value, and 'abc*' every value that begins with abc. A
	// network such as 10.0.0.0/8 or 2001:db8::/32 matches every address and every
	// smaller network in it. Other text matches only itself. An override needs key
	// or when. With both, both must match.
	//
	// With deny, a pattern may also be the long hash that kubectl sluice top shows,
	// or the value from which the key is made, such as an address under network(64).
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=4
	Key []KeyPattern `json:"key,omitempty"`

	// Until is when the override ends, such as 2027-03-01T18:00:00Z. Enforcers end
	// it by their own clocks, and its clients keep their usage. The policy then has
	// the warning OverrideEnded until you remove the override.
	//
	// +optional
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:MaxLength=40
	Until string `json:"until,omitempty"`

	// Rate replaces the limit's rate for these clients. Each client has its own
	// counter.
	//
	// +optional
	Rate *Rate `json:"rate,omitempty"`

	// Burst is the size of the token bucket with this rate. The default is
	// rate.requests.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000000
	Burst *int64 `json:"burst,omitempty"`

	// InFlight replaces the number of slots of a limit with inFlight for these
	// clients. With algorithm FairShare, use weight or minimum instead.
	//
	// +optional
	InFlight *InFlightOverride `json:"inFlight,omitempty"`

	// Weight is the relative size of the share of each of these clients, with
	// algorithm FairShare. The default is 1, as for all other clients.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	Weight *int64 `json:"weight,omitempty"`

	// Minimum is the least share of this client, with algorithm FairShare. It has
	// the unit of the limit's rate.requests or inFlight.requests. The key must name
	// one client, and all minimums together must not exceed the capacity. With
	// inFlight.perEndpointOf it is a number of slots of all endpoints together, and
	// all minimums shrink by the same factor while they exceed the capacity.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000000
	Minimum *int64 `json:"minimum,omitempty"`

	// Reserved keeps the unused slots of the minimum free, until a minute after the
	// client's last request. So the minimum holds against long requests of others,
	// at the price of idle slots. It needs minimum, and a limit with inFlight and
	// wait.
	//
	// +optional
	Reserved bool `json:"reserved,omitempty"`

	// Priority is High, Normal or Low. The default is Normal. It needs algorithm
	// FairShare and wait. The next turn goes to a waiting client that is below its
	// minimum, and otherwise to one with the highest priority. So a Low client
	// gets its minimum, and beyond that only what the others leave.
	//
	// +optional
	Priority Priority `json:"priority,omitempty"`

	// Unlimited admits all requests of these clients.
	//
	// +optional
	Unlimited bool `json:"unlimited,omitempty"`

	// Deny denies all requests of these clients.
	//
	// +optional
	Deny bool `json:"deny,omitempty"`
}

// KeyPattern matches one part of a key.
//
// +kubebuilder:validation:MaxLength=128
// +kubebuilder:validation:XValidation:rule="!self.contains('*') || self.indexOf('*') == size(self) - 1",message="'*' stands alone or at the end of a pattern, as in 'abc*'"
type KeyPattern string
