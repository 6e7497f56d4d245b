// Package hitcount counts hits in fixed windows, as envoyproxy/ratelimit does in Redis. A hit count only grows,
// even above its limit, and ends with its window.
//
// # Roles
//
// Each hit count has an owner, which adds the hits of all nodes in one order. So parallel calls get
// different totals, and exactly as many as the limit are within it. All other nodes keep a copy, so one
// surviving node is enough. That suits the few replicas of a gateway's limiter.
//
// # Messages
//
//	Add     node to owner   hits, and the total that the node knows
//	Sum     owner to node   the total with these hits
//	Copy    to all nodes    a total that has changed
//	Fetch   to a new peer   "send your hit counts from this position"
//	Page    the answer      the next position; the same frame has the Copies
//
// An Add can have a cap: another hit count, above whose total the owner adds nothing. A marked Copy of that hit count
// stands directly before the Add.
//
// Invariant: a node merges totals by taking the higher one. So copies may arrive late or twice.
//
// A node has one Fetch in flight for each peer, and repeats it with backoff.
//
// A node never repeats an Add. Without an answer in time, it adds the hits to its copy and sends that to
// all. Hits that other nodes add at the same moment can then be lost.
//
// # Storage
//
// A hit count is lasting if its window is longer than a minute. A storage keeps each node's copy of those, and restores it by
// the same merge. Refunds are hit counts of their own, so an old file undoes none.
//
// Like package gossip, this is a state machine without I/O.
package hitcount
