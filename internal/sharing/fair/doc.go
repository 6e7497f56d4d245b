// Package fair divides a capacity among its clients. It implements `algorithm: FairShare`.
//
// Each client has a class, with a weight and a minimum. One number, the water level, determines
// all shares:
//
//	share = max(minimum, weight × water level)
//
// At the guaranteed level, the shares of all active clients add up to the capacity. If some clients
// use less, the water level rises until the others use the rest. This is weighted max-min fairness.
// For example, three clients share 90 requests per second, so the guaranteed level is 30. If one
// asks for 10 only, the water level is 40. A client that asks for more than its share is held back, and
// any other client is free.
//
// Invariant: the water level is never below the guaranteed level. So an error of measurement can
// only change what is lent.
//
// # A rate
//
// Each client has an ordinary token bucket, which package gossip shares. All these buckets have the
// same size and refill. The share of a client determines the price of its requests: with twice the
// share, it pays half. So a new water level changes no counter.
//
// These buckets do not bound the sum, because each new client gets a full one. So a request must also pass
// the total bucket, an ordinary token bucket of the whole capacity. Clients with emptier buckets must leave
// more of it, see [Room]. The part that greedy clients leave to others is the reserve. While the total bucket
// is overdrawn, modest clients get their tokens from a bypass.
//
// A request that only the total bucket denies is unserved. Its client still pays, and the water level counts
// that as usage. So the total bucket refills until it no longer denies.
//
// One node owns the capacity, and sets the water level ten times a second:
//
//	Usage    node to owner   tokens per second, separately for clients that are held back
//	Sample   node to owner   hashes of some clients, from which the owner estimates their number
//	Level    owner to all    the water level
//
// Each message replaces the previous one, so nodes never repeat a lost one. A new owner continues
// from the last Level. A node without an owner uses the guaranteed level of the clients that it sees.
//
// # Requests in flight
//
// One node owns all slots of a capacity, see package hold. It knows each client exactly, so Slots
// needs no messages.
package fair
