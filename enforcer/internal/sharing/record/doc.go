// Package record counts long limits and budgets in a way that is safe to repeat: it records who used what,
// and computes the level of a counter from that. Copies of a record merge in any order and any number of
// times. So a backup, a hand-over, loading a file and restoring a backup are the same operation.
//
// # Entries
//
// Time is cut into slices: a thirtieth of the time in which a bucket refills, or a window or its step, and at
// most a day. The record of a counter has four kinds of entries:
//
//	entry         says                                            merges by
//	cell        what one process has charged, refunded and      the higher version
//	            reserved in one slice
//	receipt     the real cost of a hold, or its new deadline    the first settlement, or the later deadline
//	checkpoint  the level after all cells that began earlier    the lower level
//	reset       all entries that began earlier are void            the later time
//
// Only the process that has made a cell changes it. After a restart it makes another one.
//
// For example, node a has used 30 tokens of a monthly quota today, and holds 50 for a request. Node b has used
// 20. The record has two cells, and 100 tokens count. The caller settles the hold at node b with a cost of 10.
// Node b adds a receipt, and 60 tokens count. When node a sees the receipt, it replaces the hold in its cell by
// 10 tokens. A receipt for a hold that its cell no longer lists is void, so a retry changes nothing.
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
// lost. And an old copy from before a refund or a settlement counts if it has more tokens than the checkpoint.
//
// # Replication
//
// The keepers of a record are the owner and the backup of its key (see ring.Table).
//
//	Entries     any node to the owner       changed entries; the owner answers with those that the node lacks
//	         owner to the backup         changed entries
//	         owner to all                changed entries, if the counter is Gossip and its level has changed much
//	         owner to a writer           receipts for its holds
//	         owner to some               changed entries, if their copies have open holds and all are now settled
//	Ack      answer to a frame of Entries
//	Query    to some or all enforcers    a receipt to keep, or a request for the whole record
//	Answer   answer to a Query
//	Sync     any node to all enforcers   "Have you sent all that I need in this view?"
//	Synced   answer to Sync
//
// When the view changes, each node sends its records to their new keepers. Until all have answered Sync, the
// owner of an Exact counter asks for its record before it grants. A node deletes a record that it does not keep
// only after the view has been stable for a while, and the owner has acknowledged all entries.
//
// A database is one more copy, see database.go. Pools that share it may have different versions of a limit, see versions.go.
//
// # Decisions
//
// With sharing Gossip, each node decides by its own copy of the record, see Node.Take. The nearer the counter
// is to its limit, the sooner nodes send their changes. With sharing Exact, package lease decides, and reads
// and writes the record.
//
// A ban is a record too, see ban.go. Some entries are only for the bill, see bills.go. For notifyAt, see crossings.go.
//
// # Memory
//
// A record is an object while it is in use, and a few seconds longer. Otherwise it is packed, see store.go.
//
// # Driver
//
// Like the other protocols, this is a state machine without I/O. tuning.go lists the constants.
package record
