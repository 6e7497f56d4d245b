package controllers

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// requestSource lets other parts of the manager enqueue objects of a controller. It is safe for
// concurrent use, and never blocks.
type requestSource struct {
	first []types.NamespacedName // are enqueued when the controller starts

	mu    sync.Mutex
	queue workqueue.TypedRateLimitingInterface[reconcile.Request] // nil before the controller starts
}

// Start implements source.Source.
func (s *requestSource) Start(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	s.mu.Lock()
	s.queue = queue
	s.mu.Unlock()
	s.enqueue(s.first...)
	return nil
}

// enqueue has objects reconciled. Before the controller starts it does nothing, because a
// controller reconciles all objects when it starts.
func (s *requestSource) enqueue(names ...types.NamespacedName) {
	for _, name := range names {
		s.add(name, 0)
	}
}

// enqueueLast lets all objects of enqueue go first.
func (s *requestSource) enqueueLast(name types.NamespacedName) { s.add(name, handler.LowPriority) }

func (s *requestSource) add(name types.NamespacedName, priority int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := reconcile.Request{NamespacedName: name}
	switch queue := s.queue.(type) {
	case nil:
	case priorityqueue.PriorityQueue[reconcile.Request]:
		queue.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, request)
	default:
		queue.Add(request)
	}
}
