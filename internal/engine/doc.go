// Package engine is one node of a pool. It finds the limits of a request, decides it by their counters, and shares the usage
// with the other nodes.
//
// It has no goroutines, clock or I/O, a design known as sans-I/O. A driver provides the time, the frames of peers and the
// policies, and calls Tick. So the same pool can run on a network, or in a deterministic simulation with virtual time.
// The engine never blocks either: if another node has
// to answer first, a method says that the request waits, and wakes its caller to try again. Package call does that waiting.
//
// Package call uses Engine for all front ends: DecideAtOnce, and Decide for a request that may wait.
// It uses Reserve instead if the request takes holds. The other kinds of caller use Driver, Storage and Inspector.
//
// Three packages share the counts of tokens. Package gossip shares estimates for short rates, and package lease makes a limit exact.
// Package record stores the usage of long limits, such as a monthly quota, as one entry for each process that has charged it.
// Those entries are the counter's record. Slots are in package hold, and the shares of a capacity in package fair.
//
// # An example
//
// Alice may send 10 requests a second with sharing Gossip, and 1,000 a month with sharing Exact. Her request takes these steps:
//
//  1. core.match finds both limits, and hashes her key for each. Each result is a match.
//  2. core.gather gives each match to the backend for its kind of limit, see backend.go.
//  3. This node has not leased any of her monthly tokens yet. So the backend for Exact asks the counter's owner, which is the one
//     node that keeps her count. Decide returns true, which means that the request waits.
//  4. The owner's answer arrives in Receive, which wakes the caller. The request begins again at step 1.
//  5. Now both backends take a token. If the second had denied, the first would have undone its charge.
//
// core.decideMatches chooses between this path and two shortcuts for requests that need only the counters in the store.
//
// # A small limit
//
// If Alice's limit of 10 requests a second leaves the field sharing unset, the key's owner approves each request before it takes
// any tokens, see approval.go. That needs a caller that keeps the questions between attempts, in Attempt.Questions.
//
// # A queued request
//
// A request with a Turn may wait at limits with the field wait. That happens between steps 2 and 3, in wait.go. It waits in
// this node's line for a bucket that each node counts itself. For a slot or an Exact bucket, it waits in the queue of the
// owner, which package hold keeps. Whenever it is woken, it begins again at step 1, and its Turn remembers how far it has come.
//
// A request does not wait if a limit without a queue would deny it anyway. It queues for Exact tokens only after their bucket
// has denied it, or at once if it has several shared limits with queues. If another request takes its tokens after its turn, it
// may wait again.
//
// # Credits
//
// If Alice's monthly quota has no room, its backend turns to her prepaid credits, see credits.go. If she reserves an estimate,
// the real cost chooses between the two again, see payment.go.
//
// # Trials
//
// The limits of a policy in mode Shadow take the same steps, but their denial ends only their own part of the request, see trial.go.
//
// # Reservations
//
// Reserve decides a request whose cost or end is not known yet. The Reservation then has any of these kinds of hold:
//
//	kind           for                                  kept by         if it expires             a later settlement
//	token hold     its limits without records           package hold    its tokens return (1)     changes nothing
//	response hold  one such limit with a response cost  package hold    its tokens stay charged   changes nothing
//	ticket         one limit with records               package record  its tokens return (1, 2)  counts (3)
//	bill           billed usage that no counter keeps   package record  as a ticket               as a ticket
//	slot           one limit on requests in flight      package hold    it returns                changes nothing
//
//	(1) They stay charged with Reservation.KeepsEstimate.
//	(2) They also stay charged if the limit has a response cost. A ResponseHold then describes the ticket.
//	(3) Up to record.SettleTime after the reservation.
//
// Some charges are final, and get no hold: those with sharing Local, and those whose cost comes from the limit or a descriptor.
//
// Each hold is open at first, and a renewal moves its deadline. It is settled by the first settlement, which replaces the
// estimate by the real cost, or returns the slot. At its deadline, an open hold expires. Only a ticket or a bill can still go
// from expired to settled. Without one, a late settlement of tokens gets call.ErrHoldExpired. After about a minute the
// owner forgets the hold, and the error is call.ErrHoldUnknown.
//
// A settlement may arrive at any node. For the holds that package hold keeps, call.Update calls AskHold: the hold's owner ends it, and
// corrects the counters. For the others it calls Pay, which adds a receipt to the record, and waits until a second node has it.
// If a limit loses its records, its open tickets become token holds, see moved.go.
//
// # Locks
//
// core.mu guards the protocols, and methods that end in Locked need it. The store, the leases and the records have locks of
// their own, so a decision without holds or slots does not take it.
package engine
