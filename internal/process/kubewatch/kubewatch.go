// Package kubewatch follows the objects with some labels in the API server.
package kubewatch

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// Resource is the part of a client for one kind of object, whose lists have the type L.
type Resource[L runtime.Object] interface {
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// Run calls changed with all objects of type T that have the labels, until ctx ends. It does so after each change, and after the
// first list, even if that is empty. Name is for the logs of client-go. The client of the resource only tells whether a watch
// can begin with all objects, which a fake one cannot.
func Run[T any, L runtime.Object](ctx context.Context, name string, client any, r Resource[L], labels string, changed func([]T)) {
	source := cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.LabelSelector = labels
			return r.List(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.LabelSelector = labels
			return r.Watch(ctx, o)
		},
	}, client)
	store := &notifyingStore{Store: cache.NewStore(cache.MetaNamespaceKeyFunc), changed: make(chan struct{}, 1)}
	reflector := cache.NewReflectorWithOptions(source, new(T), store, cache.ReflectorOptions{
		Name: name,
		// Retry within 4 s. The default of half a minute would be too long for a pool that
		// changed in the meantime, and the API server can bear a few more calls.
		Backoff: &wait.Backoff{Duration: 200 * time.Millisecond, Factor: 2, Steps: 5, Cap: 4 * time.Second, Jitter: 0.5},
	})
	stopped := make(chan struct{})
	go func() {
		defer panics.Recover()
		defer close(stopped)
		reflector.RunWithContext(ctx)
	}()
	defer func() { <-stopped }()
	for {
		select {
		case <-ctx.Done():
			return
		case <-store.changed:
		}
		var all []T
		for _, o := range store.List() {
			if object, ok := o.(*T); ok {
				all = append(all, *object)
			}
		}
		changed(all)
	}
}

// notifyingStore is filled by the reflector. It puts a token into changed after every change.
type notifyingStore struct {
	cache.Store
	changed chan struct{}
}

func (s *notifyingStore) Add(obj any) error    { return s.notify(s.Store.Add(obj)) }
func (s *notifyingStore) Update(obj any) error { return s.notify(s.Store.Update(obj)) }
func (s *notifyingStore) Delete(obj any) error { return s.notify(s.Store.Delete(obj)) }
func (s *notifyingStore) Replace(all []any, version string) error {
	return s.notify(s.Store.Replace(all, version))
}

func (s *notifyingStore) notify(err error) error {
	select {
	case s.changed <- struct{}{}:
	default:
	}
	return err
}
