package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// EnforcerPool is a set of enforcers that share counts. It is in the operator's
// namespace. Policies of any namespace select it with spec.poolRef. The manager
// compiles the accepted policies of a pool into one document, and stores it in
// ConfigMaps named sluice-NAME.
//
// The operator runs the enforcers in a Deployment NAME-enforcers or, with
// volumes, in a StatefulSet of the same name. It also manages Services, a
// PodDisruptionBudget, a NetworkPolicy, a ServiceAccount with its Role, the
// Secret of the gossip keys and, with spec.autoscaling, a
// HorizontalPodAutoscaler. Proxies call the Service sluice-NAME, or sluice for
// the pool "default". With spec.serviceName you run the enforcers yourself.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.workload.replicas,selectorpath=.status.workload.selector
// +kubebuilder:resource:shortName=epool,categories=sluice
// +kubebuilder:printcolumn:name="Policies",type=integer,JSONPath=`.status.document.policies`
// +kubebuilder:printcolumn:name="Desired",type=integer,JSONPath=`.status.workload.desired`
// +kubebuilder:printcolumn:name="Up-to-date",type=integer,JSONPath=`.status.workload.updated`
// +kubebuilder:printcolumn:name="Enforcers",type=string,JSONPath=`.status.enforcers.summary`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Members",type=string,priority=1,JSONPath=`.status.members`
// +kubebuilder:printcolumn:name="Guests",type=string,priority=1,JSONPath=`.status.guests.summary`
// +kubebuilder:printcolumn:name="Digest",type=string,priority=1,JSONPath=`.status.document.digest`
// +kubebuilder:printcolumn:name="Image",type=string,priority=1,JSONPath=`.status.image`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Stalled",type=string,JSONPath=`.status.conditions[?(@.type=="Stalled")].reason`
// +kubebuilder:printcolumn:name="Warning",type=string,JSONPath=`.status.conditions[?(@.type=="Warning")].reason`
// +kubebuilder:printcolumn:name="Advice",type=string,JSONPath=`.status.advice.summary`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 48 && !self.metadata.name.contains('.')",message="the name of a pool has at most 48 characters and no '.': it becomes part of other names"
// +kubebuilder:validation:XValidation:rule="!self.metadata.name.matches('(^|-)enforcers$')",message="the name of a pool is not 'enforcers' and does not end with '-enforcers': Service sluice-x-enforcers would be of this pool and of pool sluice-x; use another word"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 42 || !has(self.spec) || !has(self.spec.storage) || has(self.spec.storage.postgres)",message="the name of a pool with spec.storage has at most 42 characters, because the names of its pods are longer: remove storage, set storage.postgres, or create a pool with a shorter name"
// +kubebuilder:validation:XValidation:rule="!has(self.spec) || !has(self.spec.storage) || !has(oldSelf.spec) || !has(oldSelf.spec.storage) || has(self.spec.storage.postgres) || has(oldSelf.spec.storage.postgres) || self.spec.storage.size == oldSelf.spec.storage.size && (has(self.spec.storage.storageClassName) ? has(oldSelf.spec.storage.storageClassName) && self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName : !has(oldSelf.spec.storage.storageClassName)) || has(oldSelf.status) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.reason == 'NoVolumes')",fieldPath=".spec.storage",message="the volumes of running enforcers cannot change: remove storage, wait until the pool is Ready, delete the old PersistentVolumeClaims, and set the new storage"
type EnforcerPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec describes the wanted pool.
	//
	// +optional
	// +kubebuilder:default={}
	Spec EnforcerPoolSpec `json:"spec,omitempty"`

	// Status is the current state of the pool.
	//
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status EnforcerPoolStatus `json:"status,omitempty"`
}

// EnforcerPoolList is a list of EnforcerPools.
//
// +kubebuilder:object:root=true
type EnforcerPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EnforcerPool `json:"items"`
}

