package pool

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// Field managers for fields of a workload that the operator sets only at its creation. They own
// them until an autoscaler or a user changes them.
const (
	replicasManager  = "sluice-replicas"
	variablesManager = "sluice-variables"
)

// workloads returns the workload of the kind that a pool needs, and that of the other kind, which
// it replaces. Each is nil if it does not exist.
func (a *applier) workloads(ctx context.Context, pool *v1alpha1.EnforcerPool) (current, replaced *workloadState, err error) {
	name := client.ObjectKey{Namespace: pool.Namespace, Name: workload.Name(pool)}
	needed, other := client.Object(&appsv1.Deployment{}), client.Object(&appsv1.StatefulSet{})
	if pool.HasVolumes() {
		needed, other = other, needed
	}
	if pool.BuiltByOperator() {
		if err := a.find(ctx, name, needed); err == nil {
			current = stateOf(needed)
		} else if client.IgnoreNotFound(err) != nil {
			return nil, nil, err
		}
	}
	// From the cache only: most pools never have the other one.
	err = a.client.Get(ctx, name, other)
	if err != nil || !metav1.IsControlledBy(other, pool) {
		return current, nil, client.IgnoreNotFound(err)
	}
	replaced = stateOf(other)
	pending, err := a.pendingClaims(ctx, replaced)
	replaced.withoutVolumes = len(pending) > 0
	return current, replaced, err
}

// complete reports whether all enforcers of a workload match the spec and are ready. They then have
// the counts of a workload that it replaces.
func (w *workloadState) complete() bool {
	return w != nil && w.object.GetDeletionTimestamp().IsZero() && w.rolledOut() && w.ready >= w.desired
}

// with adds the pods of the workload that w replaces. They belong to the same pool.
func (w *workloadState) with(replaced *workloadState) *workloadState {
	if replaced == nil {
		return w
	}
	sum := workloadState{object: replaced.object, desired: replaced.desired}
	if w != nil {
		sum = *w
	}
	sum.replicas += replaced.replicas
	sum.ready += replaced.ready
	sum.replaced = replaced
	return &sum
}

// asReplaced returns what a new workload takes over from w. It omits the variables that are in
// spec.env, or that w only has because they were.
func (w *workloadState) asReplaced(pool *v1alpha1.EnforcerPool) *workload.Replaced {
	if w == nil {
		return nil
	}
	variables := slices.DeleteFunc(workload.UserVariables(w.pods), func(v corev1.EnvVar) bool {
		owners := ownersOf(w.object, "spec", "template", "spec",
			"containers", fieldpath.KeyByFields("name", workload.Container), "env", fieldpath.KeyByFields("name", v.Name))
		return slices.Equal(owners, []string{fieldManager}) ||
			slices.ContainsFunc(pool.Spec.Env, func(inSpec corev1.EnvVar) bool { return inSpec.Name == v.Name })
	})
	return &workload.Replaced{Replicas: w.desired, Variables: variables}
}

// applyWorkload applies the object that runs the pods of a pool. Current is the existing one, or nil.
func (a *applier) applyWorkload(ctx context.Context, in workload.Input, wanted client.Object, current *workloadState, applied appliedObjects) error {
	if current != nil && in.Pool.Spec.Replicas == nil && ownsReplicas(current.object) {
		if err := a.releaseReplicas(ctx, current.object); err != nil {
			delete(applied, workloadKey(in.Pool))
			return err
		}
	}
	if current != nil && in.Pool.Spec.Replicas == nil {
		// The workload may have been deleted since it was read. Without the UID, the apply would create one with a single replica.
		wanted.SetUID(current.object.GetUID())
	}
	err := a.apply(ctx, in.Pool, wanted, applied)
	if apierrors.IsInvalid(err) && current != nil && current.hasOtherStorage(in.Pool) {
		return a.recreate(ctx, in, current, applied)
	}
	if err != nil || !in.New || in.Replaced == nil || len(in.Replaced.Variables) == 0 {
		return err
	}
	// The next pass applies the object without the variables of users.
	return a.keepVariables(ctx, wanted, in.Replaced.Variables)
}

