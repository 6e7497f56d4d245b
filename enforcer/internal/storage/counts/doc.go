// Package counts stores what an enforcer has counted, in a folder or in PostgreSQL. So the counts survive the loss of
// every enforcer. All rows return by merging, so loading one twice changes nothing.
//
//	row                 is for                     merges by
//	usage record        see package record         the versions of its rows
//	record.Level        a counter without one      the lower level
//	hold                slots and reservations     its revision
//	hit count           see package hitcount       the higher total
//
// The only tokens that are added are Level.Unshared, which no other enforcer knows. They are added once for each start of the
// whole pool, which the hash seed tells, see gossip.Seed.AfterRestart. import.go reads the counts of earlier releases.
//
// The interfaces disk and file, in disk.go, are all that a kind of storage provides. bolt.go implements them for a folder, and
// database.go for PostgreSQL.
//
// # Files
//
// counts-2.db has the records, and counts-1.db the levels and holds. In place of envoyproxy/ratelimit, counts-3.db has the hit
// counts, in the same buckets as records. Each is a bbolt database with these buckets:
//
//	meta          seed                  the pool's hash seed
//	              origin                the time of the last write, and what was imported
//	              enforcers             the size of the pool, and whether it went on without this enforcer, see gossip.Node.AwaitVolumes
//	log           number of the write   the records that have changed since the write before
//	parts         number of the part    all records of this part, and the number of the last write in it
//	level-log     the same              for levels; in counts-1.db, log and parts have the counts of earlier releases
//	level-parts
//	holds         ID of the hold        the time of its last change, and the hold or its end
//
// Each write appends to the log, and writes some parts anew. Entries of the log that all parts contain are
// deleted. So a write takes time for what has changed, and not for all counts. Values have a checksum, because
// bbolt has none for its pages.
//
// # Files that are set aside
//
// Keys are valid for one value of the hash seed. When the pool gets another one, a file is renamed to
// NAME.seed-HASH, and it is used again if that seed returns. A damaged file is renamed to NAME.damaged. No such
// file is ever deleted or replaced. The name of a file contains the version of its format, so a release
// leaves the files of later ones alone.
//
// # Files that come late
//
// A file may become readable after the start, or be replaced. With the pool's hash seed, it merges. With another one, the rules of
// a start decide which counts stay, see earlier.go. An enforcer whose predecessor still has the locks starts from copies, see others.go.
// Meanwhile it writes further files, see left.go.
//
// # Volumes in PostgreSQL
//
// With a database, package dbsync stores the records, and a volume takes the place of counts-1.db. It is a row of
// sluice.volumes, with the buckets in sluice.volume_values.
// Each process writes a new volume, and reads all volumes of its pool. It deletes those whose levels it has stored again.
// A write is one transaction, and has an effect only if the volume has the write before. Otherwise the enforcer writes
// everything again, which also repairs a restore of the database.
//
// A database may still have volumes that release 0.3 has written or claimed. claimedLevelsAt keeps their counts from being
// added twice.
package counts
