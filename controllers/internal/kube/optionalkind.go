package kube

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
)

const (
	// unusedKindInterval is the time between two requests for a kind that cannot be read, and that nothing needs.
	unusedKindInterval = 5 * time.Minute

	// listPageSize is how many objects are in memory in full. Ten thousand routes could exceed the manager's limit.
	listPageSize = 250
)

// OptionalKind caches the objects of a kind that the cluster may lack, or that the manager may not be allowed to
// read. Both can change at any time. The manager's cache cannot do that: it is not ready until it has read all kinds.
//
// It is safe for concurrent use.
type OptionalKind[T any] struct {
	resource schema.GroupVersionResource
	Selector string // of labels; "" for all objects
	read     func(*unstructured.Unstructured) (*T, error)
	changed  func() // is called after each change
	log      logr.Logger

	needed atomic.Bool
	wake   chan struct{} // has room for one request to try now

	mu       sync.Mutex
	objects  attach.Objects[T]
	answered bool // objects has the items or a problem
}

// SetNeeded says whether anything waits for the objects. Then a failed request is repeated soon.
func (k *OptionalKind[T]) SetNeeded(needed bool) {
	if !k.needed.Swap(needed) && needed {
		select {
		case k.wake <- struct{}{}:
		default:
		}
	}
}

// Get returns the objects. It reports false until the API server has answered once.
func (k *OptionalKind[T]) Get() (attach.Objects[T], bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return attach.Objects[T]{Items: maps.Clone(k.objects.Items), Problem: k.objects.Problem}, k.answered
}

// Run keeps the objects up to date until ctx ends.
func (k *OptionalKind[T]) Run(ctx context.Context, client dynamic.Interface) {
	source := &toolscache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return k.listPage(ctx, client, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.LabelSelector = k.Selector
			return client.Resource(k.resource).Watch(ctx, o)
		},
	}
	reflector := toolscache.NewReflectorWithOptions(source, &unstructured.Unstructured{}, k, toolscache.ReflectorOptions{Name: k.resource.Resource})
	reflector.WatchListPageSize = listPageSize
	for {
		wait := MissingKindInterval
		if err := reflector.ListAndWatchWithContext(ctx); err != nil && ctx.Err() == nil {
			if permanent := k.fail(err); permanent && !k.needed.Load() {
				wait = unusedKindInterval
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		case <-time.After(wait):
		}
	}
}

// listPage returns a page of objects in their cached form.
func (k *OptionalKind[T]) listPage(ctx context.Context, client dynamic.Interface, o metav1.ListOptions) (runtime.Object, error) {
	o.LabelSelector = k.Selector
	o.ResourceVersion = "" // with version 0, the API server ignores the page size
	full, err := client.Resource(k.resource).List(ctx, o)
	if err != nil {
		return nil, err
	}
	page := &metainternalversion.List{ListMeta: metav1.ListMeta{ResourceVersion: full.GetResourceVersion(), Continue: full.GetContinue()}}
	for i := range full.Items {
		page.Items = append(page.Items, k.convert(&full.Items[i]))
	}
	return page, nil
}

// fail stores why the objects cannot be read, and reports whether an administrator has to act. After other errors the
// last known objects stay.
func (k *OptionalKind[T]) fail(err error) (permanent bool) {
	name := k.resource.GroupResource().String()
	problem := attach.Problem{Reason: v1alpha1.ReasonReconciling, Message: "the API server does not list " + name}
	switch {
	case apierrors.IsNotFound(err):
		permanent = true
		problem = attach.Problem{Reason: v1alpha1.ReasonTargetNotFound, Message: fmt.Sprintf(
			"the cluster has no CRD %s with version %s: install it", name, k.resource.Version)}
	case apierrors.IsForbidden(err):
		permanent = true
		problem = attach.Problem{Reason: v1alpha1.ReasonForbidden, Message: fmt.Sprintf(
			"the manager may not list and watch %s: upgrade the Helm release, or run kubectl apply -k config/rbac with the files of this release", name)}
	default:
		k.log.Error(err, "Cannot read objects", "resource", name)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if (permanent || !k.answered) && k.objects.Problem != problem {
		k.objects = attach.Objects[T]{Problem: problem}
		k.answered = true
		k.changed()
	}
	return permanent
}

// Converted is an object in its cached form, with the metadata that a reflector needs.
type Converted[T any] struct {
	metav1.PartialObjectMetadata
	Item *T // nil if the object is malformed
}

// convert returns the cached form of an object, which may have it already.
func (k *OptionalKind[T]) convert(o any) *Converted[T] {
	if c, ok := o.(*Converted[T]); ok {
		return c
	}
	u := o.(*unstructured.Unstructured)
	c := &Converted[T]{}
	c.Namespace = u.GetNamespace()
	c.Name = u.GetName()
	if item, err := k.read(u); err != nil {
		k.log.Error(err, "Cannot read an object", "resource", k.resource.Resource, "namespace", c.Namespace, "name", c.Name)
	} else {
		c.Item = item
	}
	return c
}

func (c *Converted[T]) name() types.NamespacedName {
	return types.NamespacedName{Namespace: c.Namespace, Name: c.Name}
}

// Transformer implements cache.TransformingStore, for API servers that stream a list.
func (k *OptionalKind[T]) Transformer() toolscache.TransformFunc {
	return func(o any) (any, error) { return k.convert(o), nil }
}

// set stores an object, or removes it if item is nil.
func (k *OptionalKind[T]) set(name types.NamespacedName, item *T) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if reflect.DeepEqual(k.objects.Items[name], item) {
		return
	}
	if item == nil {
		delete(k.objects.Items, name)
	} else {
		k.objects.Items[name] = item
	}
	k.changed()
}

// Add implements cache.ReflectorStore.
func (k *OptionalKind[T]) Add(o any) error { return k.Update(o) }

// Update implements cache.ReflectorStore.
func (k *OptionalKind[T]) Update(o any) error {
	c := k.convert(o)
	k.set(c.name(), c.Item)
	return nil
}

// Delete implements cache.ReflectorStore.
func (k *OptionalKind[T]) Delete(o any) error {
	k.set(k.convert(o).name(), nil)
	return nil
}

// Replace implements cache.ReflectorStore.
func (k *OptionalKind[T]) Replace(all []any, _ string) error {
	items := make(map[types.NamespacedName]*T, len(all))
	for _, o := range all {
		if c := k.convert(o); c.Item != nil {
			items[c.name()] = c.Item
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.objects = attach.Objects[T]{Items: items}
	k.answered = true
	k.changed()
	return nil
}

// Resync implements cache.ReflectorStore.
func (k *OptionalKind[T]) Resync() error { return nil }

// NewOptionalKind returns a watch that keeps what read makes of each object, and calls changed after each change.
func NewOptionalKind[T any](resource schema.GroupVersionResource, read func(*unstructured.Unstructured) (*T, error), log logr.Logger, changed func()) *OptionalKind[T] {
	return &OptionalKind[T]{resource: resource, read: read, changed: changed, log: log, wake: make(chan struct{}, 1)}
}
