package lease_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

const slowClient = 7

// waitingPart returns the part of the requests that wait for the owner, if 100 clients send three a second each.
func waitingPart(p *pool) float64 {
	p.load(300, func(i int) uint64 { return uint64(i % 100) }, p.anywhere)
	p.world.Run(30 * sec)
	return float64(p.waited) / float64(len(p.arrivals))
}

func TestSlowClientsFarBelowTheirLimitRarelyWait(t *testing.T) {
	p := newPool(t, 1, 3, bucket(1000, sec, 1000))
	if part := waitingPart(p); part > .1 || len(p.arrivals)-len(p.admissions) > 1 { // one may still wait
		t.Errorf("%.0f %% of the requests waited, and %d of %d were admitted", 100*part, len(p.admissions), len(p.arrivals))
	}
}

func TestSomeCountersGetNoLongLease(t *testing.T) {
	window, err := decide.FixedWindow(10_000, limit.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*pool){
		"a window":      func(p *pool) { p.params = window },
		"a slow refill": func(p *pool) { p.params = bucket(10_000, limit.Hour, 10_000) },
		"a small burst": func(p *pool) { p.params = bucket(20, sec, 20) },
	} {
		p := newPool(t, 1, 3, bucket(1000, sec, 1000))
		change(p)
		p.sendViews()
		if part := waitingPart(p); part < .6 {
			t.Errorf("%s: only %.0f %% of the requests waited", name, 100*part)
		}
	}
}

// withLongLeases returns a pool of three in which both other nodes have a long lease of the slow client.
func withLongLeases(t *testing.T) (p *pool, owner *member, others []*member) {
	t.Helper()
	p = newPool(t, 1, 3, bucket(2500, sec, 2500))
	p.policy = lease.Deny
	owner = p.owner(slowClient)
	others = slices.DeleteFunc(p.alive(), func(m *member) bool { return m == owner })
	for _, m := range append([]*member{owner}, others...) {
		m.request(slowClient, 1)
		p.world.Run(300 * ms)
	}
	if leased := owner.leased(); leased < 90 || leased > 102 { // 1/25 of the burst, and two used ones
		t.Fatalf("%d tokens are leased, want about 100", leased)
	}
	return p, owner, others
}

func (m *member) leased() limit.Amount { return m.node.Leased(m.sim.Now(), id(slowClient).Key) }

// burst returns how many of n simultaneous requests of the slow client a node admits.
func (m *member) burst(n int) int {
	before := len(m.admissions)
	for range n {
		m.request(slowClient, 1)
	}
	m.world.Run(lease.Patience)
	return len(m.admissions) - before
}

func TestLongLeasesWithholdLittleAndReturn(t *testing.T) {
	_, owner, _ := withLongLeases(t)
	if got := owner.burst(2500); got < 2398 {
		t.Errorf("the owner admits %d of a burst of 2500", got)
	}
	owner.world.Run(9 * sec) // before the leases would expire, and count as used
	if leased := owner.leased(); leased != 0 {
		t.Errorf("%d tokens are still leased", leased)
	}
}

func TestANewOwnerAndLongLeasesStayWithinTheLimit(t *testing.T) {
	for name, event := range map[string]func(*member){
		"the owner crashes": (*member).crash,
		"the owner leaves":  (*member).leave,
	} {
		t.Run(name, func(t *testing.T) {
			p, owner, _ := withLongLeases(t)
			event(owner)
			p.world.Run(4 * sec)
			p.admissions = nil
			for _, m := range p.alive() {
				for range 2500 {
					m.request(slowClient, 1)
				}
			}
			p.world.Run(lease.Patience)
			if !linearizable(&p.params, p.admissions) {
				t.Errorf("%d requests were admitted, and the burst is %d", len(p.admissions), p.params.Burst())
			}
		})
	}
}

// The others may have a new owner by now, which no longer counts the tokens as leased.
func TestANodeThatIsCutOffStopsUsingItsLongLease(t *testing.T) {
	p, _, others := withLongLeases(t)
	i := slices.Index(p.nodes, others[0])
	p.nodes[0], p.nodes[i] = p.nodes[i], p.nodes[0]
	p.split(1)
	p.world.Run(detection + ms)
	if got := others[0].burst(10); got != 0 {
		t.Errorf("the node admits %d requests", got)
	}
}

func TestAPausedNodeStopsUsingItsLongLease(t *testing.T) {
	p, _, others := withLongLeases(t)
	c := lease.Charge{ID: id(slowClient), Params: &p.params, Cost: 1}
	others[0].node.Take(others[0].sim.Now().Add(3*sec), &c, nil)
	if c.Outcome == lease.Admitted {
		t.Error("the node admits a request before its driver has run")
	}
}

func TestALowerLimitEndsALongLease(t *testing.T) {
	p, _, others := withLongLeases(t)
	lower := bucket(10, sec, 10)
	take := func() lease.Outcome {
		c := lease.Charge{ID: id(slowClient), Params: &lower, Cost: 1}
		others[0].node.Take(others[0].sim.Now(), &c, &request{member: others[0]})
		return c.Outcome
	}
	if take() != lease.Pending {
		t.Error("the node still uses the tokens of the higher limit")
	}
	p.world.Run(lease.Term) // the owner still has the higher limit, and answers with a long lease
	if take() != lease.Pending {
		t.Error("the node has accepted a long lease that is larger than its limit")
	}
}

func TestANodeThatLeavesReturnsItsLongLeases(t *testing.T) {
	p, owner, others := withLongLeases(t)
	others[0].leave()
	p.world.Run(sec)
	if others[0].up || owner.leased() != 0 {
		t.Errorf("the node still runs: %v; %d tokens are leased", others[0].up, owner.leased())
	}
}
