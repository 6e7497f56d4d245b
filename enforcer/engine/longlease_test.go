package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/sim"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

var lossless = sim.Link{Min: 100_000, Max: 400_000}

// slowQuota is an exactQuota whose client has called each of three nodes a few times.
type slowQuota struct {
	*exactQuota
	owner  int
	others []int
}

func newSlowQuota(t *testing.T, seed uint64, revision uint8) *slowQuota {
	q := &slowQuota{exactQuota: newExactQuota(t, seed, 3, lossless)}
	q.revision = revision
	for i, e := range q.nodes {
		e.SetView(q.Now(), q.view(i))
	}
	q.Run(limit.Second)
	for i := range 6 {
		q.spend(i%3, 1)
		q.Run(300 * limit.Millisecond)
	}
	q.owner, q.others = q.roles()
	return q
}

// spend sends one request, and runs the pool until it has an answer.
func (q *slowQuota) spend(node int, cost limit.Amount) (admitted, waited bool) {
	req := client("a")
	answered := false
	req.Cost = cost
	q.askAndWait(node, req, func(ans *request.Answer, took limit.Span) {
		answered = true
		admitted = ans.Outcome == request.Admitted
		waited = took > 0
	})
	for !answered {
		q.Run(limit.Millisecond)
	}
	if admitted {
		q.admitted += cost
	}
	return admitted, waited
}

// wantUsedUp checks that the client has got exactly its quota, and gets no more.
func (q *slowQuota) wantUsedUp() {
	q.t.Helper()
	for i, e := range q.nodes {
		if e != nil {
			q.spend(i, 1)
		}
	}
	if q.admitted != dailyQuota {
		q.t.Errorf("%d tokens were admitted, want %d", q.admitted, dailyQuota)
	}
	q.finish()
}

func TestASlowClientOfAnExactQuotaRarelyWaits(t *testing.T) {
	for _, c := range []struct {
		revision    uint8
		least, most int
	}{{gossip.NewestRevision(), 0, 20}, {6, 120, 120}} {
		q := newSlowQuota(t, 1, c.revision)
		waits := 0
		for i := range 180 {
			if _, waited := q.spend(i%3, 1); waited {
				waits++
			}
			q.Run(limit.Second)
		}
		if waits < c.least || waits > c.most {
			t.Errorf("revision %d: %d of 180 requests waited, want %d to %d", c.revision, waits, c.least, c.most)
		}
		q.finish()
	}
}

func TestARareClientOfAnExactQuotaLeavesNoLease(t *testing.T) {
	q := newSlowQuota(t, 1, gossip.NewestRevision())
	q.Run(2 * limit.Minute)
	for request := range 4 {
		q.spend(q.others[request%2], 1)
		q.Run(5 * limit.Second)
		for i, e := range q.nodes {
			if s := e.Report().Lease; s.Books+s.Leases > 0 {
				t.Fatalf("after request %d, node %d has %d ledgers and %d leases", request, i, s.Books, s.Leases)
			}
		}
		q.Run(10 * limit.Second)
	}
	q.finish()
}

// A request often follows a pause that is longer than the client's usual one.
func TestAnUnevenClientOfAnExactQuotaGetsALease(t *testing.T) {
	q := newSlowQuota(t, 1, gossip.NewestRevision())
	q.Run(2 * limit.Minute)
	waits := 0
	for range 20 {
		for range 2 {
			q.spend(q.owner, 1)
			q.Run(limit.Second)
		}
		q.Run(9 * limit.Second)
		if _, waited := q.spend(q.others[0], 1); waited {
			waits++
		}
	}
	if waits > 5 {
		t.Errorf("%d of 20 requests waited, want one for each minute", waits)
	}
	q.finish()
}

