package pool

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/configmap"
)

// countsAnnotation has a copy of a pool's status.counts, on the index of its document. Tools such as Velero restore no status,
// so a restored pool would look like a new one.
const countsAnnotation = "sluice.dev/counts"

func indexOf(ctx context.Context, c client.Client, pool *v1alpha1.EnforcerPool) (*corev1.ConfigMap, error) {
	index := &corev1.ConfigMap{}
	return index, c.Get(ctx, client.ObjectKey{Namespace: pool.Namespace, Name: configmap.IndexName(pool.Name)}, index)
}

// savedCounts returns the copy, or nil.
func savedCounts(ctx context.Context, c client.Client, pool *v1alpha1.EnforcerPool) (counts *v1alpha1.CountsStatus, _ error) {
	index, err := indexOf(ctx, c, pool)
	text := index.Annotations[countsAnnotation]
	if text == "" {
		return nil, client.IgnoreNotFound(err)
	}
	if err := json.Unmarshal([]byte(text), &counts); err != nil {
		return nil, err
	}
	return counts, nil
}

// saveCounts writes the copy if it has changed. Counts may be nil.
func saveCounts(ctx context.Context, c client.Client, pool *v1alpha1.EnforcerPool, counts *v1alpha1.CountsStatus) error {
	if counts == nil {
		return nil
	}
	index, err := indexOf(ctx, c, pool)
	if err != nil {
		return client.IgnoreNotFound(err) // its arrival starts another pass
	}
	text, err := json.Marshal(counts)
	if err != nil || index.Annotations[countsAnnotation] == string(text) {
		return err
	}
	patch := client.MergeFrom(index.DeepCopy())
	metav1.SetMetaDataAnnotation(&index.ObjectMeta, countsAnnotation, string(text))
	return c.Patch(ctx, index, patch, client.FieldOwner(fieldManager))
}
