// Package hold remembers what running requests have reserved, so that any node of a pool can correct it or give it back when
// they finish. What it remembers is a hold, which is one of two things:
//
//   - tokens that a request has reserved before its cost was known. Its caller settles the hold with
//     the real cost.
//   - a slot: one of the requests in flight that a limit allows. The caller returns it.
//
// For example, a request reserves 500 tokens at node A, which charges them and has the hold stored at its owner, node B. The
// real cost is 120, and the caller reports that to node C. C asks B to settle the hold. B ends it, and hands its engine a
// Correction of -380 tokens. If the caller settles again, nothing changes.
//
// A hold is open until it is settled or expires. If it expires, its slot returns. So do its tokens, unless it has
// Terms.StaysCharged or comes from a file, see Restore. An ended hold is remembered for a while, to recognize late messages.
//
// A slot that is settled as Abandoned may stay open, see SetKeepAbandoned. It is then copied and stored like any other, but no
// Settle or Renew changes it.
//
// # Prior art
//
// Slots are a distributed semaphore whose permits expire unless they are renewed. A hold of tokens works like the authorization
// and capture of a card payment. Both use primary-backup replication: the owner answers once its backup has a copy. Unlike a
// store that is built on consensus, this package keeps granting in a network partition if the limit says so, see "Without the owner".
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
// A lost message is sent again with backoff, and only so many messages to a peer may be unanswered (its window). A repeated
// message has no further effect: a hold has a revision, which each change raises, and an ended hold remembers the Ask that
// ended it. The owner grants a hold when the backup has confirmed it. So a crash neither loses a hold, nor leads to more
// requests in flight than a limit allows.
//
// A request may overtake the return of the slot that it is going to reuse. So a node can repeat an Ask that has got Full for a
// few milliseconds, see overtaken.go.
//
// A request may have the ID of an earlier one, so a Take for a slot that has returned is either new or late. The owner answers
// it with Settled, and grants it only if the asker replies that it is still wanted. The owner cannot tell two kinds of late
// duplicate from new Asks, so they can keep a slot taken for longer:
//
//   - a copy of that reply, if it arrives at least lateTime after the slot has returned again;
//   - an old Renew, if it arrives after a later one or after a change of the owner. The owner remembers only the last Renew.
//
// # Waiting
//
// The owner of slots, or of a token bucket with exact sharing, also has their queue. Package queueing explains its parts.
// Three kinds of Ask may wait there:
//
//	Take     for a slot
//	Reserve  for tokens, which the owner takes from its Buckets; the short hold lets a Settle refund them
//	Keep     for either; the owner keeps them for a later Take or Reserve with the same ID
//
// A request uses Keep if it still has to wait at another limit. Kept tokens are not charged yet, and no refill replaces
// them. So the rate holds when the requests pass, however long they are delayed. These are the messages:
//
//	Wait    any node to the owner  an Ask that may wait
//	Queued  answer to Wait, Poll   "It has a place", and an epoch that grows when the owner forgets the node's Asks
//	Turn    owner to that node     "Ask again": its turn has come, or it has lost its place
//	Poll    node to the owner      one message for all its queued Asks
//	Load    owner to all           how busy a shared limit is; once a second, if a request can have several
//	Cost    any node to the owner  the estimate and the real cost of a request at a shared rate
//	Loss    owner to another       from a slot's owner to the owners of the request's shared rates: its caller has left
//
// A Cost or Loss is sent twice. It has a number, by which the owner ignores a duplicate.
//
// After Queued, the asking node (the asker) parks its Ask: it stops resending it. When the Ask's turn comes, the owner calls
// it with a Turn, and serves it only when it arrives again. So a node that has crashed gets nothing. A queue is neither
// copied nor stored: after a change of the pool or of the epoch, the nodes repeat their Asks, see wait_rebuild.go. A Settle
// removes an Ask from its queue.
//
// Package queueing lists the stages of the whole request. At each owner, its Ask has a status:
//
//	status     the Ask
//	gone       is not in the queue: it is new, or has left
//	inLine     waits in its client's line
//	called     has been sent a Turn; its slot or tokens are set aside
//	kept       is a Keep that has got Done; its slot or tokens stay set aside
//	pushedOut  has lost its place, and has been sent a Turn so that it fetches that answer
//
//	from       to         when
//	gone       inLine     others are ahead of it, too little is free, or it returns during a takeover; it gets Queued
//	gone       kept       a Keep need not wait; a Take or Reserve would be granted without entering the queue
//	inLine     called     it is next, and its slot or tokens are free
//	inLine     pushedOut  the queue overflows, the bucket can never cover its cost, or its hold arrives from another node
//	called     gone       a Take or Reserve arrives again, and is served
//	called     kept       a Keep arrives again
//	called     inLine     it arrives again, but too little is free after all, for example because the limit has shrunk
//	kept       gone       a Take or Reserve collects what was kept, keepTime is over, the asker is unreachable, or its
//	                      hold arrives from another node
//	pushedOut  gone       it arrives again, and gets PushedOut
//	any        gone       a Settle cancels it, the asker leaves a Turn unanswered for callTime, or the owner drops its queue
//
// A new Ask gets PushedOut at once if a full queue picks it as the one to drop, or if its tokens would come too late. The
// owner does not time out an Ask in line: the asker cancels it. A caller that repeats its Ask without Wait has stopped waiting,
// so it gets its result at once.
//
// A Count never waits. But a Keep is encoded as a Count with Ask.Wait, and Do accepts that form too.
//
// # Changes of the owner
//
// Each node with a hold sends it to the present owner, and the owner to the present backup. Another
// node deletes its copy when the owner has acknowledged it in the present view. A new owner grants no
// slots and ends no expired hold until all reachable nodes have confirmed its Claim, or a deadline
// passes (see pool.TakeoverDeadline).
// A node that has confirmed has handed over its holds of those keys, and no longer acts as
// their owner. The holds of any other node may still be missing. After a freeze, an owner claims its
// keys again. So does an owner that others have wrongly declared down: the new owner tells it by an empty Claim.
//
// # Without the owner
//
// A node that cannot reach the owner may grant a hold alone and keep it, see GrantAlone. The owner gets the hold later, and
// until then answers a Settle with Unknown. A Renew tells whether that answer is final, see search.go.
//
// # Driver
//
// Like packages gossip and lease, this is a state machine without I/O. Time, random numbers and
// frames are arguments, and frames leave through an Outbox.
package hold
