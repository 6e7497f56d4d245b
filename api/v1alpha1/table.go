package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
	// key, all columns are empty strings. Values are text; int() also reads a
	// whole number with decimals, such as 2000.00.
	//
	// +required
	Key Expression `json:"key"`
}

// TableBudget lets the policies of a namespace have spec.table.
type TableBudget struct {
	// Namespace of the policies and their tables.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="the name of a namespace is made of lower case letters, digits and '-'"
	Namespace string `json:"namespace"`

	// MaxSize is the memory for all tables of the namespace in each enforcer, in
	// Mi or Gi. The default fits a million rows of six short columns. If a table
	// outgrows it, enforcers keep the rows that they have.
	//
	// +optional
	// +kubebuilder:default="256Mi"
	// +kubebuilder:validation:MaxLength=16
	// +kubebuilder:validation:XValidation:rule="self.matches('^([1-9][0-9]{0,4}Mi|[1-9][0-9]?Gi)$')",message="write a whole number of Mi or Gi below 100Gi, such as 256Mi"
	MaxSize string `json:"maxSize,omitempty"`
}

// TableStatus describes the table of a policy, as the most recently updated enforcer has it.
type TableStatus struct {
	// Rows is the number of rows.
	Rows int64 `json:"rows"`

	// Size is the memory of the rows in each enforcer, rounded up, such as "12Mi".
	//
	// +kubebuilder:validation:MaxLength=16
	Size string `json:"size"`

	// LastWriteTime is when the table was last written.
	//
	// +optional
	LastWriteTime *metav1.Time `json:"lastWriteTime,omitempty"`
}
