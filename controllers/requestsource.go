package controllers

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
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
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue == nil {
		return
	}
	for _, name := range names {
		s.queue.Add(reconcile.Request{NamespacedName: name})
	}
}
