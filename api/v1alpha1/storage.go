package v1alpha1

import "k8s.io/apimachinery/pkg/api/resource"

// Storage says where the enforcers store their counts: in PostgreSQL, or else on
// a volume for each enforcer. Size and storageClassName can change only while no
// volume exists: the condition CountsStored then has the reason NoVolumes.
type Storage struct {
	// Size of each volume.
	//
	// +optional
	// +kubebuilder:default="1Gi"
	// +kubebuilder:validation:XValidation:rule="quantity(string(self)).isGreaterThan(quantity('0'))",message="a volume needs a size above 0, such as 1Gi"
	Size resource.Quantity `json:"size,omitempty,omitzero"`

	// StorageClassName is the StorageClass of the volumes. The default is that of
	// the cluster. An empty text selects PersistentVolumes without a class.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`

	// Postgres stores the counts in a PostgreSQL database instead of volumes. Size
	// and storageClassName are then ignored. Pools with the same database share
	// their limits with scope Global. docs/postgres.md has the details.
	//
	// +optional
	Postgres *PostgresStorage `json:"postgres,omitempty"`

	// KeepCounts decides which counts apply if an established pool finds those of
	// an earlier pool in its storage. They cannot be added up. Current keeps the
	// pool's counts, and Earlier replaces them for good. Without the field, the
	// pool keeps its counts, and is Stalled with the reason EarlierCountsFound.
	// A change restarts the enforcers one by one.
	//
	// +optional
	KeepCounts KeepCounts `json:"keepCounts,omitempty"`
}

// KeepCounts chooses between the counts of a pool and those of an earlier one.
//
// +kubebuilder:validation:Enum=Current;Earlier
type KeepCounts string

// The values of KeepCounts.
const (
	KeepCountsCurrent KeepCounts = "Current"
	KeepCountsEarlier KeepCounts = "Earlier"
)

// PostgresStorage describes the database of a pool. A change restarts the
// enforcers one by one.
type PostgresStorage struct {
	// SecretRef names the connection string, such as
	// postgresql://USER:PASSWORD@HOST:5432/DATABASE. Enforcers have all keys of the
	// Secret as files in /etc/sluice/postgres, and use ca.crt, tls.crt and tls.key
	// for TLS. A change of the Secret needs no restart.
	//
	// +required
	SecretRef PostgresSecretRef `json:"secretRef"`

	// PoolName is the name of this pool in the database. Each pool needs its own,
	// also in another cluster. The default is CLUSTER/NAMESPACE/NAME, where CLUSTER
	// is the beginning of the UID of the namespace kube-system. Set it if a rebuilt
	// cluster should continue with the counts of this pool.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9][A-Za-z0-9._/-]*$')",message="the name of a pool in the database is made of letters, digits, '.', '_', '/' and '-', and begins with a letter or digit"
	PoolName string `json:"poolName,omitempty"`

	// Retention is how long the database keeps the usage of a period after its
	// end. It is a number of days or hours, such as 90d or 2160h, and at least 3d.
	//
	// +optional
	// +kubebuilder:default="400d"
	// +kubebuilder:validation:MaxLength=16
	// +kubebuilder:validation:XValidation:rule="self.matches('^([3-9]|[1-9][0-9]{1,3})d$') || self.matches('^[0-9]{1,5}h$') && duration(self) >= duration('72h')",message="use a number of days from 3d to 9999d, or of hours from 72h to 99999h"
	Retention string `json:"retention,omitempty"`

	// ResetToJoin lets the pool reset all its counts if it cannot share Global
	// limits otherwise. The condition GlobalLimitsShared then has the reason
	// CountedApart. Remove the field when that condition is True.
	//
	// +optional
	ResetToJoin bool `json:"resetToJoin,omitempty"`
}

// PostgresSecretRef names a key of a Secret in the pool's namespace.
type PostgresSecretRef struct {
	// Name of the Secret.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`

	// Key with the connection string. The default fits the Secrets of CloudNativePG.
	//
	// +optional
	// +kubebuilder:default=uri
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[.]?[A-Za-z0-9_-][A-Za-z0-9._-]*$')",message="write a key of the Secret, such as uri: it is made of letters, digits, '.', '_' and '-'"
	Key string `json:"key,omitempty"`
}

// HasVolumes reports whether each enforcer of the pool stores its counts on a volume.
func (p *EnforcerPool) HasVolumes() bool { return p.Spec.Storage != nil && p.Postgres() == nil }

// Postgres returns spec.storage.postgres, or nil.
func (p *EnforcerPool) Postgres() *PostgresStorage {
	if p.Spec.Storage == nil {
		return nil
	}
	return p.Spec.Storage.Postgres
}
