// Package dbsync keeps a copy of the usage records in PostgreSQL. The copy survives the loss of all enforcers, shares the
// limits with scope Global between pools, and is the source of the usage view. No request waits for it.
//
// # Sessions
//
// A session lasts from a connection to its first error, or until the hash seed or the list of Global limits changes.
// It has three loops, each with a connection of its own:
//
//	write    every 250 ms, writes the rows that have changed
//	poll     every 250 ms, reads the changed rows of Global limits, for the keys that this enforcer owns
//	tend     sends a heartbeat every second, compares records, and writes the names of clients
//
// One enforcer of the pool also runs the cleanup, on another connection and outside the sessions. Each enforcer migrates an
// outdated schema in the same way, so a failed migration ends no session.
//
// A session begins with a comparison of all records that the enforcer owns: it reads the rows of the database, and
// writes those that the database lacks. It does the same for keys that it begins to own. Rows merge in any order, so this
// one step recovers from an outage, a failover, a restore and the crash of another owner. Nothing is queued between
// two sessions.
//
// A poll asks for the transactions that its last snapshot did not see. A timestamp or a sequence would miss a late commit.
//
// The write loop and the comparison also insert the crossings of notifyAt, for the keys that the enforcer owns. The
// database keeps the first row of each, so a crash or an outage only delays it.
//
// # Spaces and seeds
//
// A row belongs to one or more spaces: that of its pool, or for a Global limit the one that all pools with the same hash
// seed share. Keys are valid for one seed, so only such pools count together. seed.go and earlier.go say when a pool
// takes another seed.
//
// An enforcer that could not read all records at its start, or whose seed has changed, lacks records, see record.Node.Lacking.
// That ends when the heartbeats show that all enforcers have compared theirs, under the seed that the pool keeps.
//
// # Progress
//
// Each heartbeat says until when the pool has written all its rows. Package record replaces rows by a checkpoint only
// after that time, see record.Stored.
package dbsync
