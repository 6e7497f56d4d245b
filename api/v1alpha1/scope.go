package v1alpha1

// Scope says which pools count a limit together.
//
// +kubebuilder:validation:Enum=Pool;Global
type Scope string

// Values of Limit.Scope.
const (
	ScopePool   Scope = "Pool"
	ScopeGlobal Scope = "Global"
)

// KeyVisibility says whether the keys of a limit's clients may be shown and stored as text.
//
// +kubebuilder:validation:Enum=Hash;Plain
type KeyVisibility string

// Values of Limit.KeyVisibility.
const (
	KeyVisibilityHash  KeyVisibility = "Hash"
	KeyVisibilityPlain KeyVisibility = "Plain"
)
