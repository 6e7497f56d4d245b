package kube

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// CacheDelay is how long a reconciler waits for the cache to catch up with the API server.
const CacheDelay = 20 * time.Millisecond

// StatusWriter writes the status of objects of one kind. It remembers which objects are stale:
// the cache still has them without their last status.
//
// A new status must not be compared with a stale one. Otherwise a condition that changes from
// True to False and back looks unchanged after the second change, and stays False.
//
// A StatusWriter needs only a client. It is safe for concurrent use.
type StatusWriter struct {
	Client client.StatusClient

	mu       sync.Mutex
	replaced map[client.ObjectKey]string // resource versions before the last write
}

// IsStale reports whether an object from the cache lacks the last written status. Read it again
// after CacheDelay.
func (w *StatusWriter) IsStale(o client.Object) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := client.ObjectKeyFromObject(o)
	if version, ok := w.replaced[name]; ok && version == o.GetResourceVersion() {
		return true
	}
	delete(w.replaced, name)
	return false
}

// Write writes the status of an object from the cache. If the object changed in between, it
// writes nothing and returns the time after which to read it again.
func (w *StatusWriter) Write(ctx context.Context, o client.Object, status any) (again time.Duration, err error) {
	before := o.GetResourceVersion()
	err = PatchStatus(ctx, w.Client, o, status)
	if apierrors.IsConflict(err) {
		return CacheDelay, nil
	}
	if err != nil {
		return 0, err
	}
	if o.GetResourceVersion() == before {
		return 0, nil // the API server had this status already
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.replaced == nil {
		w.replaced = map[client.ObjectKey]string{}
	}
	w.replaced[client.ObjectKeyFromObject(o)] = before
	return 0, nil
}

// PatchStatus replaces the status of an object, and sets its new resource version. It patches instead of updating, because cached
// objects lack some fields.
func PatchStatus(ctx context.Context, c client.StatusClient, o client.Object, status any) error {
	patch, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": o.GetResourceVersion()},
		{"op": "add", "path": "/status", "value": status},
	})
	if err != nil {
		return err
	}
	answer := o
	if pool, ok := o.(*v1alpha1.EnforcerPool); ok { // its spec may not be decodable
		metadata := &metav1.PartialObjectMetadata{ObjectMeta: identityOf(&pool.ObjectMeta)}
		metadata.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("EnforcerPool"))
		answer = metadata
	}
	if err := c.Status().Patch(ctx, answer, client.RawPatch(types.JSONPatchType, patch)); err != nil {
		return err
	}
	o.SetResourceVersion(answer.GetResourceVersion())
	return nil
}

// Forget removes a deleted object.
func (w *StatusWriter) Forget(name client.ObjectKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.replaced, name)
}