// scaleReplaced gives a workload the replicas of the one that replaces it, because its enforcers
// carry the load until the new ones start. Without spec.replicas or spec.autoscaling it does nothing:
// a user's autoscaler may still scale the old workload. Step is that of a scale-down, or nil.
func (a *applier) scaleReplaced(ctx context.Context, pool *v1alpha1.EnforcerPool, step *int32, current, replaced *workloadState) error {
	if current == nil || replaced == nil || pool.Spec.Replicas == nil && pool.Spec.Autoscaling == nil {
		return nil
	}
	replicas := *cmp.Or(step, pool.Spec.Replicas, &current.desired)
	if replicas == replaced.desired {
		return nil
	}
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))
	if err := a.client.Patch(ctx, replaced.object, patch, client.FieldOwner(replicasManager)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("scale the old enforcers: %w", err)
	}
	return nil
}

// releaseReplicas moves spec.replicas to another field manager, with its current value, if the
// operator owns it. If the operator only left out the field, the API server would reset it to 1.
func (a *applier) releaseReplicas(ctx context.Context, cached client.Object) error {
	kind, err := a.client.GroupVersionKindFor(cached)
	if err != nil {
		return err
	}
	err = retry.RetryOnConflict(retry.DefaultBackoff, func() error { // the status of a new workload changes often
		// Not the cached one, which may lack a change by an autoscaler.
		now := a.stored(kind)
		if err := a.live.Get(ctx, client.ObjectKeyFromObject(cached), now); err != nil || !ownsReplicas(now) {
			return client.IgnoreNotFound(err)
		}
		return a.applySpec(ctx, now, now.GetResourceVersion(), replicasManager, map[string]any{"replicas": int64(stateOf(now).desired)})
	})
	if err != nil {
		return fmt.Errorf("release the replicas of %s %s: %w", kind.Kind, cached.GetName(), err)
	}
	return nil
}

// ownsReplicas reports whether the operator owns spec.replicas of a workload.
func ownsReplicas(o client.Object) bool {
	return slices.Contains(ownersOf(o, "spec", "replicas"), fieldManager)
}

// ownersOf returns the field managers that own the field at a path.
func ownersOf(o client.Object, path ...any) (owners []string) {
	for _, m := range o.GetManagedFields() {
		var fields fieldpath.Set
		if m.FieldsV1 != nil && fields.FromJSON(m.FieldsV1.GetRawReader()) == nil && fields.Has(fieldpath.MakePathOrDie(path...)) {
			owners = append(owners, m.Manager)
		}
	}
	return owners
}

// keepVariables makes another field manager own environment variables too, so that they stay when
// the operator leaves them out.
func (a *applier) keepVariables(ctx context.Context, o client.Object, variables []corev1.EnvVar) error {
	container, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&corev1.Container{Name: workload.Container, Env: variables})
	if err != nil {
		return err
	}
	delete(container, "resources") // not omitted when empty
	pod := map[string]any{"containers": []any{container}}
	err = a.applySpec(ctx, o, "", variablesManager, map[string]any{"template": map[string]any{"spec": pod}})
	if err != nil {
		return fmt.Errorf("keep the environment variables of %s: %w", o.GetName(), err)
	}
	return nil
}

// applySpec applies some fields in the spec of an object, as a field manager. A version makes it fail
// if the object has another one.
func (a *applier) applySpec(ctx context.Context, o client.Object, version, manager string, spec map[string]any) error {
	kind, err := a.client.GroupVersionKindFor(o)
	if err != nil {
		return err
	}
	config := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	config.SetGroupVersionKind(kind)
	config.SetNamespace(o.GetNamespace())
	config.SetName(o.GetName())
	config.SetResourceVersion(version)
	return a.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(config), client.FieldOwner(manager), client.ForceOwnership)
}
