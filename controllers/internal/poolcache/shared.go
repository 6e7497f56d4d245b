package poolcache

import (
	"time"

	"k8s.io/client-go/tools/events"

	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// Shared connects the reconcilers and the collector. After each change of the cache, its writer enqueues the objects whose
// status has changed.
type Shared struct {
	Namespace      string // of the pools
	Cache          *Cache
	PolicyRequests *kube.RequestSource
	PoolRequests   *kube.RequestSource
	Events         events.EventRecorder
	Now            func() time.Time
}
