package pool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// copyInterval is how often the manager checks the copies of the gossip keys. Larger: a Secret that was
// created again stays empty for longer. Smaller: more requests to the API server.
const copyInterval = 30 * time.Second

// keyCopies describes the last copies of the gossip keys for guests.
type keyCopies struct {
	version string // of the Secret of the pool
	guests  []v1alpha1.GuestNamespace
	at      time.Time
}

// toNextCopy returns the time until the next check of the copies and of a rotation's deadline, or 0 if there
// is nothing to check.
func (s *poolScope) toNextCopy() time.Duration {
	if len(s.pool.Spec.Guests) == 0 && s.keys.current == nil {
		return 0
	}
	return copyInterval
}

// copyKeys copies the gossip keys of a pool into the Secrets of its guests, and deletes the copies of
// removed guests. It does so after a change, and every copyInterval.
func (r *poolReconciler) copyKeys(ctx context.Context, s *poolScope) error {
	guests := s.pool.Spec.Guests
	last := &s.memory.copied
	now := r.now()
	if len(guests) == 0 && len(last.guests) == 0 && s.keys.current == nil {
		return nil
	}
	name := client.ObjectKey{Namespace: s.pool.Namespace, Name: workload.KeySecret(s.pool)}
	stored := r.applier.stored(corev1.SchemeGroupVersion.WithKind("Secret"))
	if err := r.applier.find(ctx, name, stored); err != nil {
		return client.IgnoreNotFound(err) // its creation starts another pass
	}
	if last.version == stored.GetResourceVersion() && slices.Equal(last.guests, guests) && now.Sub(last.at) < copyInterval {
		return nil
	}
	keys := &corev1.Secret{}
	if err := r.applier.live.Get(ctx, name, keys); err != nil {
		return err
	}
	r.revokeCopies(ctx, s, keys)
	if err := r.applier.recordHolders(ctx, s.pool, keys); err != nil {
		return fmt.Errorf("list the guests in Secret %s: %w", name.Name, err)
	}
	var errs []error
	for _, g := range guests {
		if err := r.applier.copyTo(ctx, g, keys.Data[workload.KeyFile]); err != nil {
			errs = append(errs, fmt.Errorf("copy the gossip keys to Secret %s/%s: %w; config/guests has this Secret and its role", g.Namespace, g.KeySecret, err))
		}
	}
	*last = keyCopies{guests: slices.Clone(guests)}
	if len(errs) == 0 {
		last.version = stored.GetResourceVersion()
		last.at = now
	}
	return errors.Join(errs...)
}

// recordHolders adds the guests of a pool to the holders of its keys. Call it before they get a copy, so
// that no crash makes the manager forget one.
func (a *applier) recordHolders(ctx context.Context, pool *v1alpha1.EnforcerPool, keys *corev1.Secret) error {
	holders := formatGuests(keyringOf(keys).holdersWith(pool.Spec.Guests))
	if holders == keys.Annotations[holdersAnnotation] || !createdFor(pool, keys) {
		return nil
	}
	metav1.SetMetaDataAnnotation(&keys.ObjectMeta, holdersAnnotation, holders)
	return a.client.Update(ctx, keys, client.FieldOwner(fieldManager))
}

// copyTo writes keys into the Secret for guests, if it has others.
func (a *applier) copyTo(ctx context.Context, g v1alpha1.GuestNamespace, keys []byte) error {
	secret := &corev1.Secret{}
	if err := a.live.Get(ctx, client.ObjectKey{Namespace: g.Namespace, Name: g.KeySecret}, secret); err != nil {
		return err
	}
	if bytes.Equal(secret.Data[workload.KeyFile], keys) && string(secret.Data[gossipkey.NamespaceFile]) == g.Namespace {
		return nil
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	secret.Data[workload.KeyFile] = keys
	secret.Data[gossipkey.NamespaceFile] = []byte(g.Namespace)
	return a.client.Update(ctx, secret, client.FieldOwner(fieldManager))
}

// revokeCopies deletes the keys in the Secrets of removed guests. A failure is only logged: the guest may
// have withdrawn the manager's permission, and it is the rotation that locks it out.
func (r *poolReconciler) revokeCopies(ctx context.Context, s *poolScope, keys *corev1.Secret) {
	ring, _ := readKeyring(keys) // invalid keys are in no copy
	removed := ring.unwanted(&s.pool.Spec)
	if !createdFor(s.pool, keys) {
		removed = without(s.memory.copied.guests, s.pool.Spec.Guests)
		for _, g := range removed {
			r.events.Eventf(s.pool, nil, corev1.EventTypeWarning, v1alpha1.ReasonGuestRemoved, "Rotate",
				"the removed guests in %s still know a valid key: the operator did not create Secret %s, so rotate its keys at their source", g.Namespace, keys.Name)
		}
	}
	for _, g := range removed {
		if err := r.applier.revoke(ctx, g, ring.keys); client.IgnoreNotFound(err) != nil {
			logf.FromContext(ctx).Info("Cannot delete the gossip keys of a removed guest", "guestNamespace", g.Namespace, "secret", g.KeySecret, "error", err)
		}
	}
}

// revoke deletes the keys in the Secret for guests, unless they are those of another pool by now. It keeps
// the namespace, which the guests go on reporting.
func (a *applier) revoke(ctx context.Context, g v1alpha1.GuestNamespace, keys []gossipkey.Key) error {
	secret := &corev1.Secret{}
	if err := a.live.Get(ctx, client.ObjectKey{Namespace: g.Namespace, Name: g.KeySecret}, secret); err != nil {
		return err
	}
	copied, _ := gossipkey.Parse(secret.Data[workload.KeyFile])
	if !slices.ContainsFunc(copied, func(k gossipkey.Key) bool { return slices.Contains(keys, k) }) {
		return nil
	}
	delete(secret.Data, workload.KeyFile)
	return a.client.Update(ctx, secret, client.FieldOwner(fieldManager))
}

// guestCount returns nil for a pool without guests.
func (f *poolFacts) guestCount() *v1alpha1.EnforcerCount {
	if len(f.Guests) == 0 {
		return nil
	}
	current := 0
	for _, g := range f.Guests {
		if f.published != nil && g.Digest == f.published.digest {
			current++
		}
	}
	return kube.EnforcerCount(current, len(f.Guests))
}

// rejectingGuests describes the guests that reject the published document. A guest may run the previous
// one for a moment, because guests ask for it once a second.
func (f *poolFacts) rejectingGuests() (all []string) {
	for _, g := range f.Guests {
		if text := f.mismatch(g); text != "" && g.Rejected != "" {
			all = append(all, "guest "+text)
		}
	}
	return all
}

// hasGuests reports whether a pool admits guests. With spec.serviceName, only the enforcers know it.
func hasGuests(pool *v1alpha1.EnforcerPool, observed *observe.Observation) bool {
	return len(pool.Spec.Guests) > 0 || !pool.BuiltByOperator() && observed != nil && len(observed.Guests) > 0
}
