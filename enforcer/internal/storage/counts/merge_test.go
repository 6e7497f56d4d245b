package counts

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// bootAll starts an enforcer on each disk, and returns the last one.
func (p *testPool) bootAll(disks []disk) *testNode {
	for i, d := range disks[1:] {
		p.launch(fmt.Sprint(i+1), d, 0)
	}
	return p.boot("0", disks[0])
}

// bootInOrder starts enforcers one after the other, and returns their disks in the order of p.nodes.
func (p *testPool) bootInOrder(enforcers int) []disk {
	disks := p.poolDisks(enforcers)
	for i, d := range disks {
		p.boot(fmt.Sprint(i), d)
	}
	return disks
}

// crashedPool returns the disks of three crashed enforcers, at which a client has used one, two and four times a cost.
func (p *testPool) crashedPool(cost limit.Amount) []disk {
	disks := p.poolDisks(3)
	p.bootAll(disks)
	for i, n := range p.nodes {
		n.spend(cost << i)
	}
	p.crash(p.nodes[0], p.nodes[1], p.nodes[2])
	return disks
}

// wantStored is wantUsed for the sum of the stored rows. Gossip does not tell every enforcer about every token.
func (p *testPool) wantStored(when string, want limit.Amount) {
	p.t.Helper()
	got := limit.Amount(0)
	for _, n := range p.nodes {
		for k, l := range n.All() {
			got += l.UnsharedAt(p.now)
			if n.Engine.Inspector().OwnsLevel(k, l.Rule) {
				got += l.Rule.Params.Used(l.State, p.now)
			}
		}
	}
	if got != want {
		p.t.Errorf("%s: %d tokens are stored, want %d", when, got, want)
	}
}

// A cost of 3 stays within the allowances of Gossip, and one of 20 does so at the first enforcer.
func TestRestartsLoseNoTokenAndCountNoneTwice(t *testing.T) {
	suite.Only(t, suite.Integration)
	for _, sharing := range []string{"", "Exact"} {
		for _, cost := range []limit.Amount{3, 20, 100} {
			t.Run(fmt.Sprint(sharing, " cost ", cost), func(t *testing.T) {
				eachDisk(t, minutely, func(t *testing.T, p *testPool) {
					p.limit.Sharing = sharing
					disks := p.crashedPool(cost)
					for i := range limit.Amount(3) {
						n := p.bootAll(disks)
						n.spend(1)
						p.wantStored(fmt.Sprint("after restart ", i+1), 7*cost+i+1)
						if sharing == "Exact" || cost == 100 {
							n.wantUsed(fmt.Sprint("after restart ", i+1), 7*cost+i+1)
						}
						p.crash(p.nodes[0], p.nodes[1], p.nodes[2])
					}
				})
			})
		}
	}
}

func TestALevelIsSafeToMergeTwice(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		p := newPool(t, minutely)
		p.limit.Sharing = sharing
		p.bootAll(p.crashedPool(100))
		for _, from := range p.nodes {
			for _, to := range p.nodes {
				from.eachLevel(p.now, func(k limit.Key, l *record.Level) { to.Engine.Storage().MergeLevel(p.now, k, l) })
				p.run(100 * limit.Millisecond)
			}
		}
		p.nodes[0].wantUsed(sharing, 700)
	}
}

func TestTheBackupHasTheLevelOfALostVolume(t *testing.T) {
	for lost := range 3 {
		p := newPool(t, minutely)
		p.limit.Sharing = "Exact"
		disks := p.crashedPool(100)
		disks[lost] = &MemoryDisk{}
		p.bootAll(disks).wantUsed(fmt.Sprint("without volume ", lost), 700)
	}
}

func TestASlidingWindowKeepsTheTimesOfItsTokens(t *testing.T) {
	eachDisk(t, minutely, func(t *testing.T, p *testPool) {
		p.limit.Sharing = "Exact"
		p.limit.Algorithm = policy.SlidingWindow
		disks := p.poolDisks(2)
		window := must(decide.SlidingWindow(quota, limit.Minute))
		n := p.bootAll(disks)
		want := decide.State{}
		for range 2 {
			want = window.Debit(want, p.now, 300)
			n.spend(300)
			p.run(20 * limit.Second)
		}
		p.crash(p.nodes[0], p.nodes[1])
		n = p.bootAll(disks)
		n.spend(0)
		for ; p.now < window.IdleAt(want); p.run(5 * limit.Second) {
			left := quota - window.Used(want, p.now)
			if got := n.spend(0); got < left-1 || got > left+1 { // the owner answers a moment later
				t.Errorf("%d tokens are left at %v, want %d", got, p.now.Time(), left)
			}
		}
	})
}

func TestEnforcersThatReturnOneByOneWaitForEachOther(t *testing.T) {
	p := newPool(t, minutely)
	p.limit.Sharing = "Exact"
	disks := p.crashedPool(100)
	for i, d := range disks {
		p.launch(fmt.Sprint(i), d, 0)
		p.run(2 * limit.Second)
		for _, n := range p.nodes {
			if waits := n.Engine.Minority(); waits != (i < 2) {
				t.Errorf("with %d of 3 enforcers, %s waits: %t", i+1, n.name, waits)
			}
		}
	}
	p.nodes[0].wantUsed("when all are back", 700)

	p.crash(p.nodes[2])
	p.launch("2", disks[2], 0)
	for range 200 {
		p.run(10 * limit.Millisecond)
		if p.nodes[0].Engine.Minority() {
			t.Fatal("a running pool waits for an enforcer that starts")
		}
	}
}

