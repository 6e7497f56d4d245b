package pool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// guestDeadline is how long a step of a rotation waits for guests. Pods see a change of a Secret within
// two minutes. A guest that is later loses contact with the pool until it has the keys.
const guestDeadline = 3 * time.Minute

// keyUsers describes the members of a pool at one time.
type keyUsers struct {
	workload          *workloadState
	enforcers, guests []observe.Enforcer
	now               time.Time
}

// keyProgress is the state of a pool's gossip keys, for its status.
type keyProgress struct {
	rotation string            // the last complete one, as in spec.gossipKeyRotation
	current  *metav1.Condition // RotatingKey; nil between rotations
}

// unchangedKeys returns the progress that the status of a pool already has.
func unchangedKeys(pool *v1alpha1.EnforcerPool) keyProgress {
	return keyProgress{pool.Status.GossipKeyRotation, meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionRotatingKey)}
}

// setCondition sets or removes the condition RotatingKey.
func (p keyProgress) setCondition(pool *v1alpha1.EnforcerPool, now time.Time) {
	if p.current == nil {
		meta.RemoveStatusCondition(&pool.Status.Conditions, v1alpha1.ConditionRotatingKey)
		return
	}
	kube.SetConditions(&pool.Status.Conditions, pool.Generation, now, *p.current)
}

// reconcileKeys creates the Secret with the gossip keys of a pool, or takes the next step of a
// rotation. It changes an existing Secret only if the operator created it.
func (a *applier) reconcileKeys(ctx context.Context, pool *v1alpha1.EnforcerPool, users keyUsers) (keyProgress, error) {
	name := client.ObjectKey{Namespace: pool.Namespace, Name: workload.KeySecret(pool)}
	stored := a.stored(corev1.SchemeGroupVersion.WithKind("Secret"))
	progress := unchangedKeys(pool)
	if err := a.find(ctx, name, stored); apierrors.IsNotFound(err) {
		if err := a.createKey(ctx, pool); err != nil {
			return progress, err
		}
		return keyProgress{rotation: pool.Spec.GossipKeyRotation}, nil
	} else if err != nil {
		return progress, err
	}
	if err := a.adoptKeys(ctx, pool, stored); err != nil {
		return progress, fmt.Errorf("make the pool the owner of Secret %s: %w", name.Name, err)
	}
	if ring := keyringOf(stored); ring.idle(&pool.Spec) {
		return keyProgress{rotation: ring.rotation}, nil
	}
	err := errors.New("the operator did not create this Secret: rotate the keys at their source, and remove spec.gossipKeyRotation")
	if createdFor(pool, stored) {
		var ring keyring
		if ring, err = a.rotate(ctx, pool, name, users); err == nil {
			progress.current = users.condition(ring, &pool.Spec)
		}
	}
	if err != nil {
		err = fmt.Errorf("rotate the keys in Secret %s: %w", name.Name, err)
	}
	return progress, err
}

// createdFor reports whether a manager created a Secret for a pool of this name. The owner alone does not tell: a restore
// from a backup drops it, or keeps that of an earlier pool.
func createdFor(pool *v1alpha1.EnforcerPool, secret metav1.Object) bool {
	owner := metav1.GetControllerOf(secret)
	if owner != nil && (owner.APIVersion != v1alpha1.GroupVersion.String() || owner.Kind != "EnforcerPool" || owner.Name != pool.Name) {
		return false
	}
	ours := labels.SelectorFromSet(workload.Meta(pool, secret.GetName()).Labels)
	return metav1.IsControlledBy(secret, pool) || ours.Matches(labels.Set(secret.GetLabels()))
}

// adoptKeys makes a pool the owner of its Secret again, so that the Secret is deleted with it.
func (a *applier) adoptKeys(ctx context.Context, pool *v1alpha1.EnforcerPool, stored client.Object) error {
	if metav1.IsControlledBy(stored, pool) || !createdFor(pool, stored) {
		return nil
	}
	secret := &corev1.Secret{}
	if err := a.live.Get(ctx, client.ObjectKeyFromObject(stored), secret); err != nil || metav1.IsControlledBy(secret, pool) || !createdFor(pool, secret) {
		return err
	}
	others := slices.DeleteFunc(secret.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == pool.UID || ptr.Deref(o.Controller, false) })
	secret.OwnerReferences = append(others, ownedBy(pool)...)
	err := a.client.Update(ctx, secret, client.FieldOwner(fieldManager))
	if apierrors.IsForbidden(err) {
		// With the admission plugin OwnerReferencesPermissionEnforcement, this needs the right to delete Secrets.
		logf.FromContext(ctx).Info("Cannot make the pool the owner of its gossip keys. They still rotate, but are not deleted with the pool", "secret", secret.Name, "error", err)
		return nil
	}
	return err
}

