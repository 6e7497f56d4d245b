// Package collect polls the enforcers of each pool, stores what package observe makes of their reports, and enqueues the pools and
// policies whose status changes.
package collect
