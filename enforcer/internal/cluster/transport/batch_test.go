package transport

import (
	"testing"
	"time"
)

func TestOnlyDenseDatagramsAreBatched(t *testing.T) {
	for gap, want := range map[time.Duration]bool{100 * time.Microsecond: true, time.Millisecond: false, time.Second: false} {
		var d driver
		now := time.Unix(1000, 0)
		for range 20 {
			now = now.Add(gap)
			d.datagrams++
			d.planBatch(now)
		}
		if batches := now.Before(d.batchUntil); batches != want {
			t.Errorf("with a datagram every %v, batching is %v, want %v", gap, batches, want)
		}
	}
}
