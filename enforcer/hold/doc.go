// Package hold keeps the holds of a pool. A hold is one of two things:
//
//   - tokens that a request has reserved before its cost was known. Its caller settles the hold with
//     the real cost.
//   - a slot: one of the requests in flight that a limit allows. The caller returns it.
//
// Both work at any node. A hold that is not settled in time ends by itself: its slot returns, or
// its tokens, unless it has Terms.StaysCharged or comes from a file, see Restore.
//
// # Roles
//
// Each hold has an owner and a backup among the nodes, like a counter (see ring.Table). The owner
// keeps the hold, ends it, and corrects the counters. The backup has a copy. So a hold survives the
// node that granted it.
//
// The ID of a reservation is random. The ID of a slot begins with that of its counter. So one node
// owns all slots of a counter, and can count them.
//
// # Messages
//
//	Ask     any node to the owner       make, settle or renew a hold, take a slot, or count slots
//	Answer  owner to that node          the result
//	Put     owner to backup, old owner  a hold in its latest revision
//	        to new owner
//	Ack     answer to Put               the revision that has arrived
//	Claim   new owner to all            "These are the owners in my view."
//	Confirm answer to Claim             "In mine too, and you have all my holds of your keys."
//
// A lost message is sent again, within a window and with backoff. Each has an effect once: a hold has a revision, and an ended hold
// remembers the Ask that ended it. The owner grants a hold when the backup has confirmed it. So a
// crash neither loses a hold, nor leads to more requests in flight than a limit allows.
//
// # Waiting
//
// The owner of slots, or of a token bucket with exact sharing, also has their queue. Package queueing explains its parts.
// Three kinds of Ask may wait there:
//
//	Take     for a slot
//	Reserve  for tokens, which the owner takes from its Buckets; the short hold lets a Settle refund them
//	Count    for either; the owner keeps them for a later Take or Reserve with the same ID
//
// A request uses Count if it still has to wait at another limit. Kept tokens are not charged yet, and no refill replaces
// them. So the rate holds when the requests pass, however long they are held up. These are the messages:
//
//	Wait    any node to the owner  an Ask that may wait
//	Queued  answer to Wait, Poll   "It has a place", and an epoch that grows when the owner forgets the node's Asks
//	Turn    owner to that node     "Ask again": its turn has come, or it has lost its place
//	Poll    node to the owner      one message for all its queued Asks
//
// The owner serves only an Ask that has come again. So a node that has crashed gets nothing. A queue is neither copied nor
// stored: after a change of the pool or of the epoch, the nodes repeat their Asks. A Settle removes one.
//
// # Changes of the owner
//
// Each node with a hold sends it to the present owner, and the owner to the present backup. Another
// node deletes its copy when the owner has acknowledged it in the present view. A new owner grants no
// slots and ends no expired hold until all other nodes have confirmed its Claim. By then it has all
// holds of its keys, and no other node acts as their owner. After a pause, it claims its keys again.
//
// # Without the owner
//
// A node that cannot reach the owner may keep a hold itself, see GrantAlone. The owner gets it later.
// Until then it answers a Settle with Unknown. A Renew tells whether that is final, see search.go.
//
// # Driver
//
// Like packages gossip and lease, this is a state machine without I/O. Time, random numbers and
// frames are arguments, and frames leave through an Outbox.
package hold
