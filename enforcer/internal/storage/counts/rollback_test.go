package counts

import (
	"cmp"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// rollback is a pool in a database that changes between release 0.3 and this one. It has one client.
type rollback struct {
	*testPool
	disk  *database
	key   limit.Key
	count count // without tokens and times
}

// newRollback returns a pool whose only enforcer stands for release 0.3, and has counted 300 tokens.
func newRollback(t *testing.T) *rollback {
	p, d := sharedPool(t, pgtest.Database(t))
	p.revision = gossip.Revision
	old := p.boot("old", &MemoryDisk{})
	old.spend(300)
	k, rule := old.onlyCounter()
	r := &rollback{p, d, k, count{limit: rule.Limit, algorithm: rule.Params.Algorithm(), ends: rule.Params.WindowEnd(p.now)}}
	writeOldCounts(t, d, old.Engine.Seed(), k, r.countOf(300))
	return r
}

func (r *rollback) countOf(tokens float64) count {
	c := r.count
	c.at = r.now
	c.tokens = tokens
	return c
}

func (r *rollback) stop() { r.crash(slices.Clone(r.nodes)...) }

// restart stops all enforcers, and starts two of this release.
func (r *rollback) restart() *testNode {
	r.stop()
	r.revision = gossip.NewestRevision()
	return r.bootAll([]disk{r.disk, r.disk})
}

// rollOut replaces the old enforcer by two of this release.
func (r *rollback) rollOut() *testNode {
	n := r.bootAll([]disk{r.disk, r.disk})
	r.crash(r.nodes[0])
	r.seeRevision(gossip.NewestRevision())
	return n
}

// seeRevision sets the release that the enforcers see in each other, and lets the pool settle.
func (r *rollback) seeRevision(revision uint8) {
	r.revision = revision
	r.updateViews()
	r.run(settleTime + limit.Second)
}

// claim does what an enforcer of 0.3 does at its start: it takes the latest free volume, and overwrites the time in its origin.
// Then it counts some tokens there. The backend 2 marks a volume that is no longer free.
func (r *rollback) claim(tokens float64) {
	r.t.Helper()
	r.now = r.now.Add(limit.Second)
	id := r.db.number("SELECT id FROM sluice.volumes WHERE backend <> 2 ORDER BY written_at DESC LIMIT 1")
	var stored []byte
	if err := r.db.conn.QueryRow(r.t.Context(), "SELECT origin FROM sluice.volumes WHERE id = $1", id).Scan(&stored); err != nil {
		r.t.Fatal(err)
	}
	o := origin{writtenAt: r.now, id: cmp.Or(decodeOrigin(stored).id, uint64(id))}
	r.db.number("UPDATE sluice.volumes SET backend = 2, writes = writes + 1, written_at = clock_timestamp(), origin = $2 WHERE id = $1", id, o.encode())
	if tokens > 0 {
		r.db.number("INSERT INTO sluice.volume_values VALUES ($1, $2, $3, $4)", id, plainLog.log, logKey(1), oldLogEntry(r.key, r.countOf(tokens)))
	}
}

func (r *rollback) wantAfterUpgrade(want limit.Amount) {
	r.t.Helper()
	r.restart().wantUsed("after the upgrade", want)
	r.restart().wantUsed("after another restart", want)
}

func TestAnUpgradeAfterARollbackCountsEachTokenOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	upgrades := map[string]func(*rollback) *testNode{"a full stop": (*rollback).restart, "a rollout": (*rollback).rollOut}
	for name, tc := range map[string]struct {
		rollBack func(*rollback)
		want     limit.Amount
	}{
		"without usage": {want: 340, rollBack: func(r *rollback) {
			r.stop()
			r.claim(0)
			r.claim(0)
		}},
		"with usage": {want: 370, rollBack: func(r *rollback) {
			r.stop()
			r.claim(20)
			r.claim(10)
		}},
		"that also claims the old volume": {want: 340, rollBack: func(r *rollback) {
			r.stop()
			for range r.volumes() {
				r.claim(0)
			}
		}},
		"one at a time": {want: 370, rollBack: func(r *rollback) {
			r.claim(20)
			r.seeRevision(gossip.Revision)
			r.nodes[0].spend(10)
		}},
	} {
		for first, upgrade := range upgrades {
			t.Run(first+", and a rollback "+name, func(t *testing.T) {
				r := newRollback(t)
				upgrade(r).spend(40)
				tc.rollBack(r)
				r.wantAfterUpgrade(tc.want)
			})
		}
	}
}

// An enforcer that leaves during the upgrade has stored its own usage, which later levels contain too.
func TestARollbackDoesNotRepeatOwnUsage(t *testing.T) {
	suite.Only(t, suite.Integration)
	r := newRollback(t)
	n := r.boot("early", r.disk)
	n.spend(40)
	r.crash(n)
	r.rollOut()
	r.stop()
	r.claim(0)
	r.claim(0)
	r.wantAfterUpgrade(340)
}

// Beside an earlier release, an enforcer stores only its own usage. So the old counts are still needed.
func TestARollbackOfAnUnfinishedUpgradeLosesNoToken(t *testing.T) {
	suite.Only(t, suite.Integration)
	r := newRollback(t)
	r.boot("new", r.disk).spend(40)
	r.stop()
	r.claim(20)
	r.wantAfterUpgrade(360)
}

// Release 0.3 charges each free volume that has another seed than the pool, unless charged_to names the pool's.
func TestARollbackLearnsWhichOldVolumesThePoolHas(t *testing.T) {
	suite.Only(t, suite.Integration)
	r := newRollback(t)
	toCharge := func(n *testNode) int {
		const lacking = "SELECT count(*) FROM sluice.volumes WHERE backend <> 0 AND born <> $1 AND $1 <> ALL(charged_to)"
		return r.db.number(lacking, int64(n.Engine.Seed().Born))
	}
	for i := range 2 {
		if toCharge(r.restart()) > 0 {
			t.Errorf("after restart %d, release 0.3 would charge the old volume again", i+1)
		}
	}
	r.db.number("UPDATE sluice.volumes SET charged_to = '{}'")
	if toCharge(r.boot("next", r.disk)) == 0 {
		t.Error("an enforcer that joins a running pool has marked a volume that it did not charge")
	}
}
