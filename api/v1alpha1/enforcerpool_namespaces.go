package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AllowedNamespaces selects namespaces, like allowedRoutes.namespaces of the
// Gateway API.
//
// +kubebuilder:validation:XValidation:rule="(has(self.from) && self.from == 'Selector') == has(self.selector)",message="selector and from: Selector belong together: set both, or neither"
type AllowedNamespaces struct {
	// From is All, Same (the namespace of the pool), or Selector.
	//
	// +optional
	// +kubebuilder:default=All
	// +kubebuilder:validation:Enum=All;Same;Selector
	From FromNamespaces `json:"from,omitempty"`

	// Selector selects namespaces by their labels. The label
	// kubernetes.io/metadata.name is the name of a namespace. An empty selector
	// selects all.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.matchExpressions) || self.matchExpressions.all(e, e.operator in ['In', 'NotIn'] ? has(e.values) && size(e.values) > 0 : e.operator in ['Exists', 'DoesNotExist'] && (!has(e.values) || size(e.values) == 0))",message="operator is In or NotIn with values, or Exists or DoesNotExist without"
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
}

// FromNamespaces is a way to select namespaces.
type FromNamespaces string

// Values of AllowedNamespaces.From.
const (
	NamespacesFromAll      FromNamespaces = "All"
	NamespacesFromSame     FromNamespaces = "Same"
	NamespacesFromSelector FromNamespaces = "Selector"
)

// DomainOwner reserves a domain for the policies of one namespace.
type DomainOwner struct {
	// Name of the domain. With a '*' at its end it is a pattern: 'shop*' stands
	// for every domain that begins with shop. An exact name counts before a
	// pattern, and a longer pattern before a shorter one.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$') || self.matches('^([A-Za-z0-9][A-Za-z0-9._/-]*)?[*]$')",message="write a domain such as shop, or a pattern such as 'shop*' with the '*' at its end"
	Name string `json:"name"`

	// Namespace whose policies may use the domain. It need not exist yet.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="the name of a namespace is made of lower case letters, digits and '-'"
	Namespace string `json:"namespace"`
}
