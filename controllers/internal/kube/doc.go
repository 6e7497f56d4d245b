// Package kube has what all reconcilers need of Kubernetes: a cache that survives bad objects and missing kinds, predicates,
// request queues, and the writing of conditions, statuses and events. It knows no reconciler.
package kube
