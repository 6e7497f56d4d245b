package pool

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// pendingClaims returns the PersistentVolumeClaims of a StatefulSet if none of them has a volume,
// or refers to existing data. Otherwise it returns none. It reads from the API server, but only while
// no pod is ready.
func (a *applier) pendingClaims(ctx context.Context, w *workloadState) ([]corev1.PersistentVolumeClaim, error) {
	if w == nil {
		return nil, nil
	}
	set, ok := w.object.(*appsv1.StatefulSet)
	if !ok || set.Status.ReadyReplicas > 0 {
		return nil, nil
	}
	var claims corev1.PersistentVolumeClaimList
	err := a.live.List(ctx, &claims, client.InNamespace(set.Namespace), client.MatchingLabels(set.Spec.Selector.MatchLabels))
	if err != nil {
		return nil, fmt.Errorf("list the PersistentVolumeClaims of the pool: %w", err)
	}
	if slices.ContainsFunc(claims.Items, func(c corev1.PersistentVolumeClaim) bool {
		return c.Spec.VolumeName != "" || c.Spec.Selector != nil || c.Spec.DataSourceRef != nil
	}) {
		return nil, nil
	}
	return claims.Items, nil
}

// claimsProblem returns what pending claims wait for, or "" without any.
func claimsProblem(pending []corev1.PersistentVolumeClaim) string {
	if len(pending) == 0 {
		return ""
	}
	claim := "PersistentVolumeClaim " + pending[0].Name
	switch class := pending[0].Spec.StorageClassName; {
	case class == nil:
		return claim + " has no volume, because the cluster has no default StorageClass: set spec.storage.storageClassName"
	case *class == "":
		return claim + " waits for a PersistentVolume without a StorageClass"
	default:
		return claim + " waits for a volume of StorageClass " + *class
	}
}

// hasOtherStorage reports whether a workload is a StatefulSet of the pool that requests other volumes
// than spec.storage.
func (w *workloadState) hasOtherStorage(pool *v1alpha1.EnforcerPool) bool {
	set, ok := w.object.(*appsv1.StatefulSet)
	if !ok || !metav1.IsControlledBy(set, pool) || len(set.Spec.VolumeClaimTemplates) != 1 {
		return false
	}
	claim := set.Spec.VolumeClaimTemplates[0].Spec
	return !equality.Semantic.DeepEqual(pool.Spec.Storage, &v1alpha1.Storage{
		Size: *claim.Resources.Requests.Storage(), StorageClassName: claim.StorageClassName,
	})
}

// recreate replaces a StatefulSet that never got a volume, and its claims, because neither can
// change its storage. The new one keeps the replicas and the variables of users.
func (a *applier) recreate(ctx context.Context, in workload.Input, current *workloadState, applied appliedObjects) error {
	claims, err := a.pendingClaims(ctx, current)
	if err != nil {
		return err
	}
	if len(claims) == 0 {
		return fmt.Errorf("spec.storage differs from the volumes of StatefulSet %s: remove storage, wait until the pool is Ready, "+
			"delete the old PersistentVolumeClaims, and set the new storage", current.object.GetName())
	}
	// The StatefulSet goes first, or it would create the old claims again.
	if err := a.client.Delete(ctx, current.object, client.Preconditions{UID: new(current.object.GetUID())}); err != nil {
		return fmt.Errorf("delete StatefulSet %s, which has no volumes: %w", current.object.GetName(), err)
	}
	var errs []error
	for _, claim := range claims {
		// The version protects a claim that has just got a volume.
		err := a.client.Delete(ctx, &claim, client.Preconditions{ResourceVersion: new(claim.ResourceVersion)})
		if client.IgnoreNotFound(err) != nil {
			errs = append(errs, fmt.Errorf("delete PersistentVolumeClaim %s, which has no volume: %w", claim.Name, err))
		}
	}
	in.New = true
	in.Replaced = current.asReplaced(in.Pool)
	all, _ := workload.Objects(in)
	set := all[slices.IndexFunc(all, workload.RunsPods)]
	errs = append(errs, a.applyWorkload(ctx, in, set, nil, applied))
	if in.Pool.Spec.Replicas == nil { // now, because the next pass may find the old StatefulSet in the cache
		errs = append(errs, a.releaseReplicas(ctx, set))
	}
	return errors.Join(errs...)
}
