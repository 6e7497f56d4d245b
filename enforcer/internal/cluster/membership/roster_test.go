package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// at returns 10.0.0.n:7946.
func at(n byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, n}), 7946)
}

func listing(serving bool, addrs ...netip.AddrPort) seed {
	s := seed{host: "somewhere", port: 7946, addrs: addrs, serving: serving}
	return s
}

func TestView(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	alive := func(name string, n byte) func(*roster) {
		return func(r *roster) { r.update(name, at(n), true, meta{}, start) }
	}
	leaves := func(name string, n byte) func(*roster) {
		return func(r *roster) { r.update(name, at(n), true, meta{leaving: true}, start) }
	}
	dies := func(name string, n byte) func(*roster) {
		return func(r *roster) { r.update(name, at(n), false, meta{}, start) }
	}
	diesLeaving := func(name string, n byte) func(*roster) {
		return func(r *roster) { r.update(name, at(n), false, meta{leaving: true}, start) }
	}
	lists := func(seeds ...seed) func(*roster) {
		return func(r *roster) {
			r.view(start) // apply the previous list
			r.seeds = seeds
		}
	}
	tests := map[string]struct {
		events       []func(*roster)
		after        time.Duration
		want         []Member
		wantExpected int
		wantAgain    time.Duration // 0 means never
	}{
		"alone": {wantExpected: 1},
		"this enforcer in the list is expected once": {
			events: []func(*roster){lists(listing(true, at(1)))}, wantExpected: 1,
		},
		"members are ordered by name": {
			events:       []func(*roster){alive("c", 3), leaves("b", 2)},
			want:         []Member{{Name: "b", Address: "10.0.0.2:7946", State: Leaving}, {Name: "c", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 3,
		},
		"a node with a new name replaces that at its address": {
			events: []func(*roster){
				alive("old", 2), alive("other", 3),
				func(r *roster) { r.update("new", at(2), true, meta{}, start.Add(time.Second)) },
			},
			want:         []Member{{Name: "new", Address: "10.0.0.2:7946", State: Alive}, {Name: "other", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 3,
		},
		"a seed that was never met is expected": {
			events:       []func(*roster){lists(listing(true, at(1)), listing(true, at(2)), listing(true, at(3))), alive("c", 3)},
			want:         []Member{{Name: "c", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 3,
		},
		"a seed that does not serve is not expected": {
			events: []func(*roster){lists(listing(false, at(2)))}, wantExpected: 1,
		},
		"a seed whose name has no address is expected": {
			events: []func(*roster){lists(listing(true))}, wantExpected: 2,
		},
		"a seed with two addresses counts once, and so does one that is listed twice": {
			events:       []func(*roster){lists(listing(true, at(2), at(3)), listing(true, at(3))), alive("c", 3)},
			want:         []Member{{Name: "c", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 2,
		},
		"a seed that is listed twice and never met is expected once": {
			events: []func(*roster){lists(listing(true, at(2), at(3)), listing(true, at(3)))}, wantExpected: 2,
		},
		"another address of this enforcer does not count": {
			events:       []func(*roster){func(r *roster) { r.isSelf = func(a netip.AddrPort) bool { return a == at(9) } }, lists(listing(true, at(9)))},
			wantExpected: 1,
		},
		"a listed member that dies stays unreachable": {
			events:       []func(*roster){lists(listing(true, at(2))), alive("b", 2), dies("b", 2)},
			after:        time.Hour,
			want:         []Member{{Name: "b", Address: "10.0.0.2:7946", State: Unreachable}},
			wantExpected: 2,
		},
		"a member that is listed as not serving and dies is removed": {
			events: []func(*roster){lists(listing(false, at(2))), alive("b", 2), dies("b", 2)}, wantExpected: 1,
		},
		"a member that is listed as not serving stays while it answers": {
			events:       []func(*roster){lists(listing(false, at(2))), alive("b", 2)},
			want:         []Member{{Name: "b", Address: "10.0.0.2:7946", State: Alive}},
			wantExpected: 2,
		},
		"a member that is no longer listed and dies is removed": {
			events: []func(*roster){lists(listing(true, at(2))), alive("b", 2), lists(), dies("b", 2)}, wantExpected: 1,
		},
		"a member that dies and is no longer listed is removed": {
			events: []func(*roster){lists(listing(true, at(2))), alive("b", 2), dies("b", 2), lists()}, wantExpected: 1,
		},
		"a member that was never listed and dies is unreachable for a minute": {
			events:       []func(*roster){alive("b", 2), dies("b", 2)},
			after:        59 * time.Second,
			want:         []Member{{Name: "b", Address: "10.0.0.2:7946", State: Unreachable}},
			wantExpected: 2,
			wantAgain:    time.Second,
		},
		"a member that was never listed and dies is removed after a minute": {
			events: []func(*roster){alive("b", 2), dies("b", 2)}, after: time.Minute, wantExpected: 1,
		},
		"a leaving member that dies is removed, and no longer expected although it is listed": {
			events: []func(*roster){lists(listing(true, at(2))), leaves("b", 2), diesLeaving("b", 2)}, wantExpected: 1,
		},
		"a dead member is removed when a new one has its address": {
			events:       []func(*roster){lists(listing(true, at(2))), alive("b", 2), dies("b", 2), alive("new", 2)},
			want:         []Member{{Name: "new", Address: "10.0.0.2:7946", State: Alive}},
			wantExpected: 2,
		},
		"a dead member with the address of this enforcer is removed": {
			events: []func(*roster){alive("old-self", 1), dies("old-self", 1)}, wantExpected: 1,
		},
		"a member restarts with its address": {
			events:       []func(*roster){lists(listing(true, at(2))), alive("b", 2), dies("b", 2), alive("b", 2)},
			want:         []Member{{Name: "b", Address: "10.0.0.2:7946", State: Alive}},
			wantExpected: 2,
		},
		"a member restarts with another address": {
			events:       []func(*roster){lists(listing(true, at(2))), alive("b", 2), dies("b", 2), lists(listing(true, at(3))), alive("b", 3)},
			want:         []Member{{Name: "b", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 2,
		},
		"the death of a replaced member is ignored": {
			events:       []func(*roster){alive("b", 3), dies("b", 2)},
			want:         []Member{{Name: "b", Address: "10.0.0.3:7946", State: Alive}},
			wantExpected: 2,
		},
		"the death of an unknown member is ignored": {
			events: []func(*roster){dies("b", 2)}, wantExpected: 1,
		},
		"reports about this enforcer are ignored": {
			events: []func(*roster){dies("a", 1)}, wantExpected: 1,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			r := &roster{self: node{name: "a", address: at(1), alive: true}}
			for _, happens := range tc.events {
				happens(r)
			}
			now := start.Add(tc.after)
			v, nextChange := r.view(now)
			if v.Self != (Member{Name: "a", Address: "10.0.0.1:7946", State: Alive}) {
				t.Errorf("Self = %+v", v.Self)
			}
			if diff := cmp.Diff(tc.want, v.Members); diff != "" {
				t.Errorf("Members (-want +got):\n%s", diff)
			}
			if v.Expected != tc.wantExpected {
				t.Errorf("Expected = %d, want %d", v.Expected, tc.wantExpected)
			}
			if tc.wantAgain == 0 && !nextChange.IsZero() || tc.wantAgain > 0 && nextChange.Sub(now) != tc.wantAgain {
				t.Errorf("next change at %v, want in %v", nextChange, tc.wantAgain)
			}
		})
	}
}

func TestMissing(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	r := &roster{
		self: node{name: "a", address: at(1), alive: true},
		seeds: []seed{
			listing(true, at(1)), listing(true, at(2)), listing(true, at(3)),
			listing(false, at(4)), listing(true, at(9), at(5)), listing(true),
		},
	}
	r.update("b", at(2), true, meta{}, start)
	r.update("c", at(3), true, meta{}, start)
	r.update("c", at(3), false, meta{}, start)
	r.update("e", at(5), true, meta{}, start)
	r.update("never listed", at(6), true, meta{}, start)
	r.update("never listed", at(6), false, meta{}, start)
	var got []string
	for _, s := range r.missing() {
		if len(s.addrs) == 0 {
			got = append(got, s.host)
			continue
		}
		got = append(got, s.addrs[0].String())
	}
	// A listed member that died, a seed that is not ready yet, a host name without addresses,
	// and an unlisted member that died.
	want := []string{"10.0.0.3:7946", "10.0.0.4:7946", "somewhere", "10.0.0.6:7946"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("missing (-want +got):\n%s", diff)
	}
}

func TestUpdateZone(t *testing.T) {
	in := func(zone string, n byte) seed { s := listing(true, at(n)); s.zone = zone; return s }
	tests := map[string]struct {
		seeds []seed
		want  string
	}{
		"by its address":                 {[]seed{in("a", 2), in("b", 1)}, "b"},
		"by another of its addresses":    {[]seed{in("a", 2), in("b", 9)}, "b"},
		"listed without a zone":          {[]seed{in("a", 2), in("", 1)}, ""},
		"not listed: stays where it was": {[]seed{in("a", 2)}, "before"},
		"empty list: stays where it was": {nil, "before"},
		"listed where it was: no change": {[]seed{in("before", 1)}, "before"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			r := &roster{self: node{name: "a", address: at(1), alive: true}, seeds: tc.seeds}
			r.isSelf = func(a netip.AddrPort) bool { return a == at(9) }
			r.self.zone = "before"
			changed := r.updateZone()
			if v, _ := r.view(time.Unix(1_000_000, 0)); v.Self.Zone != tc.want || changed != (tc.want != "before") {
				t.Errorf("zone %q, changed: %v, want %q", v.Self.Zone, changed, tc.want)
			}
		})
	}
}

// After scaling down, the list may have more pods that have stopped than pods that serve. An enforcer that reached none
// in its first rounds would become ready without the counts of the pool.
func TestEachRoundTriesAServingEnforcer(t *testing.T) {
	m := &Membership{}
	for n := range byte(10) {
		m.roster.seeds = append(m.roster.seeds, listing(n == 4, at(2+n)))
	}
	for range 100 {
		if targets, _ := m.targets(); !slices.ContainsFunc(targets, func(s seed) bool { return s.serving }) {
			t.Fatalf("a round tries %v, and none of them serves", targets)
		}
	}
}

func TestAPodWithTwoAddressesIsExpectedOnce(t *testing.T) {
	pod := func(v4, v6 string) discovery.Endpoint {
		return discovery.Endpoint{Host: v4, OtherHost: v6, Ports: map[string]int{"gossip": 7946}, Serving: true}
	}
	r := roster{
		self:  node{name: "a", address: netip.MustParseAddrPort("[fd00::1]:7946")},
		seeds: seedsOf([]discovery.Endpoint{pod("10.0.0.1", "fd00::1"), pod("10.0.0.2", "fd00::2")}, "gossip", nil),
	}
	r.update("b", netip.MustParseAddrPort("[fd00::2]:7946"), true, meta{}, time.Time{})
	if v, _ := r.view(time.Time{}); v.Expected != 2 {
		t.Errorf("the pool expects %d enforcers, want 2", v.Expected)
	}
}

func TestOnlyASlowViewOfALargePoolDelaysTheNext(t *testing.T) {
	for _, c := range []struct {
		applying time.Duration
		members  int
		want     time.Duration
	}{
		{20 * time.Millisecond, 100, 0},
		{time.Second, 2, 0},
		{100 * time.Millisecond, 14, 800 * time.Millisecond},
		{time.Minute, 14, 2 * time.Second},
	} {
		if got := pauseAfter(c.applying, c.members); got != c.want {
			t.Errorf("%+v: the pause is %v", c, got)
		}
	}
}

func TestPlannedCountsWhatDiscoveryLists(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	notReady := seedAt(at(3))
	deleted := seedAt(at(4))
	deleted.terminating = true
	r := roster{self: node{name: "a", address: at(1)}, seeds: []seed{seedAt(at(1)), seedAt(at(2)), notReady, notReady, deleted}}
	r.update("b", at(2), true, meta{}, start)
	running := r.planned()
	r.update("b", at(2), false, meta{leaving: true}, start)
	r.view(start)
	if left := r.planned(); running != 3 || left != 3 {
		t.Errorf("%d enforcers are planned, and %d after one has left; want 3 both times", running, left)
	}
}
