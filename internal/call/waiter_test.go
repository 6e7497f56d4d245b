package call

import "testing"

// Waiters are reused. An old wake-up would make the next request ask the owner of its counter
// twice.
func TestAWaiterForgetsEarlierWakeUps(t *testing.T) {
	w := &waiter{woken: make(chan struct{}, 1)}
	woken := func() bool {
		select {
		case <-w.woken:
			return true
		default:
			return false
		}
	}
	w.clear()
	for range 2 {
		w.Wake()
		w.Wake() // the earlier request waited for the same counter twice
		w.clear()
		if woken() {
			t.Error("woken by an earlier request")
		}
		w.Wake()
		if !woken() {
			t.Error("not woken")
		}
	}
}
