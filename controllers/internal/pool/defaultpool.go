package pool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/format/configmap"
)

const (
	// defaultPoolInterval is the time between two checks for the default pool.
	defaultPoolInterval = time.Second

	// replaceTime is how long the default pool may be missing. `kubectl replace --force` and
	// GitOps tools delete a pool and create it again, which fails if another one exists meanwhile.
	replaceTime = 5 * time.Second

	// restoreTime is how long a starting manager waits for a restore to bring the default pool back. Larger: a backup
	// without the pool leaves policies unpublished for longer. Smaller: a slow restore loses the pool's settings.
	restoreTime = 10 * time.Minute

	// defaultPoolManager is the field manager that owns the fields of Options.DefaultPoolSpec.
	defaultPoolManager = "sluice-default-pool"
)

// defaultPoolKeeper creates the EnforcerPool "default" whenever it does not exist: at the start,
// after it was deleted, and after the CRDs were deleted and applied again. Without it, nothing limits
// the policies that name no pool. The manifests cannot contain it, because kubectl cannot apply a
// CRD and an object of its kind at once, and neither can Helm. So the keeper also applies its settings.
// A deleted pool returns with its last spec, if this process has seen it.
type defaultPoolKeeper struct {
	client    client.Client
	namespace string
	events    events.EventRecorder
	log       logr.Logger
	spec      map[string]any // see Options.DefaultPoolSpec

	last    lastDefaultPool
	applied metav1.ObjectMeta // the UID and the generation of a pool that needs no further apply

	restoreEnds time.Time // until when a restore may be under way; zero once the pool has existed
}

// Start implements manager.Runnable. It runs on the leader until ctx ends.
func (k *defaultPoolKeeper) Start(ctx context.Context) error {
	ticker := time.NewTicker(defaultPoolInterval)
	defer ticker.Stop()
	missing := replaceTime // so the first check creates it at once
	problem := ""
	k.restoreEnds = time.Now().Add(restoreTime)
	for {
		exists, err := k.ensure(ctx, missing >= replaceTime)
		missing += defaultPoolInterval
		if exists {
			missing = 0
			k.restoreEnds = time.Time{}
		}
		if text := errorText(err); text != problem && ctx.Err() == nil {
			problem = text
			if err != nil {
				k.log.Error(err, "Cannot create or update the default pool. The next tries are not logged")
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// ensure reports whether the default pool exists. With create, it creates a missing one. It
// brings the settings of an existing one up to date.
func (k *defaultPoolKeeper) ensure(ctx context.Context, create bool) (exists bool, err error) {
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: k.namespace, Name: v1alpha1.DefaultPool}}
	err = k.client.Get(ctx, client.ObjectKeyFromObject(pool), pool)
	if err == nil {
		return true, k.update(ctx, pool)
	}
	if !apierrors.IsNotFound(err) || !create {
		return false, client.IgnoreNotFound(err)
	}
	if last := k.last.copy(); last != nil {
		err = k.recreate(ctx, last)
	} else {
		err = k.create(ctx, pool)
	}
	err = client.IgnoreAlreadyExists(err)
	return err == nil, err
}

// recreate creates a deleted pool again, from the result of lastDefaultPool.copy.
func (k *defaultPoolKeeper) recreate(ctx context.Context, pool *v1alpha1.EnforcerPool) error {
	owners := pool.ManagedFields
	pool.ManagedFields = nil
	without := ""
	if bad := pool.Annotations[kube.UnreadableAnnotation]; bad != "" {
		without = ", except for the unreadable " + bad
		delete(pool.Annotations, kube.UnreadableAnnotation)
	}
	if err := k.client.Create(ctx, pool, client.FieldOwner(fieldManager)); err != nil {
		return fmt.Errorf("create the pool with its last spec: %w", err)
	}
	k.announce(pool, corev1.EventTypeNormal, "Recreated", "was deleted, so the manager created it again with its last spec"+without)
	// Create has taken over all fields. Their owners get them back, or Helm and GitOps tools could no longer remove them.
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pool.UID, "managedFields": owners}})
	if err == nil {
		err = k.client.Patch(ctx, pool, client.RawPatch(types.MergePatchType, patch), client.FieldOwner(fieldManager))
	}
	if err != nil {
		return fmt.Errorf("restore metadata.managedFields: %w", err)
	}
	return nil
}

// create creates a pool that this process has never seen.
func (k *defaultPoolKeeper) create(ctx context.Context, pool *v1alpha1.EnforcerPool) error {
	if err := k.checkRestore(ctx); err != nil {
		return err
	}
	var policies v1alpha1.RateLimitPolicyList
	err := k.client.List(ctx, &policies, client.Limit(1))
	if err != nil {
		return err
	}
	if len(k.spec) == 0 {
		err = k.client.Create(ctx, pool, client.FieldOwner(fieldManager))
	} else {
		// In one step, so that no enforcer starts without the settings, such as storage.
		k.applied, err = ApplyDefaultSpec(ctx, k.client, pool, k.spec)
		pool.UID = k.applied.UID
	}
	if err != nil {
		return err
	}
	kind := corev1.EventTypeNormal
	if len(policies.Items) > 0 { // so this is hardly a new installation
		kind = corev1.EventTypeWarning
	}
	k.announce(pool, kind, "Created", "did not exist, and the manager knows no earlier spec, so it created the pool with the settings of a new installation; "+
		"if you had others, such as protection or storage, apply them again")
	return nil
}

