package counts

import (
	"cmp"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// rollback is a pool in a database whose volumes release 0.3 has written or claimed. It has one client.
type rollback struct {
	*testPool
	disk  *database
	key   limit.Key
	count count // without tokens and times
}

// newRollback returns a pool whose only enforcer stands for release 0.3, and has counted 300 tokens.
func newRollback(t *testing.T) *rollback {
	p, d := sharedPool(t, pgtest.Database(t))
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
	return r.bootAll([]disk{r.disk, r.disk})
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
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollback(t)
			r.restart().spend(40)
			tc.rollBack(r)
			r.wantAfterUpgrade(tc.want)
		})
	}
}
