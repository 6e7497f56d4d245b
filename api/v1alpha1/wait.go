package v1alpha1

// Wait lets a request wait its turn instead of being denied at once. A request
// waits only as long as its caller has declared, and is denied if its turn does
// not come in that time.
type Wait struct {
	// UpTo is the longest wait of a request. It is a duration from 1ms to 60s,
	// such as 5s.
	//
	// +required
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') && duration(self) >= duration('1ms') && duration(self) <= duration('60s')",message="use a duration from 1ms to 60s, such as 5s or 500ms"
	UpTo string `json:"upTo"`

	// Requests is how many requests may wait, of all clients together. The default
	// is 1000. If the queue is full, the priority with the most waiting requests
	// loses one, from the client that has the most for its weight.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	Requests *int64 `json:"requests,omitempty"`
}

// Priority ranks the clients that wait for a shared capacity.
//
// +kubebuilder:validation:Enum=High;Normal;Low
type Priority string

// The priorities.
const (
	PriorityHigh   Priority = "High"
	PriorityNormal Priority = "Normal"
	PriorityLow    Priority = "Low"
)
