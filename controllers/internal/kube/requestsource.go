package kube

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// RequestSource lets other parts of the manager enqueue objects of a controller. It is safe for
// concurrent use, and never blocks.
type RequestSource struct {
	First []types.NamespacedName // are enqueued when the controller starts

	mu    sync.Mutex
	Queue workqueue.TypedRateLimitingInterface[reconcile.Request] // nil before the controller starts
}

// Start implements source.Source.
func (s *RequestSource) Start(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	s.mu.Lock()
	s.Queue = queue
	s.mu.Unlock()
	s.Enqueue(s.First...)
	return nil
}

// Enqueue has objects reconciled. Before the controller starts it does nothing, because a
// controller reconciles all objects when it starts.
func (s *RequestSource) Enqueue(names ...types.NamespacedName) {
	for _, name := range names {
		s.add(name, 0)
	}
}

// EnqueueLast lets all objects of enqueue go first.
func (s *RequestSource) EnqueueLast(name types.NamespacedName) { s.add(name, handler.LowPriority) }

func (s *RequestSource) add(name types.NamespacedName, priority int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := reconcile.Request{NamespacedName: name}
	switch queue := s.Queue.(type) {
	case nil:
	case priorityqueue.PriorityQueue[reconcile.Request]:
		queue.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, request)
	default:
		queue.Add(request)
	}
}
