// Package record counts long limits and budgets, such as a monthly quota, so that no message or restart counts a token twice.
// Nodes do not add to a shared total. Each process writes down how much it has charged itself, and the counter's level, which is
// the number of tokens left, is computed from those entries. Together they are the counter's record. A limit is long if it
// takes more than a minute to refill.
//
// For example, Alice has 1,000 tokens a month. Node a has charged her 30 today, and node b 20. They exchange their entries,
// and both find 950 tokens left. Node a charges 5 more, and sends "a: 35", which replaces "a: 30". If that message arrives
// twice, or the older one arrives after it, she still has 945.
//
// Copies of a record thus merge in any order and any number of times. So replicating a record, handing it over to a new
// owner, loading a file and restoring a backup are the same operation.
//
// # Prior art
//
// A record is a state-based CRDT (conflict-free replicated data type). Like a G-Counter, it has one entry for each writer, and a
// merge keeps the newer version of each entry. Like a delta-state CRDT, it normally travels as the entries that have changed.
// It differs in three ways:
//
//   - Entries belong to slices of time, so that usage can expire or refill.
//   - An entry can shrink, after a refund. So a version number decides the merge, not the larger count.
//   - Checkpoints replace old entries without an agreement among the nodes. That bounds the size, but can lose usage that
//     arrives very late, see Accuracy below.
//
// A CRDT converges, but cannot enforce a bound by itself. For that, sharing Exact adds package lease.
//
// # Entries
//
// Time is cut into slices of at most a day. For a bucket, a slice is a thirtieth of the time that it takes to refill. For a
// fixed window it is the window, and for a sliding window one of its steps. The record of a counter has four kinds of entries:
//
//	entry       says                                          merges by
//	cell        what one process has charged, refunded and    the higher version
//	            reserved in one slice
//	receipt     the real cost of a hold, or its new deadline  the first settlement, or the later deadline
//	checkpoint  the level after all cells before its cutoff   the lower level
//	reset       all entries that began earlier are void       the later time
//
// Only the process that has made a cell, its writer, changes it. After a restart it makes another one. Each entry carries
// its Rule: the rate of the limit when the tokens were used.
//
// For example, node a has used 30 tokens of a monthly quota today, and holds 50 for a request. Node b has used
// 20. The record has two cells, and 100 tokens count. The caller settles the hold at node b with a cost of 10.
// Node b adds a receipt, and 60 tokens count. When node a sees the receipt, it replaces the hold in its cell by
// 10 tokens. A receipt for a hold that its cell no longer lists is void, so a retry changes nothing.
//
// A cell that becomes empty before anyone else has seen it is dropped, so a denied request leaves no entry. See private.go.
//
// A replay computes the level of a counter by applying the entries of its record in order.
//
// # Checkpoints
//
// Old entries are replaced by a checkpoint, see compact.go. If such entries arrive again, the lower of the two
// levels counts: both describe the same usage. The level of a counter from before it had a record is a
// checkpoint too.
//
// # Accuracy
//
// Without refunds, windows are exact, and so is a bucket with one writer. With several writers, a bucket may be
// too strict by the refill of one slice. A cell does not say when within its slice a refund was made. So after a
// refund, a bucket may also be too lenient by that much, and tokens may leave a sliding window early.
//
// A checkpoint cannot tell new entries from repeated ones. So usage that first arrives after its checkpoint may be
// lost. And an old copy from before a refund or a settlement counts if it shows more usage than the checkpoint.
//
// # Replication
//
// The keepers of a record are the owner and the backup of its key (see ring.Table). A node gives each change of an entry a
// local sequence number, its stamp, so that it can send only what has changed after some stamp. Nodes exchange frames
// (packets) with these messages:
//
//	Entries  any node to the owner      changed entries
//	         owner to the backup        changed entries and grants
//	         owner to all               changed entries, if the counter is Gossip and its level has changed much
//	         a writer to all            the same, if neither the owner nor the backup answers
//	         owner to a writer          receipts for its holds
//	         owner to some              changed entries, if their copies have open holds and all are now settled
//	Ask      any node to the owner      like Entries; the owner answers with those that the node lacks
//	Ack      receiver to sender         a frame with Entries or an Ask has arrived
//	Query    to some or all enforcers   a receipt to keep, or a request for the whole record
//	Recall   owner to holders           a Query for the whole record, which also ends an allowance
//	Answer   receiver to sender         the answer to a Query or a Recall
//	Sync     any node to all enforcers  "Have you sent all that I need in this view?"
//	Synced   receiver to sender         "Yes."
//
// When the view changes, each node sends its records to their new keepers. This hand-over begins with bans, ends with the
// largest limits, and slows down if either side lacks CPU, see scan.go. Until all nodes have answered Sync, the owner of an
// Exact counter asks for its record before it grants. It waits up to a second for the answers, or three for a node that is still
// sending records. A node deletes a record that it does not keep only after the view has been stable for a while, and the
// owner has acknowledged all entries. A node that stops waits for such acknowledgements too, so a rollout keeps all usage.
//
// An owner also sends each peer that it meets the records that all nodes decide by: bans, much usage, and resets that the peer
// may have missed. A starting node has them when its Sync is answered.
//
// A database is one more copy, see database.go. Pools that share it may have different versions of a limit, see versions.go.
//
// # Decisions
//
// With sharing Gossip, each node decides by its own copy of the record, see Node.Take. The nearer the counter
// is to its limit, the sooner nodes send their changes. With sharing Exact, package lease decides, and reads
// and writes the record. Far from the limit, an enforcer admits a slow client by an allowance in the record, see allowance.go.
//
// A ban is a record too, see ban.go. A client's bill is the usage that a database reports for it; some entries count only
// there, and not against the limit, see bills.go and refund.go.
// crossings.go finds the clients that have reached a threshold of notifyAt. credits.go protects the records of prepaid credits, and
// unknown.go those that a later release has written. payers.go lets a cost move between a quota and its credits.
// future.go handles the entries that a wrong clock has dated, and leap.go those that it has ended.
//
// # Memory
//
// The records are divided by key into shards, each with its own lock; exported names call them parts. A record is active
// while it is in use, and a few seconds longer. Otherwise it is packed into bytes to save memory, see store.go. A periodic
// pass, the sweep, packs idle records, makes checkpoints, and deletes records that no longer count.
//
// # Driver
//
// Like the other protocols, this is a state machine without I/O. Its driver is the code that passes it the time, the view and
// the frames of peers, one call at a time. tuning.go lists the constants.
package record
