// Package counts stores what an enforcer has counted, in a folder or in PostgreSQL. So the counts survive the loss of
// every enforcer. In a folder, a Store has two files, and a Recovery moves data between them and the engine.
//
// # Records
//
// counts-2.db has all usage records that the enforcer has in memory, see package record. Loading them is a merge,
// so it needs no knowledge of the rest of the pool. The engine has their only copy in memory.
//
// # Counts
//
// counts-1.db is for counters without records: some limits never have any, and no limit has records in a pool
// with an earlier release. Each enforcer stores only the tokens that its own clients have used. After a restart of the whole
// pool, each charges its tokens again, and the owners of the counters add them up. If other enforcers went on, they
// still have all counts, and the restarted one charges nothing. The pool's hash seed tells both cases apart, see
// gossip.Seed.AfterRestart.
//
// When a limit gets records, its counts are imported, see migrate.go. They stay in the file until they end, so
// that an earlier release finds them after a rollback.
//
// # Files
//
// Each file is a bbolt database with four buckets:
//
//	meta   seed                  the pool's hash seed
//	       origin                in counts-2.db: the time of the last write, and what was imported
//	log    number of the write   what has changed since the write before
//	parts  number of the part    all counts or records of this part, and the number of the last write in it
//	holds  ID of the hold        in counts-1.db: the time of its last change, and the hold or its end
//
// Each write appends to the log, and writes some parts anew. Entries of the log that all parts contain are
// deleted. So a write takes time for what has changed, and not for all counts. Values have a checksum, because
// bbolt has none for its pages.
//
// # Files that are set aside
//
// Keys are valid for one value of the hash seed. When the pool gets another one, a file is renamed to
// NAME.seed-HASH, and it is used again if that seed returns. A damaged file is renamed to NAME.damaged. No file
// with counts is ever deleted or replaced. The name of a file contains the version of its format, so a release
// leaves the files of later ones alone.
//
// # Volumes in PostgreSQL
//
// With a database, package dbsync stores the records, and a volume takes the place of counts-1.db. It is a row of
// sluice.volumes, with the buckets in sluice.volume_values. Each token is in one volume, and never moves to another.
//
// The pods of a Deployment have no stable names. So an enforcer claims a free volume of its pool by an advisory lock, which
// ends with its connection. It does so only while it has no counts: at its start, and when the pool gets another seed.
// Otherwise it begins a new volume. A volume with another seed is set aside by leaving it free.
//
// A write is one transaction. It has an effect only if the volume still has the claim and the last write. After an error,
// the enforcer connects again, locks its volume, and writes everything. That also repairs a restore of the database. If another
// enforcer has claimed the volume in the meantime, the first one drops its counts and begins a new volume.
//
// # Spare volumes
//
// A rollout or a scale-down leaves more volumes than enforcers. Each enforcer visits the volumes of its pool, and makes
// those spare that stay free, see spares.go:
//
//	the volume has                     the enforcer
//	only counts that have ended        deletes it
//	the pool's seed                    deletes its holds, because the pool has them
//	that seed from before a restart    gives it the pool's seed, and then charges its holds and shared counts
//	other keys                         keeps it, in case the pool returns to them
//
// That is what an enforcer would do that claims the volume and stops again. So a later claim charges only the Local counts.
package counts
