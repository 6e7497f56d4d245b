package pool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// Annotations of the Secret with the gossip keys of a pool. With them, another manager can continue a
// rotation.
const (
	// rotationAnnotation is the value of spec.gossipKeyRotation for which the newest key was
	// created.
	rotationAnnotation = "sluice.dev/gossip-key-rotation"

	// stepAnnotation is the last step of a rotation, and sinceAnnotation its time. They are absent
	// between rotations.
	stepAnnotation  = "sluice.dev/gossip-key-step"
	sinceAnnotation = "sluice.dev/gossip-key-step-time"

	// holdersAnnotation lists the guests that may know the newest key. removedAnnotation lists those
	// that the current rotation locks out. Each entry is NAMESPACE/SECRET.
	holdersAnnotation = "sluice.dev/gossip-key-guests"
	removedAnnotation = "sluice.dev/gossip-key-removed-guests"
)

// Steps of a rotation. Each step waits until every enforcer has the keys of the previous one. So
// all enforcers can always open the messages of each other.
const (
	stepNone  = ""
	stepAdded = "Added" // the new key is the last one, and only opens messages
	stepSeals = "Seals" // the new key is the first one, and seals messages; the old ones still open them
)

// keyring is the content of the Secret with the gossip keys of a pool. See the annotations for its fields.
type keyring struct {
	keys             []gossipkey.Key // the first one seals messages
	rotation, step   string
	since            time.Time
	holders, removed []v1alpha1.GuestNamespace
}

// keyringOf reads the annotations of a Secret. The result has no keys.
func keyringOf(secret metav1.Object) keyring {
	a := secret.GetAnnotations()
	since, _ := time.Parse(time.RFC3339, a[sinceAnnotation]) // without one, the time for guests is over
	return keyring{
		rotation: a[rotationAnnotation], step: a[stepAnnotation], since: since,
		holders: parseGuests(a[holdersAnnotation]), removed: parseGuests(a[removedAnnotation]),
	}
}

// readKeyring reads the annotations and the keys of a Secret.
func readKeyring(secret *corev1.Secret) (k keyring, err error) {
	k = keyringOf(secret)
	k.keys, err = gossipkey.Parse(secret.Data[workload.KeyFile])
	return k, err
}

// write stores a keyring in a Secret.
func (k keyring) write(secret *corev1.Secret) {
	secret.Data = map[string][]byte{workload.KeyFile: gossipkey.Format(k.keys)}
	since := ""
	if k.step != stepNone {
		since = k.since.UTC().Format(time.RFC3339)
	}
	for name, value := range map[string]string{
		rotationAnnotation: k.rotation, stepAnnotation: k.step, sinceAnnotation: since,
		holdersAnnotation: formatGuests(k.holders), removedAnnotation: formatGuests(k.removed),
	} {
		if value == "" {
			delete(secret.Annotations, name)
		} else {
			metav1.SetMetaDataAnnotation(&secret.ObjectMeta, name, value)
		}
	}
}

// idle reports whether a pool needs no rotation. An empty spec.gossipKeyRotation asks for none.
func (k keyring) idle(spec *v1alpha1.EnforcerPoolSpec) bool {
	asked := spec.GossipKeyRotation
	return k.step == stepNone && (asked == "" || asked == k.rotation) && len(without(k.holders, spec.Guests)) == 0
}

// unwanted returns the guests that know a valid key, but are no longer in the spec.
func (k keyring) unwanted(spec *v1alpha1.EnforcerPoolSpec) []v1alpha1.GuestNamespace {
	return without(slices.Concat(without(k.removed, k.holders), k.holders), spec.Guests)
}

// holdersWith returns the holders after some guests got the keys.
func (k keyring) holdersWith(guests []v1alpha1.GuestNamespace) []v1alpha1.GuestNamespace {
	return slices.Concat(without(k.holders, guests), guests)
}

// next returns the keyring after the next step. It completes a rotation before it starts another
// one. So a guest that is removed during a rotation, and may know its key, causes a second one.
func (k keyring) next(spec *v1alpha1.EnforcerPoolSpec, now time.Time, fresh func() (gossipkey.Key, error)) (keyring, error) {
	k.since = now
	switch k.step {
	case stepAdded:
		last := len(k.keys) - 1
		k.keys = slices.Insert(k.keys[:last:last], 0, k.keys[last])
		k.step = stepSeals
	case stepSeals:
		k.keys = k.keys[:1]
		k.step = stepNone
		k.since = time.Time{}
		k.removed = nil
	default:
		if len(k.keys) == gossipkey.Max {
			return k, fmt.Errorf("it has %d keys, which is the maximum, and a rotation adds one: remove all but the first key", len(k.keys))
		}
		key, err := fresh()
		if err != nil {
			return k, err
		}
		k.keys = append(slices.Clip(k.keys), key)
		k.step = stepAdded
		k.rotation = cmp.Or(spec.GossipKeyRotation, k.rotation)
		k.removed = without(k.holders, spec.Guests)
		k.holders = slices.Clone(spec.Guests)
	}
	return k, nil
}

// without returns the guests whose namespace is not among others.
func without(guests, others []v1alpha1.GuestNamespace) (rest []v1alpha1.GuestNamespace) {
	for _, g := range guests {
		if !hasNamespace(others, g.Namespace) {
			rest = append(rest, g)
		}
	}
	return rest
}

func hasNamespace(guests []v1alpha1.GuestNamespace, namespace string) bool {
	return slices.ContainsFunc(guests, func(g v1alpha1.GuestNamespace) bool { return g.Namespace == namespace })
}

// formatGuests sorts the guests, so that their order in the spec causes no write.
func formatGuests(guests []v1alpha1.GuestNamespace) string {
	var entries []string
	for _, g := range guests {
		entries = append(entries, g.Namespace+"/"+g.KeySecret)
	}
	slices.Sort(entries)
	return strings.Join(entries, ",")
}

func parseGuests(text string) (guests []v1alpha1.GuestNamespace) {
	for entry := range strings.SplitSeq(text, ",") {
		if namespace, secret, ok := strings.Cut(entry, "/"); ok {
			guests = append(guests, v1alpha1.GuestNamespace{Namespace: namespace, KeySecret: secret})
		}
	}
	return guests
}
