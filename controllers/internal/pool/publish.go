package pool

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	metav1ac "k8s.io/client-go/applyconfigurations/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/configmap"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// fieldManager is the owner of all fields that the manager applies.
const fieldManager = "sluice-manager"

// publisher stores the documents of pools in ConfigMaps.
type publisher struct {
	client client.Client // reads from the cache
	live   client.Reader // reads from the API server
}

// publication is a document with its ConfigMaps. It is immutable.
type publication struct {
	document *policy.Document
	digest   string
	versions observe.PolicyVersions
	bytes    int64
	index    corev1.ConfigMap
	chunks   []corev1.ConfigMap
}

func newPublication(pool types.NamespacedName, document *policy.Document, digests policy.Digests) (*publication, error) {
	encoded, err := policy.Encode(document)
	if err != nil {
		return nil, err
	}
	index, chunks, err := configmap.Layout(pool.Name, pool.Namespace, encoded, digests.Document)
	if err != nil {
		return nil, err
	}
	return &publication{document, digests.Document, versionsOf(document, digests.Policies), int64(len(encoded)), index, chunks}, nil
}

// load returns the published document of a pool, or nil before the first one. It reads from the
// API server, because another manager may have published a moment ago.
func (p *publisher) load(ctx context.Context, pool types.NamespacedName) (*publication, error) {
	var stored corev1.ConfigMapList
	if err := p.live.List(ctx, &stored, inPool(pool)...); err != nil {
		return nil, fmt.Errorf("read the published document: %w", err)
	}
	index, rest := configmap.Find(pool.Name, stored.Items)
	if index == nil {
		return nil, nil
	}
	encoded, _, err := configmap.Assemble(index, rest)
	if err != nil {
		return nil, &unreadableError{err}
	}
	document, err := policy.Decode(encoded)
	if err != nil {
		return nil, &unreadableError{err}
	}
	return newPublication(pool, document, document.Digests())
}

// versionsOf returns the version of each policy in a document. Digests has one digest for each
// policy.
func versionsOf(d *policy.Document, digests []uint64) observe.PolicyVersions {
	versions := make(observe.PolicyVersions, len(d.Policies))
	for i := range d.Policies {
		p := &d.Policies[i]
		versions[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}] = observe.PolicyVersion{
			UID: types.UID(p.UID), Generation: p.Generation, Digest: report.Digest(digests[i]),
		}
	}
	return versions
}

// policy returns a policy that the document has.
func (p *publication) policy(name types.NamespacedName) *policy.Policy {
	i, _ := slices.BinarySearchFunc(p.document.Policies, &policy.Policy{Namespace: name.Namespace, Name: name.Name},
		func(a policy.Policy, b *policy.Policy) int { return a.Compare(b) })
	return &p.document.Policies[i]
}

// unreadableError is the error for a published document that cannot be decoded.
type unreadableError struct{ error }

// publish stores a publication in the ConfigMaps of a pool, and writes only those that differ.
// The order keeps the document complete for readers: first the chunks, then the index that names
// them. Then it deletes the chunks of older documents.
func (p *publisher) publish(ctx context.Context, pool *v1alpha1.EnforcerPool, want *publication) error {
	var list corev1.ConfigMapList
	// The list is only read. A copy would take megabytes.
	if err := p.client.List(ctx, &list, append(inPool(client.ObjectKeyFromObject(pool)), client.UnsafeDisableDeepCopy)...); err != nil {
		return err
	}
	index, chunks := configmap.Find(pool.Name, list.Items)
	stored := make(map[string]*corev1.ConfigMap, len(chunks))
	for i := range chunks {
		stored[chunks[i].Name] = &chunks[i]
	}
	for i := range want.chunks {
		chunk := &want.chunks[i]
		if err := p.apply(ctx, pool, chunk, stored[chunk.Name], true); err != nil {
			return err
		}
		delete(stored, chunk.Name)
	}
	if err := p.apply(ctx, pool, &want.index, index, false); err != nil {
		return err
	}
	for name, obsolete := range stored {
		if err := client.IgnoreNotFound(p.client.Delete(ctx, obsolete)); err != nil {
			return fmt.Errorf("delete ConfigMap %s of an older document: %w", name, err)
		}
	}
	return nil
}

// apply writes a ConfigMap unless the stored one is the same. Stored is nil for a new one.
func (p *publisher) apply(ctx context.Context, pool *v1alpha1.EnforcerPool, want, stored *corev1.ConfigMap, immutable bool) error {
	if stored != nil && configmap.Same(want, stored) && metav1.IsControlledBy(stored, pool) {
		return nil
	}
	desired := corev1ac.ConfigMap(want.Name, want.Namespace).
		WithLabels(want.Labels).
		WithData(want.Data).
		WithBinaryData(want.BinaryData).
		WithOwnerReferences(metav1ac.OwnerReference().
			WithAPIVersion(v1alpha1.GroupVersion.String()).
			WithKind("EnforcerPool").
			WithName(pool.Name).
			WithUID(pool.UID).
			WithController(true).
			WithBlockOwnerDeletion(true))
	if immutable {
		desired.WithImmutable(true)
	}
	err := p.client.Apply(ctx, desired, client.FieldOwner(fieldManager), client.ForceOwnership)
	if err != nil {
		return fmt.Errorf("apply ConfigMap %s: %w", want.Name, err)
	}
	return nil
}

func inPool(pool types.NamespacedName) []client.ListOption {
	return []client.ListOption{
		client.InNamespace(pool.Namespace),
		client.MatchingLabelsSelector{Selector: configmap.Selector(pool.Name)},
	}
}
