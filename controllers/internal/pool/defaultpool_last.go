package pool

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// lastReplicasAnnotation gives a recreated pool the replicas of the deleted one, for its first workload. They cannot go into
// spec.replicas, because the manager would then undo the changes of an autoscaler.
const lastReplicasAnnotation = "sluice.dev/last-replicas"

// lastDefaultPool remembers the default pool and its replicas beyond their deletion. It is safe for concurrent use.
//
// It stores nothing in the cluster: a finalizer would block the removal of Sluice, and a stored copy would bring old settings
// into the next installation.
type lastDefaultPool struct {
	mu       sync.Mutex
	pool     *v1alpha1.EnforcerPool // belongs to the cache; nil: none was seen
	replicas map[string]int32       // by the kind of the workload
}

// watch follows each change, so that it misses no edit just before a deletion. It also runs while the manager is not the leader.
func (l *lastDefaultPool) watch(ctx context.Context, informers cache.Informers, namespace string) error {
	l.replicas = map[string]int32{}
	note := func(o any) { l.note(o, namespace) }
	handler := toolscache.ResourceEventHandlerFuncs{AddFunc: note, UpdateFunc: func(_, o any) { note(o) }, DeleteFunc: note}
	for _, kind := range []client.Object{&v1alpha1.EnforcerPool{}, &appsv1.Deployment{}, &appsv1.StatefulSet{}} {
		informer, err := informers.GetInformer(ctx, kind)
		if err != nil {
			return err
		}
		if _, err := informer.AddEventHandler(handler); err != nil {
			return err
		}
	}
	return nil
}

func (l *lastDefaultPool) note(object any, namespace string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	workloadName := workload.Name(&v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.DefaultPool}})
	switch o := object.(type) {
	case *v1alpha1.EnforcerPool:
		if o.Namespace == namespace && o.Name == v1alpha1.DefaultPool {
			l.pool = o
		}
	case *appsv1.Deployment:
		if o.Name == workloadName {
			l.replicas[workload.KindDeployment] = desired(o.Spec.Replicas)
		}
	case *appsv1.StatefulSet:
		if o.Name == workloadName {
			l.replicas[workload.KindStatefulSet] = desired(o.Spec.Replicas)
		}
	}
}

// copy returns a new pool with the last spec and the owners of its fields, or nil if none was seen. It omits labels and most
// annotations, because a GitOps tool that has pruned the pool would recognize it by them, and prune it again.
func (l *lastDefaultPool) copy() *v1alpha1.EnforcerPool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pool == nil {
		return nil
	}
	last := l.pool.DeepCopy()
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: last.Namespace, Name: last.Name, Annotations: last.Annotations}, Spec: last.Spec}
	pool.ManagedFields = slices.DeleteFunc(last.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return m.Subresource == "status" })
	maps.DeleteFunc(pool.Annotations, func(name, _ string) bool {
		return !slices.Contains([]string{corev1.LastAppliedConfigAnnotation, lastReplicasAnnotation, kube.UnreadableAnnotation}, name)
	})
	if replicas, ok := l.replicas[workload.Kind(pool)]; ok && pool.Spec.Replicas == nil {
		metav1.SetMetaDataAnnotation(&pool.ObjectMeta, lastReplicasAnnotation, strconv.Itoa(int(replicas)))
	}
	return pool
}

// deletedWorkload returns what the first workload of a recreated pool takes over. It is nil for other pools.
func deletedWorkload(pool *v1alpha1.EnforcerPool) *workload.Replaced {
	replicas, err := strconv.ParseUint(pool.Annotations[lastReplicasAnnotation], 10, 16)
	if err != nil {
		return nil
	}
	return &workload.Replaced{Replicas: int32(replicas)}
}
