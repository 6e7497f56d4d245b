package account

import "github.com/sluice-dev/sluice/internal/limit"

// ExpireBatch is the maximum number of counters that Expire removes under one lock.
const ExpireBatch = expireBatch

// Has reports whether there is a counter for key.
func (s *Store) Has(key limit.Key) bool {
	sh := &s.shards[s.shardOf(key)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	_, e := sh.lookup(key)
	return e != nil
}

// ShardSize is the size of a shard in bytes.
const ShardSize = shardSize
