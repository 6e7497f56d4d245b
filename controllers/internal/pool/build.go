package pool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// applier applies the objects that run the enforcers of pools. It owns the fields that package
// workload sets, and leaves all others unchanged.
type applier struct {
	client     client.Client     // reads from the cache
	live       client.Reader     // reads from the API server
	image      string            // for pools that do not name one
	pullPolicy corev1.PullPolicy // of image; may be empty
	random     io.Reader         // for gossip keys
}

// appliedObjects has the last applied version of each object of a pool, by kind and name.
type appliedObjects map[string]appliedVersion

// workloadKey returns the key of a pool's workload in appliedObjects.
func workloadKey(pool *v1alpha1.EnforcerPool) string {
	return workload.Kind(pool) + " " + workload.Name(pool)
}

// appliedVersion is what was applied, in JSON, and the resulting resource version. If both are
// unchanged, the object needs no new apply.
type appliedVersion struct {
	wanted, version string
	generation      int64 // of the object after the apply
}

// applyAll applies the objects of a pool, and deletes those that its spec no longer needs. It
// also takes the next step of a rotation of the gossip keys, if the enforcers are ready for it.
// It returns the state of the pods, or nil before the first pass, and that of the keys.
// After an error it continues with the next object.
func (a *applier) applyAll(ctx context.Context, pool *v1alpha1.EnforcerPool, applied appliedObjects, steps *pace, users keyUsers) (state *workloadState, keys keyProgress, err error) {
	current, replaced, err := a.workloads(ctx, pool)
	if err != nil {
		return nil, unchangedKeys(pool), err
	}
	name, err := a.postgresPoolName(ctx, pool)
	group, groupErr := a.assignedGroup(ctx, pool.Namespace)
	if err := errors.Join(kube.CheckReadable(pool), err, groupErr); err != nil {
		return current.after(appliedVersion{}, "").with(replaced), unchangedKeys(pool), err
	}
	in := workload.Input{
		Pool: pool, Image: a.image, PullPolicy: a.pullPolicy, PostgresPoolName: name, AssignedGroup: group,
		New: current == nil, Replaced: replaced.asReplaced(pool),
	}
	if in.Replaced == nil {
		in.Replaced = deletedWorkload(pool)
	}
	if err := a.planPace(ctx, steps, in, current, applied[workloadKey(pool)], users.enforcers, users.now); err != nil {
		return current.after(appliedVersion{}, "").with(replaced), unchangedKeys(pool), err
	}
	in.ScaleDownStep = steps.replicas
	in.Partition = steps.partition
	wanted, obsolete := workload.Objects(in)
	var errs []error
	for _, o := range obsolete {
		errs = append(errs, a.prune(ctx, pool, o))
	}
	if len(wanted) > 0 {
		state = current.with(replaced)
		users.workload = state
		keys, err = a.reconcileKeys(ctx, pool, users)
		errs = append(errs, err)
	}
	for _, o := range wanted {
		if workload.RunsPods(o) {
			errs = append(errs, a.applyWorkload(ctx, in, o, current, applied))
			current = current.after(applied[workloadKey(pool)], in.EnforcerImage())
			state = current.with(replaced)
		} else {
			errs = append(errs, a.apply(ctx, pool, o, applied))
		}
	}
	errs = append(errs, a.scaleReplaced(ctx, pool, steps.replicas, current, replaced))
	if err := errors.Join(errs...); err != nil || replaced == nil || len(wanted) > 0 && !current.takesOver(pool, replaced, users.enforcers) {
		return state, keys, err
	}
	return state, keys, a.prune(ctx, pool, replaced.object)
}

// find reads an object from the cache or, if it is not there, from the API server. Use it where
// an existing object must not be taken for a new one: the cache lacks an object that was just
// created, or that lost its label.
func (a *applier) find(ctx context.Context, name client.ObjectKey, into client.Object) error {
	err := a.client.Get(ctx, name, into)
	if apierrors.IsNotFound(err) {
		err = a.live.Get(ctx, name, into)
	}
	return err
}

// apply applies one object, unless it is unchanged since the last apply.
func (a *applier) apply(ctx context.Context, pool *v1alpha1.EnforcerPool, wanted client.Object, applied appliedObjects) error {
	config, err := a.config(pool, wanted)
	if err != nil {
		return err
	}
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	name := config.GetKind() + " " + config.GetName()
	stored := a.stored(config.GroupVersionKind())
	switch err := a.client.Get(ctx, client.ObjectKeyFromObject(config), stored); {
	case err == nil && applied[name].wanted == string(text) && applied[name].version == stored.GetResourceVersion():
		return nil
	case client.IgnoreNotFound(err) != nil:
		return err
	}
	err = a.client.Apply(ctx, client.ApplyConfigurationFromUnstructured(config), client.FieldOwner(fieldManager), client.ForceOwnership)
	if err != nil {
		delete(applied, name)
		return fmt.Errorf("apply %s: %w", name, err)
	}
	applied[name] = appliedVersion{string(text), config.GetResourceVersion(), config.GetGeneration()}
	return nil
}

// config returns the apply configuration of an object, with the pool as its owner unless it has one.
func (a *applier) config(pool *v1alpha1.EnforcerPool, wanted client.Object) (*unstructured.Unstructured, error) {
	kind, err := a.client.GroupVersionKindFor(wanted)
	if err != nil {
		return nil, err
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(wanted)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", kind.Kind, wanted.GetName(), err)
	}
	delete(content, "status")
	config := &unstructured.Unstructured{Object: content}
	config.SetGroupVersionKind(kind)
	if len(wanted.GetOwnerReferences()) == 0 {
		config.SetOwnerReferences(ownedBy(pool))
	}
	return config, nil
}

// ownedBy returns owner references that delete an object together with its pool. A deletion with --cascade=foreground waits for it.
func ownedBy(pool *v1alpha1.EnforcerPool) []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: v1alpha1.GroupVersion.String(), Kind: "EnforcerPool", Name: pool.Name, UID: pool.UID,
		Controller: new(true), BlockOwnerDeletion: new(true),
	}}
}

// stored returns an empty object for reading one of a kind. For most kinds the manager caches
// only the metadata: the API server compares the content.
func (a *applier) stored(kind schema.GroupVersionKind) client.Object {
	switch kind.Kind {
	case workload.KindDeployment:
		return &appsv1.Deployment{}
	case workload.KindStatefulSet:
		return &appsv1.StatefulSet{}
	case "HorizontalPodAutoscaler":
		return &autoscalingv2.HorizontalPodAutoscaler{}
	}
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(kind)
	return o
}

// prune deletes an object that the pool no longer needs, if the pool or one of its pods owns it.
func (a *applier) prune(ctx context.Context, pool *v1alpha1.EnforcerPool, obsolete client.Object) error {
	kind, err := a.client.GroupVersionKindFor(obsolete)
	if err != nil {
		return err
	}
	stored := a.stored(kind)
	err = a.client.Get(ctx, client.ObjectKeyFromObject(obsolete), stored)
	if err == nil && (metav1.IsControlledBy(stored, pool) || ownedByPodOf(pool, stored)) {
		err = a.client.Delete(ctx, stored, client.Preconditions{UID: new(stored.GetUID())})
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete %s %s, which the pool no longer needs: %w", kind.Kind, obsolete.GetName(), err)
	}
	return nil
}
