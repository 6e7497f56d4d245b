package denials

import (
	"strconv"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
)

func TestAFloodDisplacesOnlyItsOwnClientsFromTheRoster(t *testing.T) {
	now := limit.Instant(limit.Hour)
	ro := NewRoster(engine.Inspector{}, nil)
	deny := func(namespace, name, client string, times int64) memberID {
		key := []string{client}
		id := memberID{inspect.Name{Namespace: namespace, Limit: name}, hashKey(ro.seed, key)}
		ro.admitLocked(now, id, key, false).count(now, times)
		return id
	}
	kept := []memberID{deny("bank", "logins", "alice", 1), deny("shop", "logins", "bob", 1), deny("shop", "pages", "abuser", 50)}
	for i := range 3 * RosterSize {
		deny("shop", "pages", strconv.Itoa(i), 2)
		deny("many", strconv.Itoa(i), "client", 2)
	}
	for _, id := range kept {
		if ro.members[id] == nil || len(ro.members) > RosterSize {
			t.Errorf("the client of %s is %v, among %d", id.limit, ro.members[id], len(ro.members))
		}
	}
	if left := ro.rankLocked(now.Add(remembered)); len(left) > 0 {
		t.Errorf("%d clients never expire", len(left))
	}
}

func TestTheRosterCountsTheLastMinutes(t *testing.T) {
	at := func(minute int) limit.Instant { return limit.Instant(limit.Span(minute) * limit.Minute) }
	var m member
	m.count(at(100), 1)
	m.count(at(102), 10)
	for minute, want := range map[int]int64{101: 11, 104: 11, 105: 10, 107: 0, 500: 0} {
		if got := m.denials(at(minute)); got != want {
			t.Errorf("minute %d: %d denials, want %d", minute, got, want)
		}
	}
}
