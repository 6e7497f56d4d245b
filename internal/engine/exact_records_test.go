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
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// exactQuota is a pool with one client of a daily Exact limit, which has a record.
type exactQuota struct {
	*pool
	key      limit.Key
	rule     *record.Rule
	admitted limit.Amount
}

const dailyQuota = 2000

func newExactQuota(t *testing.T, seed uint64, nodes int, link sim.Link) *exactQuota {
	l := perClient("client", dailyQuota, "24h", 0)
	l.Algorithm = policy.FixedWindow
	snapshot := withExactSharing(compile(t, l))
	for i := range snapshot.Meters {
		snapshot.Meters[i].OnUnreachable = policy.Deny
	}
	q := &exactQuota{pool: newPool(t, seed, nodes, link, snapshot)}
	for i := range q.nodes {
		q.setView(i)
	}
	q.Run(4 * limit.Second)
	q.key, q.rule = accountOf(q.nodes[0], "client").Record()
	if q.rule == nil {
		t.Fatal("the limit has no records")
	}
	return q
}

// setView tells a node that all its peers have records, and which nodes are leaving.
func (q *exactQuota) setView(node int, leaving ...int) {
	v := q.view(node)
	v.Leaving = slices.Contains(leaving, node)
	for i := range v.Members {
		m := &v.Members[i]
		if slices.ContainsFunc(leaving, func(j int) bool { return nameOf(j) == m.Name }) {
			m.State = gossip.Leaving
		}
	}
	q.nodes[node].Driver().SetView(q.Now(), v)
}

// send offers 1000 requests a second, each to one of some nodes. Afterwards some may still wait.
func (q *exactQuota) send(d limit.Span, to ...int) {
	for range d / limit.Millisecond {
		q.askAndWait(to[q.Rand().IntN(len(to))], client("a"), func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				q.admitted++
			}
		})
		q.Run(limit.Millisecond)
	}
}

// roles returns the owner of the counter, and the other nodes.
func (q *exactQuota) roles() (owner int, others []int) {
	owner = -1
	for i, e := range q.nodes {
		if e != nil && slices.ContainsFunc(slices.Collect(e.Records().All(q.Now())), func(s record.Summary) bool { return s.Owned }) {
			owner = i
		} else if e != nil {
			others = append(others, i)
		}
	}
	if owner < 0 {
		q.t.Fatal("no owner has the record")
	}
	return owner, others
}

// dropRecords makes a node ignore the frames of package record for some time. Other frames arrive.
func (q *exactQuota) dropRecords(node int, d limit.Span) {
	e := q.nodes[node]
	out := q.Outbox(q.addrs[node])
	until := q.Now().Add(d)
	q.Attach(q.addrs[node], func(from string, frame []byte) {
		if frame[0] != record.Version || q.Now() >= until {
			_ = e.Driver().Receive(q.Now(), from, frame, out) // frames from strangers are rejected
			e.Driver().Flush(q.Now(), out)
		}
	})
}

// finish uses the rest of the quota. The client must get exactly its quota, and the record must agree.
func (q *exactQuota) finish() {
	q.t.Helper()
	owner, others := q.roles()
	for range 2 {
		q.send(2*limit.Second, append(others, owner)...)
		q.Run(3 * lease.Term) // until unused leases have returned
	}
	owner, _ = q.roles()
	if recorded := q.nodes[owner].Records().Balance(q.Now(), q.key, q.rule).Used; q.admitted != dailyQuota || recorded != dailyQuota {
		q.t.Errorf("%d requests were admitted and %d recorded, want %d", q.admitted, recorded, dailyQuota)
	}
}

func forSeeds(t *testing.T, seeds uint64, f func(*testing.T, uint64)) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { f(t, seed) })
	}
}

// Short bursts of requests end with an Ask whose loss no later one makes up for.
func TestExactRecordsWithLostAndLateFrames(t *testing.T) {
	forSeeds(t, 3, func(t *testing.T, seed uint64) {
		q := newExactQuota(t, seed, 4, lan)
		q.Link = func(string, string) sim.Link {
			return sim.Link{Loss: .2, Repeat: .1, Min: limit.Millisecond, Max: 30 * limit.Millisecond}
		}
		for range 15 {
			q.send(100*limit.Millisecond, q.Rand().IntN(4))
			q.Run(300 * limit.Millisecond)
		}
		q.Link = func(string, string) sim.Link { return lan }
		q.Run(3 * lease.Term)
		owner, _ := q.roles()
		if recorded := q.nodes[owner].Records().Balance(q.Now(), q.key, q.rule).Used; recorded != q.admitted {
			t.Errorf("the owner has recorded %d of %d tokens", recorded, q.admitted)
		}
		q.finish()
	})
}

