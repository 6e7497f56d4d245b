package v1alpha1

// TableRef selects the row that the expressions of a policy read as row['column'].
type TableRef struct {
	// Name of the table. It belongs to the namespace of the policy.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9_]*[a-z0-9])?$')",message="a table's name is made of lower case letters, digits, '-' and '_', and begins and ends with a letter or digit"
	Name string `json:"name"`

	// Key is a string expression: the key of the request's row, such as
	// "jwt['sub']" or "sha256(request.headers['x-api-key'])". If no row has that
	// key, all columns are empty strings.
	//
	// +required
	Key Expression `json:"key"`
}