// EnforcerPoolStatus is the current state of a pool.
type EnforcerPoolStatus struct {
	// ObservedGeneration is the generation of the spec that this status
	// describes. It is -1 before the manager has seen the object, because
	// kstatus considers an object without a status ready.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Conditions are Published, Available, Progressing, Scaling, Stalled,
	// CountsStored, GlobalLimitsShared, Protected, RotatingKey, GatewaysProgrammed,
	// Reconciling, Warning and Ready.
	//
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// Service is the name of the Service that proxies call.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`

	// Image is the image of the last complete rollout. It changes when all
	// desired enforcers run a new image and are ready, and the old ones are
	// terminating or gone. To wait for an upgrade, wait for this field and then
	// for Ready. It is absent before the first rollout is complete, and with
	// spec.serviceName.
	//
	// +optional
	Image string `json:"image,omitempty"`

	// PostgresPoolName is the name of the pool in its database:
	// spec.storage.postgres.poolName, or its default.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=128
	PostgresPoolName string `json:"postgresPoolName,omitempty"`

	// Document describes the published document.
	//
	// +optional
	Document *DocumentStatus `json:"document,omitempty"`

	// Enforcers counts the enforcers that run the document.
	//
	// +optional
	Enforcers *EnforcerCount `json:"enforcers,omitempty"`

	// Workload is the state of the Deployment or, with volumes, of the
	// StatefulSet. It is absent with spec.serviceName.
	//
	// +optional
	Workload *WorkloadStatus `json:"workload,omitempty"`

	// Members is how many enforcers each ready enforcer knows: itself and those
	// that sent a message in the last seconds. It is "3", or "2-3" if they
	// differ. While some enforcers do not reach each other, Ready is False and
	// its message names them.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=32
	Members string `json:"members,omitempty"`

	// Guests counts the enforcers outside the pool's pods, such as those inside
	// Envoy. It is absent if the pool has no guests. kubectl sluice members
	// lists them.
	//
	// +optional
	Guests *EnforcerCount `json:"guests,omitempty"`

	// Gateways has the state of each entry in spec.gateways.
	//
	// +optional
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	Gateways []GatewayStatus `json:"gateways,omitempty"`

	// RemovedQuotas are the latest quotas that have disappeared while clients had
	// used some of them. They cause the warning QuotaRemoved.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	RemovedQuotas []RemovedQuota `json:"removedQuotas,omitempty"`

	// Counts identifies the counts of the pool. It causes the warning CountsLost.
	//
	// +optional
	Counts *CountsStatus `json:"counts,omitempty"`

	// Advice names settings that work, but are risky. It affects no condition.
	//
	// +optional
	Advice *Advice `json:"advice,omitempty"`

	// GossipKeyRotation is the value of spec.gossipKeyRotation of the last
	// completed rotation.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=63
	GossipKeyRotation string `json:"gossipKeyRotation,omitempty"`
}

// Advice names the risks in the settings of a pool.
type Advice struct {
	// Summary has their names, separated by commas: NoStorage, Open and
	// LowCPULimit.
	Summary string `json:"summary"`

	// Messages say for each of them what can happen, and what to set.
	//
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Messages []string `json:"messages"`
}

// WorkloadStatus counts the pods of a pool.
type WorkloadStatus struct {
	// Desired is the wanted number of pods. It comes from spec.replicas, the
	// autoscaler or kubectl scale.
	Desired int32 `json:"desired"`

	// Replicas is the number of pods, without those that are terminating.
	Replicas int32 `json:"replicas"`

	// Ready is the number of pods that are ready.
	Ready int32 `json:"ready"`

	// Updated is the number of pods that match the current spec. After a change,
	// it is 0 until Kubernetes has counted them again.
	Updated int32 `json:"updated"`

	// Selector selects the pods, in the form of kubectl's option --selector.
	Selector string `json:"selector"`
}

// DocumentStatus describes a published document.
type DocumentStatus struct {
	// Digest is the SHA-256 of the document, in hexadecimal.
	Digest string `json:"digest"`

	// Policies is the number of policies in the document.
	Policies int32 `json:"policies"`

	// Bytes is the compressed size of the document.
	Bytes int64 `json:"bytes"`
}