func TestExactRecordsWithCellsThatFitIntoNoAsk(t *testing.T) {
	for _, lost := range []limit.Span{0, lease.Term / 2, 5 * lease.Term} {
		t.Run(fmt.Sprint("frames are lost for ", lost.Duration()), func(t *testing.T) {
			q := newExactQuota(t, 1, 3, lan)
			q.send(200*limit.Millisecond, 0, 1, 2)
			owner, others := q.roles()
			q.dropRecords(owner, lost)
			for range 300 {
				q.nodes[others[0]].Records().Reserve(q.Now(), q.key, q.rule, 0, &record.Hold{Deadline: q.Now().Add(limit.Hour)})
			}
			q.send(500*limit.Millisecond, others[0])
			q.send(lost, owner, others[1])
			q.finish()
		})
	}
}

// A node uses its lease while it is cut off, which membership does not notice. The others go on until long after
// the lease has lapsed.
func TestExactRecordsWithALapsedLease(t *testing.T) {
	forSeeds(t, 2, func(t *testing.T, seed uint64) {
		q := newExactQuota(t, seed, 3, lan)
		q.send(100*limit.Millisecond, 0, 1, 2)
		owner, others := q.roles()
		q.send(500*limit.Millisecond, others[0])
		q.Split([]string{q.addrs[others[0]]})
		before := q.admitted
		q.send(100*limit.Millisecond, others[0])
		if q.admitted < before+5 {
			t.Fatalf("the node has used only %d leased tokens", q.admitted-before)
		}
		q.send(5*lease.Term, owner, others[1])
		q.Heal()
		q.Run(2 * limit.Second)
		q.finish()
	})
}

// The owner never learns whether the node has used its lease. It has not, so the client gets those tokens.
func TestExactRecordsForgiveAnUnusedLease(t *testing.T) {
	q := newExactQuota(t, 1, 3, lan)
	q.send(100*limit.Millisecond, 0, 1, 2)
	owner, others := q.roles()
	q.send(500*limit.Millisecond, others[0])
	q.Run(lease.Patience)
	q.Split([]string{q.addrs[others[0]]})
	q.Run(5 * lease.Term)
	rest := dailyQuota - q.admitted
	if retry := q.answerTo(owner, client("a"), rest).Verdict.RetryAfter; retry != lease.Term {
		t.Errorf("a request for the withheld tokens should come again after %v, want a second", retry.Duration())
	}
	if retry := q.answerTo(owner, client("a"), rest+1).Verdict.RetryAfter; retry <= lease.Term {
		t.Errorf("a request beyond the quota should come again after %v, want the next day", retry.Duration())
	}
	q.Heal()
	q.Run(2 * limit.Second)
	q.finish()
}

// Two of three nodes leave. The third has missed the usage, and their hand-over arrives late.
func TestExactRecordsWithAnOwnerThatLacksTheRecord(t *testing.T) {
	forSeeds(t, 2, func(t *testing.T, seed uint64) {
		q := newExactQuota(t, seed, 3, lan)
		q.send(10*limit.Millisecond, 0, 1, 2)
		owner, others := q.roles()
		heir := others[0]
		q.dropRecords(heir, limit.Hour)
		q.send(1800*limit.Millisecond, owner, others[1])
		q.Run(10 * limit.Second) // until no Ask carries the cells any more
		q.dropRecords(heir, 700*limit.Millisecond)
		for i := range q.nodes {
			q.setView(i, owner, others[1])
		}
		q.send(limit.Second, heir)
		owner, _ = q.roles()
		if owner != heir {
			t.Fatalf("node %d is the owner, want %d", owner, heir)
		}
		q.finish()
	})
}

func TestACostBeyondALocalShareGetsAShortRetryAfter(t *testing.T) {
	l := yearly("client", 1000, "Exact")
	l.Charge = policy.Always
	q := newQuotaPool(t, l)
	q.passes(client("a"), 3)
	_, others := q.roles()
	q.Split([]string{q.addrs[others[0]]})
	for range 20 {
		q.answerTo(others[0], client("a"), 0)
		q.Run(100 * limit.Millisecond)
	}
	q.answerTo(others[0], client("a"), 50)
	if ans := q.answerTo(others[0], client("a"), 50); ans.Outcome != request.Denied || ans.Verdict.RetryAfter > limit.Second {
		t.Errorf("the answer is %v with %+v, want a denial for at most a second", ans.Outcome, ans.Verdict)
	}
}
