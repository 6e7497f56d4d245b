package main

import "testing"

func TestTrafficIsSpreadByItsShares(t *testing.T) {
	load := traffic{share: demoShare}
	got := make([]int, len(demoShare))
	for i := range 1000 {
		got[load.pick(i)]++
	}
	for i, share := range demoShare {
		if got[i] != 10*share {
			t.Errorf("enforcer %d gets %d of 1000 requests, want %d %%", i, got[i], share)
		}
	}
}
