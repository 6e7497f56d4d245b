// Package workload returns the objects that run the enforcers of a pool. It is a pure function of
// the EnforcerPool, and needs no API server.
//
// Each object has only the fields that the operator owns. Users and the API server set the other
// fields.
package workload

import (
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Ports of an enforcer. Their names are the same in pods and Services. Traffic between enforcers
// has two: one for datagrams, and one for streams, which carry everything where UDP does not pass.
const (
	portRLS       = "rls"
	portHTTP      = "http"
	portAdmin     = v1alpha1.AdminPort
	portAdminTLS  = v1alpha1.AdminTLSPort
	portGossip    = "gossip"
	portGossipTCP = "gossip-tcp"

	numberRLS    = 8081
	numberHTTP   = 8080
	numberAdmin  = 9090
	numberGossip = 7946

	numberAdminTLS = 9443 // of the Service only; pods use numberAdmin

	// Meshes deliver the traffic for all ports of a pod to these.
	numberLinkerd = 4143
	numberAmbient = 15008 // of Istio
)

// Names of labels that all objects have.
const (
	labelName      = "app.kubernetes.io/name"
	labelComponent = "app.kubernetes.io/component"
	labelManagedBy = "app.kubernetes.io/managed-by"
)

// Input is the input of Objects.
type Input struct {
	Pool *v1alpha1.EnforcerPool

	// Image is the image of the enforcers if the pool does not name one.
	Image string

	// PullPolicy is the pull policy of Image if the pool does not name one. It may be empty.
	PullPolicy corev1.PullPolicy

	// PostgresPoolName is the name of the pool in its database. A pool with spec.storage.postgres needs it.
	PostgresPoolName string

	// AssignedGroup is the fsGroup of the namespace on a platform that assigns user IDs itself, as OpenShift does. It is nil elsewhere.
	AssignedGroup *int64

	// New reports whether the pool has no Deployment yet, or with volumes no StatefulSet. A
	// new one needs a number of replicas also if the spec of the pool has none. Later, others may
	// change that number.
	New bool

	// Replaced describes the workload that a new one replaces: one of the other kind, or that of a
	// deleted pool. It is nil without one.
	Replaced *Replaced

	// ScaleDownStep takes the place of spec.replicas while the pool shrinks to that number. Otherwise it is nil.
	ScaleDownStep *int32

	// Partition is the lowest ordinal that the rollout of a StatefulSet may replace. With nil, the field is left to others.
	Partition *int32
}

// Kinds returns an empty object of each kind that Objects can return.
func Kinds() []client.Object {
	return []client.Object{
		&corev1.ServiceAccount{}, &rbacv1.Role{}, &rbacv1.RoleBinding{},
		&corev1.Service{}, &networkingv1.NetworkPolicy{},
		&appsv1.Deployment{}, &appsv1.StatefulSet{}, &policyv1.PodDisruptionBudget{}, &autoscalingv2.HorizontalPodAutoscaler{},
	}
}

// Objects returns the objects that a pool needs, and those that it no longer needs. Each object
// comes after the ones that it depends on. A pool with spec.serviceName needs none.
//
// The workload of the kind that the pool no longer needs is not among them, because it may only go
// when the enforcers of the new one are ready.
func Objects(in Input) (wanted, obsolete []client.Object) {
	always := []client.Object{
		in.serviceAccount(), in.role(), in.roleBinding(),
		in.membersService(), in.frontService(), in.networkPolicy(),
		in.workload(), in.disruptionBudget(),
	}
	all := append(always, in.autoscaler())
	switch {
	case !in.Pool.BuiltByOperator():
		return nil, all
	case in.Pool.Spec.Autoscaling == nil:
		return always, all[len(always):]
	default:
		return all, nil
	}
}

// Name returns the name of most objects of a pool, such as the Deployment.
func Name(pool *v1alpha1.EnforcerPool) string { return pool.Name + "-enforcers" }

// KeySecret returns the name of the Secret with the gossip keys of a pool.
func KeySecret(pool *v1alpha1.EnforcerPool) string { return pool.Name + "-gossip-keys" }

// KeyFile is the key of the gossip keys in their Secret, and the name of their file in a pod.
const KeyFile = "keys"

// Selector returns the label selector of the pods of a pool.
func Selector(pool *v1alpha1.EnforcerPool) string {
	return labels.SelectorFromSet(podLabels(pool)).String()
}

// Meta returns the metadata of an object of a pool.
func Meta(pool *v1alpha1.EnforcerPool, name string) metav1.ObjectMeta {
	all := podLabels(pool)
	all[labelManagedBy] = "sluice-manager"
	return metav1.ObjectMeta{Namespace: pool.Namespace, Name: name, Labels: all}
}

// podLabels returns the labels that select the pods of a pool. They must not change, because the
// selector of a Deployment cannot.
func podLabels(pool *v1alpha1.EnforcerPool) map[string]string {
	return map[string]string{labelName: "sluice", labelComponent: "enforcer", v1alpha1.LabelPool: pool.Name}
}

// managerLabels returns the labels that select the pods of the manager. They are the same in
// config/manager. The manager runs in the namespace of its pools.
func managerLabels() map[string]string {
	return map[string]string{labelName: "sluice", labelComponent: "manager"}
}

func (in Input) meta() metav1.ObjectMeta { return Meta(in.Pool, Name(in.Pool)) }

func (in Input) podSelector() *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: podLabels(in.Pool)}
}
