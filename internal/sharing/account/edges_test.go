package account_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/account"
)

func TestSweepVisitsNoCounterTwice(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	for i := range uint64(3) {
		takeN(s, start, key(i), ref, 20)
	}
	for k, times := range collect(sweep(s), start, 100, true) {
		if times > 1 {
			t.Errorf("Sweep visited %v %d times in one call", k, times)
		}
	}
}

// Then the fields that each decision reads are on the same cache lines in all shards.
func TestAShardIsWholeCacheLines(t *testing.T) {
	if rest := account.ShardSize % 64; rest != 0 {
		t.Errorf("a shard has %d bytes, %d more than whole cache lines", account.ShardSize, rest)
	}
}
