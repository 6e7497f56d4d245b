package pool

import (
	"context"
	"hash/maphash"
	"maps"
	"sync"
	"time"

	"github.com/go-logr/logr"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// recountInterval is the shortest time between two counts that changes of EndpointSlices cause. Larger: slots follow
// later. Smaller: a rollout of a backend makes more documents, which every enforcer loads.
const recountInterval = 500 * time.Millisecond

// endpointSlice is the cached form of an EndpointSlice. It takes eight bytes for each ready endpoint.
type endpointSlice struct {
	service string
	family  discoveryv1.AddressType
	ready   []uint64 // a hash of each pod, or of the address if there is no pod
}

var endpointSeed = maphash.MakeSeed()

func endpointSliceOf(u *unstructured.Unstructured) (*endpointSlice, error) {
	var full discoveryv1.EndpointSlice
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &full); err != nil {
		return nil, err
	}
	s := &endpointSlice{service: full.Labels[discoveryv1.LabelServiceName], family: full.AddressType}
	for _, e := range full.Endpoints {
		if !discovery.IsReady(e.Conditions) || len(e.Addresses) == 0 {
			continue
		}
		identity := e.Addresses[0]
		if e.TargetRef != nil && e.TargetRef.Name != "" {
			identity = e.TargetRef.Name
		}
		s.ready = append(s.ready, maphash.String(endpointSeed, identity))
	}
	return s, nil
}

// endpointCounts has the ready endpoints of some Services. It is immutable.
type endpointCounts struct {
	ready   map[types.NamespacedName]int  // empty while pending, or with a problem
	exists  map[types.NamespacedName]bool // the Service has an EndpointSlice, which may be empty
	pending bool                          // the API server has not answered yet
	problem attach.Problem                // why no endpoints can be counted
}

// countEndpoints counts the ready endpoints of some Services. An endpoint can be in two slices for a moment, and is in one for
// each address family. So the count is that of the distinct endpoints in the largest family.
func countEndpoints(slices attach.Objects[endpointSlice], answered bool, services map[types.NamespacedName]bool) endpointCounts {
	c := endpointCounts{pending: !answered, problem: slices.Problem}
	if c.pending || c.problem != (attach.Problem{}) {
		return c
	}
	c.ready = map[types.NamespacedName]int{}
	c.exists = map[types.NamespacedName]bool{}
	for service := range services {
		c.ready[service] = 0
	}
	type group struct {
		service types.NamespacedName
		family  discoveryv1.AddressType
	}
	distinct := map[group]map[uint64]bool{}
	for name, s := range slices.Items {
		g := group{types.NamespacedName{Namespace: name.Namespace, Name: s.service}, s.family}
		if !services[g.service] {
			continue
		}
		if distinct[g] == nil {
			distinct[g] = map[uint64]bool{}
		}
		for _, endpoint := range s.ready {
			distinct[g][endpoint] = true
		}
		c.ready[g.service] = max(c.ready[g.service], len(distinct[g]))
		c.exists[g.service] = true
	}
	return c
}

func (c endpointCounts) equal(other endpointCounts) bool {
	return c.pending == other.pending && c.problem == other.problem && maps.Equal(c.ready, other.ready) && maps.Equal(c.exists, other.exists)
}

// endpointWatch counts endpoints for inFlight.perEndpointOf, and enqueues the pools whose counts change. It watches the
// EndpointSlices of the cluster only from their first use on, and only on the leader. It is safe for concurrent use.
type endpointWatch struct {
	client       dynamic.Interface
	slices       *kube.OptionalKind[endpointSlice]
	poolRequests *kube.RequestSource

	changed  chan struct{} // has room for one change of the slices
	used     chan struct{} // closed at the first use
	markUsed func()

	mu    sync.Mutex
	pools map[types.NamespacedName]countedPool
}

// countedPool is the last question of a pool, and its answer.
type countedPool struct {
	services map[types.NamespacedName]bool
	counts   endpointCounts
}

func newEndpointWatch(client dynamic.Interface, log logr.Logger, poolRequests *kube.RequestSource) *endpointWatch {
	w := &endpointWatch{
		client: client, poolRequests: poolRequests,
		changed: make(chan struct{}, 1), used: make(chan struct{}), pools: map[types.NamespacedName]countedPool{},
	}
	w.markUsed = sync.OnceFunc(func() { close(w.used) })
	w.slices = kube.NewOptionalKind(discoveryv1.SchemeGroupVersion.WithResource("endpointslices"), endpointSliceOf, log, func() {
		select {
		case w.changed <- struct{}{}:
		default:
		}
	})
	w.slices.Selector = discoveryv1.LabelServiceName
	return w
}

// count returns the endpoints of the Services that a pool needs. Without Services, it forgets the pool.
func (w *endpointWatch) count(pool types.NamespacedName, services map[types.NamespacedName]bool) (counts endpointCounts) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.pools, pool)
	if len(services) > 0 {
		w.markUsed()
		slices, answered := w.slices.Get()
		counts = countEndpoints(slices, answered, services)
		w.pools[pool] = countedPool{services, counts}
	}
	w.slices.SetNeeded(len(w.pools) > 0)
	return counts
}

// Start implements manager.Runnable. It watches until ctx ends.
func (w *endpointWatch) Start(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-w.used:
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { w.slices.Run(ctx, w.client) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.changed:
			w.recount()
		}
		select {
		case <-ctx.Done():
		case <-time.After(recountInterval):
		}
	}
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (w *endpointWatch) NeedLeaderElection() bool { return true }

// recount enqueues the pools whose counts have changed. Most changes in a cluster are of other Services.
func (w *endpointWatch) recount() {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices, answered := w.slices.Get()
	for name, pool := range w.pools {
		if !countEndpoints(slices, answered, pool.services).equal(pool.counts) {
			w.poolRequests.Enqueue(name)
		}
	}
}
