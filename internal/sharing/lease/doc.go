// Package lease shares counters exactly: all nodes together never admit more than one limiter would, however requests are
// spread over them. One node keeps the count, and lends tokens to the others before they may admit anything. This implements
// `sharing: Exact`.
//
// For example, Alice has 100 tokens, and node A keeps her count. Her requests arrive at node B, which asks A and gets 10
// tokens. B can now admit 10 requests on its own, and A has 90 for everyone else. Alice stops after 7 requests, so B reports
// 7 tokens as used and returns 3. Without refill, A then has 93.
//
// # Prior art
//
// These are leases with recall, as in the caches of distributed file systems: the holder acts alone for a fixed term, the owner
// can ask for the lease back, and a crashed holder only costs a wait (Gray and Cheriton, 1989). Dividing a count so that the
// parts can never exceed a bound is known as escrow, or as a bounded counter. This package differs in three ways:
//
//   - A lease covers some of a counter's tokens, not a whole object, so many nodes can use one counter at once.
//   - The owner treats the tokens of an expired lease as used, because it cannot know better.
//   - The owner is not elected by consensus, and its backup is updated asynchronously. So a crash or a network partition can
//     admit too much, see the exceptions below.
//
// # Roles
//
// Each key has one owner among the nodes (see ring.Table). The owner keeps the ledger of the
// counter and grants leases: tokens that another node may use without asking again. A second
// node, the backup, holds a copy of the ledger.
//
// A node asks the owner when a request needs tokens that the node does not hold. The request waits for the answer, and requests
// that wait together share one Ask. The Ask also says how many tokens a second the client has recently needed at this node. If
// that predicts more requests before the next Ask, the node is busy: it gets tokens in advance, so most of its requests need
// not wait. The node keeps its side of a lease in a holder. The owner keeps the other side in a balance, one for each node in
// the ledger.
//
// Leased tokens may lie unused at one node while a request needs them at another. So the owner recalls them before it denies a
// client. The request waits for that, at most 250 ms, and is denied if the tokens come later. Once a denial finds the client's
// tokens used up, the owner recalls nothing for a second, so a flood gets its answers at once. See recall.go.
//
// # Why it is exact
//
// The owner grants only tokens that are left:
//
//	left = burst - used - leased
//
// A leased token becomes used when the owner receives the report, which is never before its
// use. Until then it occupies its place in the bucket, and refill cannot replace it. So in any
// time t all nodes admit at most burst + rate × t tokens.
//
// For example, a limit allows 100 tokens per second with a burst of 100. The owner leases 80
// tokens to node B, and 20 are left. 100 ms later still 20 are left: no token is used, so there
// is nothing to refill. All nodes together can admit 100 tokens at once, as one limiter would.
// If the owner had charged the 80 tokens when it granted them, 10 would be refilled by now, and
// 110 could be admitted.
//
// A tight bucket, whose burst is below one token plus 15 ms of its rate, would lose much of its refill that way. So its owner
// leases only the tokens that requests are waiting for, and charges them as of the Grant once they are reported. A single
// limiter could have decided these requests at that moment.
//
// A lease ends after Term (one second), or with the window of the limit. Tokens that are still leased then count as used.
// For a counter with a record, these lapsed tokens count only until the record shows the real usage, see forgiveLapsed.
// The lease ends first at the node that holds it: that node counts from when it sent the Ask, the owner from when it
// received it. No clocks are compared. For a slow client that is far below its limit, a node may get a long lease instead: a
// few tokens for ten seconds, see long.go. With a quota it gets an allowance for up to a day, see allowance.go.
//
// Exceptions, in which more may be admitted:
//   - The owner crashes: the backup does not know the grants of the last few milliseconds.
//   - The owner is cut off: it grants for about 350 ms more, until package gossip notices it.
//   - Others wrongly declare the owner down: it grants until their notice arrives, see depose.
//   - A node cannot reach the owner: it decides standalone, as OnUnreachable says. By default it admits its share of the
//     limit; it can also deny or admit everything. The owner charges these tokens later, but at most those that are left.
//     The same happens while the owner does not know the count, see unknown.go.
//   - A client gets a refund: tokens return when the owner receives the report. A window that
//     began in the meantime then has the refunded tokens on top.
//   - A node does not confirm a new owner within a second, or a frozen one within ten (see below).
//
// A limit that takes more than a minute to refill, such as a monthly quota, keeps its used tokens in a usage record instead of
// the ledger, see recorded.go. A counter has a record if its rule, a *record.Rule, is not nil. Requests that wait their turn
// get their tokens from the ledger itself, see wait.go.
//
// # Messages
//
//	Ask       node to owner          what the lease was used for, and what is needed
//	Grant     owner to node          tokens, an allowance, or how long to deny
//	Recall    owner to node          "Return your unused tokens." The answer is an Ask.
//	Copy      owner to backup        used and leased tokens of one ledger
//	Handover  old to new owner       the same, for the node that takes over
//	Claim     new owner to all       "I own these partitions. Do you still act as their owner?"
//	Confirm   all to new owner       "No, and I have reported what I admitted standalone."
//
// Counts in Ask and Grant are cumulative, so a repeated or late message changes nothing. A lost
// Ask, Recall or Claim is repeated. Frames with a Copy or Handover are acknowledged, and sent again if
// lost. Senders limit how many messages are unanswered (the send window), and back off.
//
// # Changes of the owner
//
// Keys belong to partitions (see ring.Partition). For each partition a node is in one of four
// states:
//
//	state    answers Asks   confirms Claims   its ledgers are
//	foreign  no             yes               copies, if it is the backup
//	awaited  later          no                received from the old owner, or copies
//	owned    yes            no                the authoritative ones
//	leaving  no             no                on their way to the new owner
//
//	from            to       when
//	foreign         awaited  a new view of the pool makes this node the owner
//	awaited         owned    every reachable node has confirmed, or a second passes without a Handover
//	owned           awaited  this node was frozen, or learns that it counts as down, so another one may have taken over
//	awaited, owned  leaving  a new view names another owner
//	foreign         leaving  the old owner is gone, this node was its backup, and a third node is
//	                         the new owner; or a Handover arrived that belongs to another node
//	leaving         foreign  the new owner has acknowledged all ledgers
//	leaving         awaited  a new view makes this node the owner again
//	any             foreign  this node may be in a minority partition of the network
//	any             owned    this node is the owner, and the pool has agreed on another hash seed:
//	                         all counters start from zero
//
// Invariant: a node confirms a Claim only while each of its partitions is in the state foreign there, and
// it knows the sender as their owner. So two nodes that reach each other never own a key at the
// same time, even if they receive their views in a different order. A node in a minority
// partition confirms nothing.
//
// A rollout is a series of such changes, and resets no count: new nodes adopt the pool's hash seed. A node that stops reports
// its usage, returns its unused tokens and hands its ledgers over. Its driver waits until the others have acknowledged that.
// Allowances are void in a new view, so a quota's next request asks the new owner, which first collects the record.
//
// # Driver
//
// Like package gossip this is a state machine without I/O. Its caller, the driver, passes in the time and the frames
// (batches of messages) of other nodes, and frames leave through an Outbox. Flush sends the messages that requests wait for.
// Other work is batched in rounds, which Tick runs, and a periodic sweep returns unused tokens and removes idle counters.
// tuning.go lists every constant with its reason.
package lease
