package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// FormerName is the name under which a limit began to count.
//
// +kubebuilder:validation:XValidation:rule="has(self.policy) || has(self.limit)",message="write the former name of the policy, of the limit or of both, such as {limit: monthly}"
type FormerName struct {
	// Policy is the former name of the policy, without a namespace. The default is
	// its current name.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$')",message="write the name of a policy without a namespace, such as api: counts cannot move between namespaces"
	Policy string `json:"policy,omitempty"`

	// Limit is the former name of the limit. The default is its current name.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="write the name of a limit without its policy, such as monthly"
	Limit string `json:"limit,omitempty"`
}

// RemovedQuota is a limit with a period of more than a minute that the pool no
// longer has, or whose period has become much shorter.
type RemovedQuota struct {
	// Namespace of its policy.
	//
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace"`

	// Policy is the last name of its policy.
	//
	// +kubebuilder:validation:MaxLength=253
	Policy string `json:"policy"`

	// Limit is its last name.
	//
	// +kubebuilder:validation:MaxLength=63
	Limit string `json:"limit"`

	// Domain of its policy.
	//
	// +kubebuilder:validation:MaxLength=317
	Domain string `json:"domain"`

	// Formerly is the value with which a limit continues its counts.
	Formerly FormerName `json:"formerly"`

	// Per is its former period, if the limit still exists with a much shorter one.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=64
	Per string `json:"per,omitempty"`

	// Until is when the warning ends.
	Until metav1.Time `json:"until"`
}