func TestLongLeasesWithholdNothingFromASuddenClient(t *testing.T) {
	for node := range 3 {
		for _, cost := range []limit.Amount{1, 300, dailyQuota} {
			t.Run(fmt.Sprintf("cost %d at node %d", cost, node), func(t *testing.T) {
				q := newSlowQuota(t, 1, gossip.NewestRevision())
				for q.admitted < dailyQuota {
					if admitted, _ := q.spend(node, min(cost, dailyQuota-q.admitted)); !admitted {
						t.Fatalf("denied after %d tokens", q.admitted)
					}
				}
				q.wantUsedUp()
			})
		}
	}
}

func TestALostRecallIsRepeated(t *testing.T) {
	q := newSlowQuota(t, 1, gossip.NewestRevision())
	q.Split([]string{q.addrs[q.others[0]]})
	q.At(q.Now().Add(lease.Patience/3), q.Heal)
	q.spend(q.owner, dailyQuota-q.admitted)
	q.wantUsedUp()
}

func TestACrashLosesNoOlderUsageOfALongLease(t *testing.T) {
	for i := range 2 {
		q := newSlowQuota(t, 1, gossip.NewestRevision())
		if _, waited := q.spend(q.others[i], 1); waited {
			t.Fatal("the node has no long lease")
		}
		q.Run(100 * limit.Millisecond)
		q.kill(q.others[i])
		q.Run(limit.Second)
		q.boot(q.others[i])
		q.Run(5 * limit.Second) // long before the lease would end
		q.spend(q.owner, dailyQuota-q.admitted)
		q.wantUsedUp()
	}
}

// Membership does not notice that the node is cut off, so it goes on using its lease.
func TestALongLeaseThatCannotBeRecalledStaysWithheld(t *testing.T) {
	q := newSlowQuota(t, 1, gossip.NewestRevision())
	q.Split([]string{q.addrs[q.others[0]]})
	q.send(3*limit.Second, q.owner, q.others[1])
	q.send(100*limit.Millisecond, q.others[0])
	q.Heal()
	q.Run(5 * limit.Second)
	q.finish()
}

func TestLongLeasesWithANewOwner(t *testing.T) {
	forSeeds(t, 3, func(t *testing.T, seed uint64) {
		q := newSlowQuota(t, seed, gossip.NewestRevision())
		q.kill(q.owner)
		q.send(2*limit.Second, q.others...)
		q.boot(q.owner)
		q.Run(5 * limit.Second)
		q.finish()
	})
}

// A settlement or another pool can use up a quota without any request for the owner.
func TestUsageThatOnlyTheRecordShowsEndsLongLeases(t *testing.T) {
	for node := range 3 {
		q := newSlowQuota(t, 1, gossip.NewestRevision())
		q.nodes[node].Records().Add(q.Now(), q.key, q.rule, dailyQuota-q.admitted)
		q.admitted = dailyQuota
		q.Run(100 * limit.Millisecond)
		q.wantUsedUp()
	}
}

func TestALongLeaseEndsWithItsWindow(t *testing.T) {
	l := perClient("client", dailyQuota, "2m", 0)
	l.Algorithm = policy.FixedWindow
	q := &slowQuota{exactQuota: &exactQuota{pool: newPool(t, 1, 3, lossless, withExactSharing(compile(t, l)))}}
	for i := range q.nodes {
		q.seePeersAs(i, gossip.Alive)
	}
	q.Run(4*limit.Minute - limit.Span(q.Now())%(2*limit.Minute) - 20*limit.Second)
	var waits []bool
	for i := range 9 {
		_, waited := q.spend(i%3, 1)
		waits = append(waits, waited)
		q.Run(limit.Second)
	}
	if slices.Contains(waits[6:], true) {
		t.Fatalf("a node has no long lease: %v", waits)
	}
	q.Run(12 * limit.Second)
	q.admitted = 0
	for i := range 4 {
		q.spend(i%3, max(1, dailyQuota-q.admitted))
	}
	if q.admitted != dailyQuota {
		t.Errorf("the new window admits %d tokens, want %d", q.admitted, dailyQuota)
	}
}