// announce reports a created pool in the log and in an event.
func (k *defaultPoolKeeper) announce(pool *v1alpha1.EnforcerPool, kind, reason, what string) {
	k.log.Info("The default pool " + what)
	k.events.Eventf(pool, nil, kind, reason, "Create", "EnforcerPool %s %s; to run no enforcers, set spec.replicas to 0", pool.Name, what)
}

// checkRestore returns an error while the pool may be about to come back from a backup. Velero restores ConfigMaps without
// their owners, then the manager's pod, and only then the pool, which it skips if one exists.
func (k *defaultPoolKeeper) checkRestore(ctx context.Context) error {
	if time.Now().After(k.restoreEnds) {
		return nil
	}
	var document corev1.ConfigMap
	err := k.client.Get(ctx, client.ObjectKey{Namespace: k.namespace, Name: configmap.IndexName(v1alpha1.DefaultPool)}, &document)
	if err != nil || len(document.OwnerReferences) > 0 {
		return client.IgnoreNotFound(err)
	}
	return fmt.Errorf("ConfigMap %s has no owner, as during a restore, so the manager waits for EnforcerPool default until %s: if no restore is under way, apply the pool yourself",
		document.Name, k.restoreEnds.UTC().Format(time.RFC3339))
}

// update applies the settings, unless the pool is unchanged since the last apply.
func (k *defaultPoolKeeper) update(ctx context.Context, pool *v1alpha1.EnforcerPool) (err error) {
	unchanged := pool.UID == k.applied.UID && pool.Generation == k.applied.Generation
	if unchanged || !pool.DeletionTimestamp.IsZero() || !NeedsDefaultSpec(pool, k.spec) {
		return nil
	}
	k.applied, err = ApplyDefaultSpec(ctx, k.client, pool, k.spec)
	if patch := EmptyingPatch(err); patch != nil {
		if err = k.client.Patch(ctx, pool, patch, client.FieldOwner(fieldManager)); err == nil {
			k.applied, err = ApplyDefaultSpec(ctx, k.client, pool, k.spec)
		}
	}
	// Apply again after a change. A map that has lost its last entry is null until then, and the chart's
	// hook waits until an apply changes nothing.
	k.applied.Generation = pool.Generation
	return err
}

// EmptyingPatch works around a fault of server-side apply: a map or list that loses its last entry
// becomes null, which the CRD rejects in most fields. If that is the only problem in err, it returns a
// patch that empties those fields, after which the apply works. Otherwise it returns nil.
func EmptyingPatch(err error) client.Patch {
	var status *apierrors.StatusError
	if !errors.As(err, &status) || status.ErrStatus.Details == nil {
		return nil
	}
	var steps []string
	for _, cause := range status.ErrStatus.Details.Causes {
		step := fmt.Sprintf(`{"op":"replace","path":%q,"value":`, "/"+strings.ReplaceAll(cause.Field, ".", "/"))
		switch {
		case strings.HasSuffix(cause.Message, `of type object: "null"`):
			steps = append(steps, step+"{}}")
		case strings.HasSuffix(cause.Message, `of type array: "null"`):
			steps = append(steps, step+"[]}")
		case strings.HasPrefix(cause.Field, "spec"):
			return nil
		}
	}
	if len(steps) == 0 {
		return nil
	}
	return client.RawPatch(types.JSONPatchType, []byte("["+strings.Join(steps, ",")+"]"))
}

// NeedsDefaultSpec reports whether there are settings to apply, or earlier ones to remove.
func NeedsDefaultSpec(pool *v1alpha1.EnforcerPool, spec map[string]any) bool {
	return len(spec) > 0 || slices.ContainsFunc(pool.ManagedFields, func(m metav1.ManagedFieldsEntry) bool {
		return m.Manager == defaultPoolManager
	})
}

// ApplyDefaultSpec applies settings to a pool, and returns its resulting UID and generation. The API
// server removes the settings of earlier calls, and keeps the fields of other writers. It creates the
// pool only if pool has no UID.
func ApplyDefaultSpec(ctx context.Context, c client.Client, pool *v1alpha1.EnforcerPool, spec map[string]any) (metav1.ObjectMeta, error) {
	config := &unstructured.Unstructured{}
	config.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("EnforcerPool"))
	config.SetNamespace(pool.Namespace)
	config.SetName(pool.Name)
	config.SetUID(pool.UID)
	if len(spec) > 0 {
		config.Object["spec"] = spec
	}
	err := c.Apply(ctx, client.ApplyConfigurationFromUnstructured(config), client.FieldOwner(defaultPoolManager), client.ForceOwnership)
	if err != nil {
		return metav1.ObjectMeta{}, fmt.Errorf("apply --default-pool-spec (the chart's defaultPoolSpec): %w", err)
	}
	return metav1.ObjectMeta{UID: config.GetUID(), Generation: config.GetGeneration()}, nil
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
