package kube

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// MissingKindInterval is the time between two requests for a kind that the API server does not
// know.
const MissingKindInterval = 2 * time.Second

// managerCache is the cache of a manager, with the decoder of its policies.
type managerCache struct {
	cache.Cache
	policies *PolicyDecoder
}

// DecoderOf returns the decoder of a cache. A program that has replaced the NewCache of ManagerOptions has no outlines.
func DecoderOf(c cache.Cache) *PolicyDecoder {
	if ours, ok := c.(managerCache); ok {
		return ours.policies
	}
	return &PolicyDecoder{}
}

// NewCache returns the cache of a manager in a namespace. It reads pools and policies with an objectSource.
func NewCache(namespace string, config *rest.Config, o cache.Options) (cache.Cache, error) {
	api, err := apiutil.RESTClientForGVK(v1alpha1.GroupVersion.WithKind("EnforcerPool"), true, false, config, serializer.NewCodecFactory(o.Scheme), o.HTTPClient)
	if err != nil {
		return nil, err
	}
	c := managerCache{policies: &PolicyDecoder{}}
	o.NewInformer = func(source toolscache.ListerWatcher, example runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
		switch example.(type) {
		case *v1alpha1.EnforcerPool:
			source = objectSource{api, "enforcerpools", poolDecoder{namespace}}.listWatch()
		case *v1alpha1.RateLimitPolicy:
			source = objectSource{api, "ratelimitpolicies", c.policies}.listWatch()
		}
		return toolscache.NewSharedIndexInformer(awaitKind(source), example, resync, indexers)
	}
	c.Cache, err = cache.New(config, o)
	return c, err
}

// awaitKind returns a source whose List waits while the API server does not know the kind. So it soon notices when a
// deleted CRD is applied again. Client-go waits longer after each failure, in the end for up to a minute.
func awaitKind(source toolscache.ListerWatcher) *toolscache.ListWatch {
	from := toolscache.ToListerWatcherWithContext(source)
	return &toolscache.ListWatch{
		WatchFuncWithContext: from.WatchWithContext,
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			for {
				list, err := from.ListWithContext(ctx, options)
				if !apierrors.IsNotFound(err) {
					return list, err
				}
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-time.After(MissingKindInterval):
				}
			}
		},
	}
}
