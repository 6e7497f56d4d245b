package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// CountsStatus identifies the counts of a pool, so that the manager notices
// when they are lost.
type CountsStatus struct {
	// ID is the same for a pool and its backups. It reveals no secret.
	//
	// +kubebuilder:validation:MaxLength=64
	ID string `json:"id"`

	// Since is the latest time at which an enforcer began to count from zero.
	Since metav1.Time `json:"since"`

	// LostAt is when quotas were reset. It is present while the pool has the
	// warning CountsLost.
	//
	// +optional
	LostAt *metav1.Time `json:"lostAt,omitempty"`

	// LostID is the ID of the lost counts. The warning ends when they are restored.
	// It is absent if only some counts may be lost.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=64
	LostID string `json:"lostID,omitempty"`
}
