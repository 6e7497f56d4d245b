package counts

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/internal/pgtest"
)

// spareTime is long enough for a pool to charge a free volume.
const spareTime = spareDelay + 2*visitInterval

// crashInOrder crashes enforcers. The volume of the first one is the one that was written last.
func (p *testPool) crashInOrder(nodes ...*testNode) {
	p.crash(nodes...)
	for i, n := range nodes {
		p.db.number("UPDATE sluice.volumes SET written_at = now() - $2 * interval '1 minute' WHERE node = $1", n.name, i)
	}
}

// crashedPool returns the disk of three crashed enforcers. Its volumes have 400, 200 and 100 tokens, and are claimed in
// this order.
func crashedPool(t *testing.T) (*testPool, *database) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.launch("0", d, 0)
	p.launch("1", d, 0)
	p.boot("2", d)
	for i, n := range p.nodes {
		n.spend(100 << i)
	}
	p.crashInOrder(p.nodes[2], p.nodes[1], p.nodes[0])
	return p, d
}

func TestASmallerPoolChargesEachVolumeOnce(t *testing.T) {
	p, d := crashedPool(t)
	n := p.launch("a", d, 0)
	p.run(spareTime)
	n.wantUsed("with one enforcer", 700)
	p.boot("b", d).wantUsed("after an enforcer has claimed a charged volume", 700)
	p.crash(p.nodes[0], p.nodes[1])
	p.launch("c", d, 0)
	n = p.launch("d", d, 0)
	p.run(spareTime)
	n.wantUsed("after another restart", 700)
}

func TestARolloutWithSurgeLosesNothing(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.boot("old-0", d).spend(100)
	p.boot("old-1", d).spend(100)
	for i := range 2 {
		p.boot(fmt.Sprint("new-", i), d).spend(10)
		p.crash(p.nodes[0])
	}
	p.run(spareTime)
	p.nodes[0].wantUsed("after the rollout", 220)
	p.crash(p.nodes[0], p.nodes[1])
	p.launch("a", d, 0)
	p.boot("b", d).wantUsed("after a restart", 220)
	if got := p.volumes(); got != 3 {
		t.Errorf("%d volumes, want 3", got)
	}
}

// The spare volume was written last, because the other enforcer is idle.
func TestLocalCountsStayWithTheirVolume(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a, b := p.launch("a", d, 0), p.boot("b", d)
	a.spend(100)
	b.spend(200)
	p.crash(b)
	p.run(spareTime)
	p.crashInOrder(b, a)
	a = p.boot("c", d)
	p.run(spareTime)
	a.wantUsed("after a restart", 100)
	p.boot("d", d).wantUsed("with the spare volume", 200)
}

func TestRefundsOfASpareVolumeWaitForTheirTokens(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	a, b, c := p.launch("a", d, 0), p.launch("b", d, 0), p.boot("c", d)
	a.spend(300)
	b.spend(-100)
	c.spend(1)
	p.crashInOrder(c, b, a)
	n := p.launch("d", d, 0)
	p.run(spareTime + spareDelay + refundDelay)
	n.wantUsed("after a restart", 201)
}

func TestHoldsOfASpareVolume(t *testing.T) {
	for name, poolGoesOn := range map[string]bool{"return after a restart": false, "are deleted if the pool has kept them": true} {
		t.Run(name, func(t *testing.T) {
			p, d := sharedPool(t, pgtest.Database(t))
			n := p.boot("a", d)
			n.reserve(limit.Hour)
			empty := p.clone(d).(*database)
			if poolGoesOn {
				p.boot("b", d)
				p.crash(n)
				p.run(spareTime)
				if got := p.storedHolds(d); got != holdCount {
					t.Errorf("%d holds are stored, want those of one enforcer", got)
				}
				return
			}
			p.crash(n)
			p.db.number("DELETE FROM sluice.volume_values USING sluice.volumes WHERE id = volume AND pool = $1", empty.pool)
			p.db.number("UPDATE sluice.volumes SET pool = $1", d.pool) // the empty one is newer
			n = p.launch("b", d, 0)
			p.run(spareTime)
			n.settle(20)
			n.wantUsed("after the settlement", 200)
		})
	}
}

func TestAStartWithoutTheDatabase(t *testing.T) {
	p, d := crashedPool(t)
	away := *d
	away.source = nowhere(t)
	a, b := p.launch("a", d, 0), p.boot("b", &away)
	b.spend(5)
	if b.Store.Report().Problem == "" {
		t.Error("no problem is reported")
	}
	b.Store.database.source = d.source
	p.run(spareTime)
	b.wantNoProblem()
	b.wantUsed("when the database is back", 705)
	p.crash(a, b)
	a = p.launch("c", d, 0)
	p.run(spareTime)
	a.wantUsed("after a restart", 705)
}

// The enforcer has charged its counts, and could not note that in its volume.
func TestTheVolumeOfARunningEnforcerIsNotSpare(t *testing.T) {
	p, d := crashedPool(t)
	a, b := p.launch("a", d, 0), p.boot("b", d)
	b.Store.database.source = nowhere(t)
	b.loseConnection()
	p.db.number("UPDATE sluice.volumes SET born = 1 WHERE node = 'b'")
	p.run(2 * spareTime)
	a.wantUsed("while an enforcer is cut off", 700)
}

func TestTwoSidesOfAPartitionChargeAVolumeOnce(t *testing.T) {
	p, d := crashedPool(t)
	a, b := p.launch("a", d, 0), p.launch("b", d, 1)
	p.run(2 * spareTime)
	a.wantUsed("on one side", 400+100)
	b.wantUsed("on the other side", 200+100)
}

func TestARestoreDoesNotChargeASpareVolumeAgain(t *testing.T) {
	p, d := crashedPool(t)
	p.db.number("CREATE TABLE backup AS TABLE sluice.volumes")
	n := p.launch("a", d, 0)
	p.run(spareTime)
	p.db.number(`UPDATE sluice.volumes v SET (writes, claimed_at, spare_since, born, charged_to) =
		(SELECT writes, claimed_at, spare_since, born, charged_to FROM backup WHERE id = v.id)`)
	p.run(spareTime + visitInterval)
	p.boot("b", d)
	n.wantUsed("after the restore", 700)
}

func TestVolumesWhoseCountsHaveEndedAreDeleted(t *testing.T) {
	p, d := crashedPool(t)
	for range 2 {
		p.clone(d)
	}
	p.db.number("UPDATE sluice.volumes SET written_at = now() - interval '25 hours' WHERE pool = 'pool-2'")
	p.db.number("UPDATE sluice.volumes SET seed = 'another one' WHERE id = (SELECT id FROM sluice.volumes WHERE pool = $1 ORDER BY written_at LIMIT 1)", d.pool)
	p.launch("a", d, 0)
	if p.run(spareTime); p.volumes() != 9 {
		t.Errorf("%d volumes before their counts have ended, want 9", p.volumes())
	}
	p.now = p.now.Add(purgeInterval)
	if p.run(spareTime); p.volumes() != 4 {
		t.Errorf("%d volumes, want one in use, and three of a pool that has just stopped", p.volumes())
	}
}
