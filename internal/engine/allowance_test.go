package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

var lossless = sim.Link{Min: 100_000, Max: 400_000}

// slowQuota is an exactQuota whose client has called each of three nodes a few times.
type slowQuota struct {
	*exactQuota
	owner  int
	others []int
}

func newSlowQuota(t *testing.T, seed uint64) *slowQuota {
	q := &slowQuota{exactQuota: newExactQuota(t, seed, 3, lossless)}
	for i, e := range q.nodes {
		e.Driver().SetView(q.Now(), q.view(i))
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
	q := newSlowQuota(t, 1)
	waits := 0
	for i := range 180 {
		if _, waited := q.spend(i%3, 1); waited {
			waits++
		}
		q.Run(limit.Second)
	}
	if waits > 20 {
		t.Errorf("%d of 180 requests waited, want at most 20", waits)
	}
	q.finish()
}

func TestARareClientOfAnExactQuotaLeavesNoLease(t *testing.T) {
	q := newSlowQuota(t, 1)
	q.Run(2 * limit.Minute)
	for request := range 4 {
		q.spend(q.others[request%2], 1)
		q.Run(5 * limit.Second)
		for i, e := range q.nodes {
			if s := e.Inspector().Report().Lease; s.Books+s.Leases > 0 {
				t.Fatalf("after request %d, node %d has %d ledgers and %d leases", request, i, s.Books, s.Leases)
			}
		}
		q.Run(10 * limit.Second)
	}
	q.finish()
}

// Slow clients have allowances at all nodes. During an event, each suddenly asks one node for the whole rest of its quota, and
// the others for a token.
func TestSlowClientsGetExactlyTheirQuota(t *testing.T) {
	loseFrames := func(p *livePool) {
		good := p.Link
		p.Link = func(string, string) sim.Link {
			return sim.Link{Loss: .15, Repeat: .15, Min: limit.Millisecond, Max: 20 * limit.Millisecond}
		}
		p.Run(6 * limit.Second)
		p.Link = good
	}
	for name, event := range map[string]func(*livePool){
		"none": func(*livePool) {}, "rollout": (*livePool).rollOut, "scaling": (*livePool).scale, "loss": loseFrames,
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, *pacedSeeds, func(t *testing.T, seed uint64) { checkSlowClients(t, seed, event) })
		})
	}
}

func checkSlowClients(t *testing.T, seed uint64, event func(*livePool)) {
	l := perClient("client", dailyQuota, "24h", 0)
	l.Algorithm = policy.FixedWindow
	l.Sharing = "Exact"
	l.OnUnreachable = "Deny"
	p := newLivePool(t, seed, compile(t, l))
	admitted := make([]limit.Amount, 50)
	call := func(c int, cost limit.Amount) {
		req := client(fmt.Sprint(c))
		req.Cost = max(1, cost)
		p.askAndWait(p.serving[p.Rand().IntN(len(p.serving))], req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				admitted[c] += req.Cost
			}
		})
	}
	for c := range admitted {
		for range 20 {
			p.At(p.Now().Add(p.upTo(18*limit.Second)), func() { call(c, 1) })
		}
		at := p.Now().Add(12*limit.Second + p.upTo(5*limit.Second))
		p.At(at, func() { call(c, dailyQuota-admitted[c]) })
		for range 3 {
			p.At(at.Add(p.upTo(60*limit.Millisecond)-10*limit.Millisecond), func() { call(c, 1) })
		}
	}
	p.Run(12 * limit.Second)
	event(p)
	p.Run(10 * limit.Second)
	for range 2 {
		for c := range admitted {
			call(c, dailyQuota-admitted[c])
		}
		p.Run(2 * limit.Second)
	}
	for c, got := range admitted {
		if got != dailyQuota {
			t.Errorf("client %d got %d tokens, want %d", c, got, dailyQuota)
		}
	}
}

func TestAllowancesWithholdNothingFromASuddenClient(t *testing.T) {
	for node := range 3 {
		for _, cost := range []limit.Amount{1, 300, dailyQuota} {
			t.Run(fmt.Sprintf("cost %d at node %d", cost, node), func(t *testing.T) {
				q := newSlowQuota(t, 1)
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
	q := newSlowQuota(t, 1)
	q.Split([]string{q.addrs[q.others[0]]})
	q.At(q.Now().Add(lease.Patience/3), q.Heal)
	q.spend(q.owner, dailyQuota-q.admitted)
	q.wantUsedUp()
}

func TestACrashLosesNoOlderUsageOfAnAllowance(t *testing.T) {
	for i := range 2 {
		q := newSlowQuota(t, 1)
		if _, waited := q.spend(q.others[i], 1); waited {
			t.Fatal("the node has no allowance")
		}
		q.Run(100 * limit.Millisecond)
		q.kill(q.others[i])
		q.Run(limit.Second)
		q.boot(q.others[i])
		q.Run(5 * limit.Second) // long before the allowance would end
		q.spend(q.owner, dailyQuota-q.admitted)
		q.wantUsedUp()
	}
}

// Membership does not notice that the node is cut off, so it goes on using its allowance.
func TestAnAllowanceThatCannotBeRecalledStaysWithheld(t *testing.T) {
	q := newSlowQuota(t, 1)
	q.Split([]string{q.addrs[q.others[0]]})
	q.send(3*limit.Second, q.owner, q.others[1])
	q.send(100*limit.Millisecond, q.others[0])
	q.Heal()
	q.Run(5 * limit.Second)
	q.finish()
}

func TestAllowancesWithANewOwner(t *testing.T) {
	forSeeds(t, 3, func(t *testing.T, seed uint64) {
		q := newSlowQuota(t, seed)
		q.kill(q.owner)
		q.send(2*limit.Second, q.others...)
		q.boot(q.owner)
		q.Run(5 * limit.Second)
		q.finish()
	})
}

// A settlement or another pool can use up a quota without any request for the owner.
func TestUsageThatOnlyTheRecordShowsEndsAllowances(t *testing.T) {
	for node := range 3 {
		q := newSlowQuota(t, 1)
		q.nodes[node].Records().Add(q.Now(), q.key, q.rule, dailyQuota-q.admitted)
		q.admitted = dailyQuota
		q.Run(100 * limit.Millisecond)
		q.wantUsedUp()
	}
}

func TestAnAllowanceEndsWithItsWindow(t *testing.T) {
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
		t.Fatalf("a node has no allowance: %v", waits)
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

func TestUnusedAllowancesDoNotBecomeUsageWithoutRecords(t *testing.T) {
	q := newSlowQuota(t, 1)
	typo := perClient("client", dailyQuota, "1m", 0)
	typo.Algorithm = policy.FixedWindow
	for _, snapshot := range []*policy.Snapshot{withExactSharing(compile(t, typo)), q.snapshot} {
		q.Run(3 * limit.Second)
		for _, e := range q.nodes {
			e.Driver().SetPolicy(q.Now(), snapshot)
		}
	}
	q.Run(3 * limit.Second)
	q.spend(q.owner, dailyQuota-q.admitted)
	q.wantUsedUp()
}