// Only the last one to stop has the newest counts.
func TestEnforcersThatStoppedOneByOneWaitForTheLast(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {1, 2, 0}, {2, 1, 0}} {
		p := newPool(t, minutely)
		p.limit.Sharing = "Exact"
		disks := p.bootInOrder(3)
		for range 2 {
			p.stop(p.nodes[0])
			p.run(2 * shrinkTime)
		}
		p.nodes[0].spend(100)
		p.stop(p.nodes[0])
		for returned, i := range order {
			lacksLast := returned < slices.Index(order, 2)
			if waits := p.boot(fmt.Sprint(i), disks[i]).Engine.Minority(); waits != lacksLast {
				t.Errorf("with the enforcers %v, the pool waits: %t", order[:returned+1], waits)
			}
		}
		p.nodes[0].wantUsed(fmt.Sprint("after the order ", order), 100)
	}
}

func TestAPoolThatStoppedTogetherDoesNotWaitForAnEnforcerThatLeftBefore(t *testing.T) {
	p := newPool(t, minutely)
	disks := p.bootInOrder(3)
	p.stop(p.nodes[2])
	p.run(2 * shrinkTime)
	p.stop(p.nodes[0], p.nodes[1])
	if p.bootAll(disks[:2]).Engine.Minority() {
		t.Error("the smaller pool waits")
	}
}

func TestAnEnforcerThatFindsItsRunningPoolLateStopsWaiting(t *testing.T) {
	p := newPool(t, minutely)
	disks := p.bootInOrder(3)
	p.stop(p.nodes[2])
	late := p.launch("2", disks[2], 1)
	p.run(5 * limit.Second)
	late.side = 0
	p.updateViews()
	p.run(5 * limit.Second)
	for _, n := range p.nodes {
		if n.Engine.Minority() {
			t.Errorf("%s waits", n.name)
		}
	}
}

func TestTheWaitForAVolumeEndsAfter30Seconds(t *testing.T) {
	p := newPool(t, minutely)
	disks := p.crashedPool(100)
	p.launch("0", disks[0], 0)
	p.run(20 * limit.Second)
	p.launch("1", disks[1], 0)
	for _, want := range []bool{true, false} {
		p.run(9 * limit.Second)
		if a, b := p.nodes[0].Engine.Minority(), p.nodes[1].Engine.Minority(); a != want || b != want {
			t.Errorf("the enforcers wait: %t and %t, want %t", a, b, want)
		}
	}
	p.run(shrinkTime)
	p.crash(p.nodes[0], p.nodes[1])
	if p.bootAll(disks[:2]).Engine.Minority() {
		t.Error("the smaller pool waits again")
	}
}

func TestOneEnforcerHasTheLevelsOfAllFromADatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, _ := sharedPool(t, pgtest.Database(t))
	disks := p.crashedPool(100)
	p.boot("a", disks[0]).wantUsed("with one enforcer", 700)
}

func TestALocalClientGetsItsLowestLevelFromADatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := newDatabasePool(t, local, pgtest.Database(t))
	p.bootAll(p.crashedPool(100))
	for _, n := range p.nodes {
		n.wantUsed("after a restart", 400)
	}
}

func TestHoldsOfAnEnforcerThatThePoolHasOutlivedStayEnded(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	p.boot("a", d).reserve(limit.Hour)
	n := p.boot("b", d)
	p.crash(p.nodes[0])
	p.run(silentTime)
	n.settle(20)
	p.run(2 * limit.Minute) // the pool forgets that they have ended
	p.crash(n)
	if open := p.boot("c", d).Engine.Inspector().Report().Holds.Open; open > 0 {
		t.Errorf("%d holds are open again", open)
	}
}

func TestAStartWithoutTheDatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, _ := sharedPool(t, pgtest.Database(t))
	d := p.crashedPool(100)[0].(*database)
	away := *d
	away.source = nowhere(t)
	a := p.launch("a", d, 0)
	b := p.boot("b", &away)
	b.spend(5)
	if b.Report().Problem == "" {
		t.Error("no problem is reported")
	}
	b.database.source = d.source
	p.run(5 * limit.Second)
	b.wantNoProblem()
	b.wantUsed("when the database is back", 705)
	p.crash(a, b)
	p.boot("c", d).wantUsed("after a restart", 705)
}

func TestOldVolumesAreDeleted(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := newDatabasePool(t, local, pgtest.Database(t))
	d := p.crashedPool(100)[0]
	for _, age := range []string{"25 hours", "1 hour"} {
		p.db.number("UPDATE sluice.volumes SET ends = 0, written_at = now() - $2::interval WHERE pool = $1", p.clone(d).(*database).pool, age)
	}
	p.db.number("UPDATE sluice.volumes SET written_at = written_at - interval '11 minutes'")
	n := p.boot("a", d)
	if p.volumes() != 4 {
		t.Errorf("%d volumes, want one in use, and three of a pool that has just stopped", p.volumes())
	}
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 400)
}
