package ring_test

import (
	"fmt"
	"hash/fnv"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// pool draws members with random names, in one to four zones of different sizes. If down is
// set, some members are down, but at least one is up.
func pool(t *rapid.T, maxMembers int, down bool) []ring.Member {
	all := make([]ring.Member, rapid.IntRange(1, maxMembers).Draw(t, "members"))
	seed := rapid.Uint64().Draw(t, "seed")
	zones := rapid.SliceOfN(rapid.IntRange(1, 10), 1, 4).Draw(t, "sizes of zones")
	var ofTen []string
	for z, size := range zones {
		for range size {
			ofTen = append(ofTen, fmt.Sprint("zone-", z))
		}
	}
	for i := range all {
		random := key(seed + uint64(i)).Hi
		all[i] = ring.Member{Name: limit.NodeID(fmt.Sprintf("enforcer-%x", random)), Number: int32(i), Zone: ofTen[random%uint64(len(ofTen))]}
		all[i].Down = down && i > 0 && random>>32%3 == 0
	}
	return all
}

// loads returns how many partitions each of n members owns, and how many it backs up.
func loads(t *ring.Table, n int) (owned, copied []int) {
	owned = make([]int, n)
	copied = make([]int, n)
	for p := range ring.Partitions {
		owner, backup := t.At(uint16(p))
		owned[owner]++
		if backup >= 0 {
			copied[backup]++
		}
	}
	return owned, copied
}

func TestATableWithoutMembersHasNoOwners(t *testing.T) {
	one := members(1, 1)
	for what, c := range map[string]struct {
		table               *ring.Table
		wantOwner, wantCopy int32
	}{
		"the zero Table":      {&ring.Table{}, -1, -1},
		"no member":           {ring.NewTable(nil), -1, -1},
		"one member, down":    {ring.NewTable([]ring.Member{{Name: "a", Down: true}}), -1, -1},
		"one member":          {ring.NewTable(one), 0, -1},
		"two, one of them up": {ring.NewTable(append(one, ring.Member{Name: "a", Number: 7, Down: true})), 0, -1},
	} {
		for i := range uint64(100) {
			if owner, backup := c.table.Owner(key(i)); owner != c.wantOwner || backup != c.wantCopy {
				t.Fatalf("%s: Owner() = %d, %d, want %d, %d", what, owner, backup, c.wantOwner, c.wantCopy)
			}
		}
	}
}

func TestOwnersAreTheSameInEveryVersion(t *testing.T) {
	for _, c := range []struct {
		n, zones int
		want     uint64
	}{{3, 1, 0x5d854b715b13a65d}, {10, 3, 0x8d9bc8ebef7c2961}, {1000, 3, 0x29c2de74b0a9204f}} {
		h := fnv.New64a()
		table := ring.NewTable(members(c.n, c.zones))
		for p := range ring.Partitions {
			owner, backup := table.At(uint16(p))
			fmt.Fprintln(h, owner, backup)
		}
		if got := h.Sum64(); got != c.want {
			t.Errorf("%d members in %d zones: the hash of owners and backups is %#x, want %#x: two versions in one pool would both own a key", c.n, c.zones, got, c.want)
		}
	}
}

func TestAThousandMembersOwnAMillionKeysEvenly(t *testing.T) {
	const n, keys = 1000, 1_000_000
	table := ring.NewTable(members(n, 3))
	count := make([]int, n)
	for i := range uint64(keys) {
		owner, _ := table.Owner(key(i))
		count[owner]++
	}
	if got := float64(slices.Max(count)) * n / keys; got > 1.25 {
		t.Errorf("one member owns %.3f times the mean, want at most 1.25", got)
	}
}

func TestNoMemberOwnsMuchMoreThanOthers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := pool(t, 1000, false)
		mean := float64(ring.Partitions) / float64(len(all))
		owned, copied := loads(ring.NewTable(all), len(all))
		for i := range all {
			if got := float64(owned[i]); got < mean/4 || got > math.Ceil(mean*9/8) {
				t.Fatalf("member %d of %d owns %d partitions, mean %.1f", i, len(all), owned[i], mean)
			}
			if got := float64(copied[i]); got > 10*mean {
				t.Fatalf("member %d of %d has copies of %d partitions, mean %.1f", i, len(all), copied[i], mean)
			}
		}
	})
}

func TestTheBackupIsAnotherMemberInAnotherZone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := pool(t, 100, true)
		var up int
		members := map[string]int{}
		upIn := map[string]int{}
		for _, m := range all {
			members[m.Zone]++
			if !m.Down {
				up++
				upIn[m.Zone]++
			}
		}
		table := ring.NewTable(all)
		for p := range ring.Partitions {
			o, s := table.At(uint16(p))
			if all[o].Down || s >= 0 && all[s].Down || o == s || s < 0 && up > 1 {
				t.Fatalf("partition %d: owner %d, backup %d of %d members that are up", p, o, s, up)
			}
			zone := all[o].Zone
			elsewhere := up > upIn[zone] && 5*(len(all)-members[zone]) >= len(all)
			if elsewhere && all[s].Zone == zone {
				t.Fatalf("partition %d: owner and backup are in %s, where %d of %d members are", p, zone, members[zone], len(all))
			}
		}
	})
}

