// Package checkpoint keeps the usage records of a pool without storage in Secrets, so that they outlive all its enforcers.
// Limits without records are not saved. (Package record also calls a kind of entry a checkpoint.)
//
// # Saving
//
// Each Secret has a fixed range of the keys, as a compressed file of package backup. An enforcer reads a Secret, merges its own
// records into it, and writes the result unless another enforcer was faster. So the pool needs no leader, and an enforcer with an
// empty table deletes nothing. The enforcers take turns, within a budget of writes and bytes, see save.go.
//
// # Restoring
//
// An enforcer starts with the hash seed that it would have without Secrets. If it finds a running pool, it gets the seed and the
// records from there, and waits for no Secret. Otherwise it gives the pool the stored seed, and restores all records like a backup.
// Meanwhile the pool waits for it as for a volume, see restore.go.
//
// A running pool merges the Secrets again when it may lack some of their records: after enforcers have gone, see departures.go, and
// when the Secrets come late or someone has restored them, see late.go.
//
// # Copies
//
// An enforcer also keeps each file that it has merged in its journal. It continues these copies while the API server is down, and
// restores them too if its container restarts.
package checkpoint
