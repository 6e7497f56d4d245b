// Package poolcache is where the reconcilers and the collector exchange their results. Each method that stores one returns the
// objects whose status has other inputs now, and its caller enqueues them.
package poolcache