// rotate takes the next step of a rotation, unless it has to wait. It returns the resulting keyring.
func (a *applier) rotate(ctx context.Context, pool *v1alpha1.EnforcerPool, name client.ObjectKey, users keyUsers) (keyring, error) {
	secret := &corev1.Secret{}
	if err := a.live.Get(ctx, name, secret); err != nil {
		return keyring{}, err
	}
	ring, err := readKeyring(secret)
	if err != nil || ring.idle(&pool.Spec) || users.waitsFor(ring, &pool.Spec) != "" {
		return ring, err
	}
	if ring, err = ring.next(&pool.Spec, users.now, func() (gossipkey.Key, error) { return gossipkey.New(a.random) }); err != nil {
		return ring, err
	}
	ring.write(secret)
	if err := a.client.Update(ctx, secret, client.FieldOwner(fieldManager)); err != nil {
		return ring, err
	}
	logf.FromContext(ctx).Info("Rotating the gossip key", "rotation", ring.rotation, "step", ring.step, "keys", len(ring.keys),
		"seals", ring.keys[0].String(), "removedGuests", formatGuests(ring.removed))
	return ring, nil
}

// createKey creates the Secret with a first key.
func (a *applier) createKey(ctx context.Context, pool *v1alpha1.EnforcerPool) error {
	key, err := gossipkey.New(a.random)
	if err != nil {
		return err
	}
	secret := &corev1.Secret{ObjectMeta: workload.Meta(pool, workload.KeySecret(pool))}
	secret.OwnerReferences = ownedBy(pool)
	keyring{keys: []gossipkey.Key{key}, rotation: pool.Spec.GossipKeyRotation}.write(secret)
	if err := a.client.Create(ctx, secret, client.FieldOwner(fieldManager)); err != nil {
		return fmt.Errorf("create Secret %s: %w", secret.Name, err)
	}
	return nil
}

// condition returns the condition RotatingKey, or nil if the pool needs no rotation.
func (u keyUsers) condition(ring keyring, spec *v1alpha1.EnforcerPoolSpec) *metav1.Condition {
	if ring.idle(spec) {
		return nil
	}
	c := &metav1.Condition{Type: v1alpha1.ConditionRotatingKey, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonRequested}
	step := slices.Index([]string{stepNone, stepAdded, stepSeals}, ring.step) + 1
	c.Message = fmt.Sprintf("step %d of 3 is next", step)
	if waits := u.waitsFor(ring, spec); waits != "" {
		c.Message = fmt.Sprintf("step %d of 3 waits %s", step, waits)
	}
	var namespaces []string
	for _, g := range ring.unwanted(spec) {
		namespaces = append(namespaces, g.Namespace)
	}
	if len(namespaces) > 0 {
		c.Reason = v1alpha1.ReasonGuestRemoved
		c.Message = fmt.Sprintf("the removed guests in %s still know a valid key; %s", strings.Join(namespaces, ", "), c.Message)
	}
	return c
}

// waitsFor describes what the next step of a rotation waits for, or returns "". Every pod of the pool
// must have exactly the current keys, because the pool would split otherwise.
func (u keyUsers) waitsFor(ring keyring, spec *v1alpha1.EnforcerPoolSpec) string {
	if w := u.workload; w == nil || !w.rolledOut() || int(w.replicas) != len(u.enforcers) {
		return "until all enforcers are up to date and ready"
	}
	if names := lacking(u.enforcers, ring.keys); len(names) > 0 {
		return "for these enforcers to load the keys: " + kube.Enumerate(names)
	}
	deadline := ring.since.Add(guestDeadline)
	if ring.step == stepNone || !u.now.Before(deadline) { // the first step only adds a key
		return ""
	}
	unwanted := ring.unwanted(spec)
	wanted := slices.DeleteFunc(slices.Clone(u.guests), func(g observe.Enforcer) bool {
		if g.Namespace == "" { // it does not know its namespace
			return len(unwanted) > 0 && len(spec.Guests) == 0
		}
		return hasNamespace(unwanted, g.Namespace)
	})
	if names := lacking(wanted, ring.keys); len(names) > 0 {
		return fmt.Sprintf("until %s for these guests to load the keys: %s", deadline.UTC().Format(time.RFC3339), kube.Enumerate(names))
	}
	return ""
}

// lacking returns the names of the members that do not answer, or do not have exactly some keys.
func lacking(members []observe.Enforcer, keys []gossipkey.Key) (names []string) {
	want := make([]string, len(keys))
	for i, k := range keys {
		want[i] = k.String()
	}
	for _, m := range members {
		if m.Problem != "" || m.Keys != strings.Join(want, " ") {
			names = append(names, strings.TrimPrefix(m.Namespace+"/"+m.Name, "/"))
		}
	}
	return names
}
