// Package counts stores on disk what the clients of an enforcer have used. So their counts survive the
// loss of every enforcer.
//
// Each enforcer stores only the tokens that its own clients have used. After a restart of the whole pool,
// each charges its tokens again, and the owners of the counters add them up. So no token counts twice,
// even if the enforcers stop at different times. If other enforcers went on, they still have all counts, and
// the restarted one charges nothing. The pool's hash seed tells both cases apart, see
// gossip.Seed.AfterRestart. Recovery has these steps, and Store has the counts.
//
// # File
//
// The file is a bbolt database with four buckets:
//
//	meta   seed                  the pool's hash seed, with which the counts are charged
//	log    number of the write   the counts that changed since the write before
//	parts  number of the part    all counts of this part, and the number of the last write in it
//	holds  ID of the hold        the time of its last change, and the hold
//
// Each write appends to the log, and writes some parts anew. When that has covered all parts, earlier
// entries of the log are deleted. So a write takes time for what has changed, and not for all counts.
//
// Each value begins with a checksum, because bbolt has none for its pages. The name of the file contains
// the version of the format: another version uses another file, and leaves this one alone.
package counts
