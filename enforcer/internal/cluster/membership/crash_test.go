package membership_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestThreeEnforcersJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, _ := form(t, memnet.New(t, 1), 3)
		awaitOthers(t, time.Second, map[*peer]string{peers[0]: "p02 p03 of 3", peers[1]: "p01 p03 of 3", peers[2]: "p01 p02 of 3"})
		v := peers[0].view()
		if want := (membership.Member{Name: "p01", Address: "10.0.0.1:7946"}); v.Self != want {
			t.Errorf("Self = %+v, want %+v", v.Self, want)
		}
		if want := (membership.Member{Name: "p02", Address: "10.0.0.2:7946"}); v.Members[0] != want {
			t.Errorf("the first of the others is %+v, want %+v", v.Members[0], want)
		}
	})
}

// All enforcers detect a crash within two seconds of virtual time, in a pool of any size.
func TestACrashIsSeenWithinTwoSeconds(t *testing.T) {
	for _, size := range []int{2, 3, 10, 30} {
		t.Run(fmt.Sprintf("%d enforcers", size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				peers, list := form(t, memnet.New(t, uint64(size)), size)
				dead := peers[1]
				peers = slices.Delete(peers, 1, 2)
				dead.crash(t)
				took := holdsWithin(t, 2*time.Second, "all detect the crash", func() bool {
					return !slices.ContainsFunc(peers, func(p *peer) bool { return stateOf(p, dead.name) != "Unreachable" })
				})
				t.Logf("detected after %v", took)
				for _, p := range peers {
					if v := p.view(); v.Expected != size || len(v.Members) != size-1 {
						t.Errorf("%s sees %d and expects %d of %d", p.name, len(v.Members), v.Expected, size)
					}
				}

				// Discovery removes it from the list, so it is known to be dead.
				list.set(addressesOf(peers)...)
				holdsWithin(t, time.Second, "all remove the dead one", func() bool {
					return !slices.ContainsFunc(peers, func(p *peer) bool {
						return stateOf(p, dead.name) != "" || p.view().Expected != size-1
					})
				})
			})
		})
	}
}

func TestHalfOfAPoolDiesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, _ := form(t, memnet.New(t, 1), 10)
		for _, p := range peers[5:] {
			p.crash(t)
		}
		holdsWithin(t, 2*time.Second, "the others detect all crashes", func() bool {
			return !slices.ContainsFunc(peers[:5], func(p *peer) bool { return countReachable(p) != 4 })
		})
	})
}

// An enforcer may pause for 300 ms, for example in a garbage collection, without being declared
// dead. It does not declare the others dead either.
func TestAPausedEnforcerStaysAlive(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	for _, size := range []int{2, 3, 10} {
		t.Run(fmt.Sprintf("%d enforcers", size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				peers, _ := form(t, memnet.New(t, uint64(size)), size)
				unchanged := expectNoChanges(t, peers)
				for i := range 30 {
					peers[i%size].side.Stall(300 * time.Millisecond)
					time.Sleep(2*time.Second + time.Duration(i)*11*time.Millisecond)
				}
				unchanged("pauses of 300 ms")
			})
		})
	}
}

func TestPacketLossDoesNotChangeTheView(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		peers, _ := form(t, n, 10)
		unchanged := expectNoChanges(t, peers)
		n.Lose(0.1)
		time.Sleep(time.Minute)
		unchanged("10 % packet loss")
	})
}

// expectNoChanges returns a function that fails the test if a view has changed in the meantime.
func expectNoChanges(t *testing.T, peers []*peer) (unchanged func(while string)) {
	t.Helper()
	count := func(p *peer) int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.views)
	}
	before := map[*peer]int{}
	for _, p := range peers {
		before[p] = count(p)
	}
	return func(while string) {
		t.Helper()
		for _, p := range peers {
			if n := count(p) - before[p]; n > 0 {
				t.Errorf("%s: %s saw %d changes, now %s", while, p.name, n, p.others())
			}
		}
	}
}

func TestAPlannedLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, _ := form(t, memnet.New(t, 1), 3)
		leaving := peers[1]
		if err := leaving.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitOthers(t, time.Second, map[*peer]string{peers[0]: "p02(Leaving) p03 of 3", peers[2]: "p01 p02(Leaving) of 3"})
		if s := leaving.view().Self.State; s != membership.Leaving {
			t.Errorf("its own state is %v, want Leaving", s)
		}
		// It may take any time to hand over its counters.
		unchanged := expectNoChanges(t, peers)
		time.Sleep(30 * time.Second)
		unchanged("leaving")

		if err := leaving.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		// It is known to be dead although discovery still lists it.
		awaitOthers(t, 500*time.Millisecond, map[*peer]string{peers[0]: "p03 of 2", peers[2]: "p01 of 2"})
	})
}

func TestStopAnnouncesLeaving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, list := form(t, memnet.New(t, 1), 10)
		if err := peers[9].Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		holdsWithin(t, 500*time.Millisecond, "all remove it", func() bool {
			return !slices.ContainsFunc(peers[:9], func(p *peer) bool { return stateOf(p, "p10") != "" })
		})
		list.set(addressesOf(peers[:9])...)
		holdsWithin(t, time.Second, "nine are expected", func() bool {
			return !slices.ContainsFunc(peers[:9], func(p *peer) bool { return p.view().Expected != 9 })
		})
	})
}

func TestStopBeforeRunAndTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		list := &listed{}
		list.set("10.0.0.1:7946")
		p := join(t, n, list, "a", "10.0.0.1:7946")
		for range 2 {
			if err := p.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}
		m, err := membership.New(n.NewLink("10.0.0.2:7946"), optionsFor("b", "10.0.0.2:7946"))
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if err := m.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestLeaveReturnsWhenTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, _ := form(t, memnet.New(t, 1), 3)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		start := time.Now()
		if err := peers[0].Leave(ctx); err == nil {
			t.Error("Leave returned no error although it had no time")
		}
		peers[0].Stop(ctx)
		if d := time.Since(start); d > 0 {
			t.Errorf("Leave and Stop took %v after the context ended", d)
		}
		<-peers[0].done
		peers[0].done <- nil
	})
}

func stateOf(p *peer, name string) string {
	i := slices.IndexFunc(p.view().Members, func(m membership.Member) bool { return m.Name == name })
	if i < 0 {
		return ""
	}
	return p.view().Members[i].State.String()
}

func addressesOf(peers []*peer) []string {
	var all []string
	for _, p := range peers {
		all = append(all, p.address)
	}
	return all
}

func TestMembersAreOrderedByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, _ := form(t, memnet.New(t, 1), 30)
		for _, p := range peers {
			if !slices.IsSortedFunc(p.view().Members, func(a, b membership.Member) int { return cmp.Compare(a.Name, b.Name) }) {
				t.Errorf("%s: Members are not ordered: %v", p.name, p.view().Members)
			}
		}
	})
}
