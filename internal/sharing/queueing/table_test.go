package queueing

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

func TestANamespaceLeavesRoomForTheRequestsOfOthers(t *testing.T) {
	plan := &memquota.Plan{}
	table := NewTable(plan, 1)
	rule := Rule{UpTo: limit.Second, Requests: MaxRequests}
	plan.SetLimits(map[uint64]memquota.Claim{1: {Namespace: "flood"}, 2: {Namespace: "flood"}, 3: {Namespace: "shop"}})
	table.SetRules(map[uint64]Rule{1: rule, 2: rule, 3: rule})
	admitted := func(id uint64, requests int) (n int) {
		for range requests {
			if table.Arrive(limit.Instant(limit.Hour), &Turn{MaxWait: limit.Second}, id) {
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

func TestLargeRequestsLeaveRoomForSmallerOnes(t *testing.T) {
	plan := &memquota.Plan{}
	table := NewTable(plan, 1)
	rule := Rule{UpTo: limit.Second, Requests: MaxRequests}
	plan.SetLimits(map[uint64]memquota.Claim{1: {Namespace: "flood"}, 2: {Namespace: "shop"}})
	table.SetRules(map[uint64]Rule{1: rule, 2: rule})
	const now = limit.Instant(limit.Hour)
	admitted := func(id uint64, requests, bytes int) (all []*Turn) {
		for range requests {
			turn := &Turn{MaxWait: limit.Second, Bytes: bytes}
			if table.Arrive(now, turn, id) {
				all = append(all, turn)
			}
		}
		return all
	}
	flood := admitted(1, MaxRequests, 60<<10)
	if bytes := len(flood) * 60 << 10; bytes < maxBytes*3/4 || bytes > maxBytes {
		t.Errorf("%d bytes wait, want almost %d", bytes, maxBytes)
	}
	for _, c := range []struct {
		limit           uint64
		requests, bytes int
	}{{1, 500, 8 << 10}, {1, 5000, 1 << 10}, {2, 20, 60 << 10}} {
		if n := len(admitted(c.limit, c.requests, c.bytes)); n != c.requests {
			t.Errorf("%+v: only %d requests wait", c, n)
		}
	}
	for _, turn := range flood {
		table.Depart(now, turn, Left)
	}
	if n := len(admitted(1, 200, 60<<10)); n != 200 {
		t.Errorf("only %d of 200 large requests wait after the flood", n)
	}
}
