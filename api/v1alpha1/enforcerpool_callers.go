package v1alpha1

// CallerAudience is the audience of the ServiceAccount tokens that callers send to
// enforcers. The API server does not accept such tokens.
const CallerAudience = "sluice"

// EveryNamespace in Caller.Namespaces stands for all namespaces.
const EveryNamespace = "*"

// Caller binds a proxy or an application to the namespaces whose domains it may
// use.
//
// +kubebuilder:validation:XValidation:rule="has(self.serviceAccount) != has(self.certificateName)",message="set either serviceAccount or certificateName"
type Caller struct {
	// ServiceAccount selects the callers with a token of this ServiceAccount.
	//
	// +optional
	ServiceAccount *ServiceAccountRef `json:"serviceAccount,omitempty"`

	// CertificateName selects the callers whose client certificate has exactly
	// this DNS name or URI among its subject alternative names. It needs
	// tls.clientValidation. Whoever can get a certificate with this name from
	// those authorities is this caller.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9][-A-Za-z0-9._~:/@%+=]*$')",message="write a DNS name such as gateway.example.org, or a URI such as spiffe://example.org/gateway, without wildcards"
	CertificateName string `json:"certificateName,omitempty"`

	// Namespaces whose domains the caller may use. They need not exist yet. '*'
	// stands for all, as a shared gateway needs.
	//
	// +required
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Namespaces []CallerNamespace `json:"namespaces"`
}

// CallerNamespace is the name of a namespace, or '*'.
//
// +kubebuilder:validation:MaxLength=63
// +kubebuilder:validation:Pattern=`^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$`
type CallerNamespace string

// ServiceAccountRef names a ServiceAccount. It need not exist yet.
type ServiceAccountRef struct {
	// Namespace of the ServiceAccount.
	//
	// +required
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="the name of a namespace is made of lower case letters, digits and '-'"
	Namespace string `json:"namespace"`

	// Name of the ServiceAccount.
	//
	// +required
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="the name of a ServiceAccount is made of lower case letters, digits, '-' and '.'"
	Name string `json:"name"`
}