func TestTheOrderOfMembersDoesNotMatter(t *testing.T) {
	all := members(100, 3)
	all[10].Down = true
	want := ring.NewTable(all)
	for _, turn := range []int{1, 50, 99} {
		other := slices.Concat(all[turn:], all[:turn])
		slices.Reverse(other[:50])
		if got := ring.NewTable(other); !reflect.DeepEqual(got, want) {
			t.Fatalf("members %d to 99 first: some partitions have another owner or backup", turn)
		}
	}
}

// When a member goes down, its backups own its keys, and no other key moves. Other members may
// be down already. With several zones there is an exception: the member may own keys only
// because their first owner is down. These keys may go to a member that was not its backup.
func TestBackupsOwnTheKeysOfAMemberThatIsDown(t *testing.T) {
	suite.Only(t, suite.Long)
	rapid.Check(t, func(t *rapid.T) {
		all := pool(t, 100, true)
		before := ring.NewTable(all)
		gone, _ := before.At(0)
		all[gone].Down = true
		after := ring.NewTable(rapid.Permutation(all).Draw(t, "order"))
		oneZone := !slices.ContainsFunc(all, func(m ring.Member) bool { return m.Zone != all[0].Zone })
		for i := range all {
			all[i].Down = false
		}
		allUp := ring.NewTable(all)
		for p := range ring.Partitions {
			o, s := before.At(uint16(p))
			got, _ := after.At(uint16(p))
			first, _ := allUp.At(uint16(p))
			switch {
			case o != gone && got != o:
				t.Fatalf("partition %d went from %d to %d when %d went down", p, o, got, gone)
			case o == gone && got != s && (first == gone || oneZone):
				t.Fatalf("partition %d of %d went to %d, its backup was %d", p, gone, got, s)
			}
		}
	})
}

// A new member takes keys over from others. In pools of hundreds, the quota also moves a few
// keys between other members.
func TestANewMemberMovesOnlyItsOwnKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := pool(t, 1000, false)
		n := len(all)
		before, after := ring.NewTable(all[:n-1]), ring.NewTable(all)
		moved := 0
		for p := range ring.Partitions {
			from, _ := before.At(uint16(p))
			if to, _ := after.At(uint16(p)); to != from && int(to) != n-1 {
				moved++
			}
		}
		if mean := float64(ring.Partitions) / float64(n); float64(moved) > mean*float64(n)/500 {
			t.Fatalf("member %d moved %d partitions between other members, and owns about %.0f", n, moved, mean)
		}
	})
}

func TestBackupsOwnMostKeysOfAMemberThatLeft(t *testing.T) {
	for _, c := range []struct {
		n, zones int
		want     float64
	}{
		{3, 1, 1}, {50, 1, 1}, {1000, 1, 0.97}, // less because of the quota
		{3, 3, 1}, {50, 3, 0.6}, {1000, 3, 0.6}, // less if the next member is in the same zone
	} {
		if got := takenOver(c.n, c.zones); got < c.want {
			t.Errorf("%d members in %d zones: backups own %.3f of its keys, want at least %v", c.n, c.zones, got, c.want)
		}
	}
}

// takenOver returns the fraction of a member's keys that its backups own after it has left. It
// is the mean of three members.
func takenOver(n, zones int) float64 {
	all := members(n, zones)
	before := ring.NewTable(all)
	had := 0
	took := 0
	for _, gone := range []int{0, n / 2, n - 1} {
		after := ring.NewTable(without(all, gone))
		for p := range ring.Partitions {
			if o, s := before.At(uint16(p)); int(o) == gone {
				had++
				if to, _ := after.At(uint16(p)); to == s {
					took++
				}
			}
		}
	}
	return float64(took) / float64(had)
}

// BenchmarkNewTable also measures the result of takenOver, and the highest number of copies at
// one member, compared with the mean.
func BenchmarkNewTable(b *testing.B) {
	for _, zones := range []int{1, 2, 3} {
		for _, n := range []int{3, 10, 50, 1000, 5000} {
			b.Run(fmt.Sprintf("zones=%d/%d", zones, n), func(b *testing.B) {
				all := members(n, zones)
				_, copied := loads(ring.NewTable(all), n)
				took := takenOver(n, zones)
				b.ReportAllocs()
				for b.Loop() {
					ring.NewTable(all)
				}
				b.ReportMetric(took, "taken-over")
				b.ReportMetric(float64(slices.Max(copied))*float64(n)/ring.Partitions, "copies/mean")
			})
		}
	}
}
