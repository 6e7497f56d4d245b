package waiting

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

func TestANamespaceLeavesRoomForTheRequestsOfOthers(t *testing.T) {
	plan := &room.Plan{}
	table := NewTable(plan)
	rule := Rule{UpTo: limit.Second, Requests: MaxRequests}
	plan.SetLimits(map[uint64]room.Claim{1: {Namespace: "flood"}, 2: {Namespace: "flood"}, 3: {Namespace: "shop"}})
	table.SetRules(map[uint64]Rule{1: rule, 2: rule, 3: rule})
	admitted := func(id uint64, requests int) (n int) {
		for range requests {
			turn := &Turn{MaxWait: limit.Second}
			if table.AwaitSlot(limit.Instant(limit.Hour), turn, id); turn.Waits() {
				n++
			}
		}
		return n
	}
	if n := admitted(1, MaxRequests) + admitted(2, MaxRequests); n < MaxRequests || n > MaxRequests*5/4 {
		t.Errorf("%d requests of one namespace wait, want about %d", n, MaxRequests)
	}
	if n := admitted(3, 1000); n != 1000 {
		t.Errorf("%d of 1000 requests of another namespace wait", n)
	}
}
