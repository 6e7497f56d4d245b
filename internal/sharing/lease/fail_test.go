package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// replication is the highest age of a copy: up to 5 ms until the next round, up to 5 ms until
// the next call of Tick, and the delay of the frame.
const replication = 15 * ms

// The backup continues from its copy, which lacks the latest charges and grants of the owner.
// The pool admits at most these tokens above the limit, also if nodes admit their local shares
// until they know of the crash.
func TestAnOwnerThatCrashes(t *testing.T) {
	for _, c := range []struct {
		name   string
		policy lease.OnUnreachable
	}{
		{"deny", lease.Deny},
		{"local share", lease.LocalShare},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 10, bucket(1000, sec, 1000))
			p.policy = c.policy
			p.load(5000, oneKey, p.anywhere)
			p.world.Run(3 * sec)
			crashed := p.world.Now()
			lag := p.between(crashed.Add(-replication), crashed, anyAdmission)
			p.owner(7).crash()
			p.world.Run(4 * sec)
			over := p.over(&p.params)
			t.Logf("%d tokens above the limit; %d were admitted within %v before the crash", over, lag, replication.Duration())
			if most := 2 * lag; over > most {
				t.Errorf("%d tokens above the limit, want at most %d", over, most)
			}
			if got := p.between(crashed.Add(detection), crashed.Add(2*sec), anyAdmission); got < 900 {
				t.Errorf("%d tokens were admitted in the second after the crash was known, want nearly 1000", got)
			}
			if got := p.between(crashed.Add(2*sec), crashed.Add(4*sec), anyAdmission); got < 1950 {
				t.Errorf("%d tokens were admitted in two seconds after that, want nearly 2000", got)
			}
		})
	}
}

// This limit has almost no refill, so a token that is granted twice is never compensated. Some
// nodes learn of the crash much later than others, and admit their local shares until then.
func TestACrashThatSomeNodesNoticeLate(t *testing.T) {
	suite.Only(t, suite.Long)
	for _, policy := range []lease.OnUnreachable{lease.Deny, lease.LocalShare} {
		for _, lag := range []limit.Span{0, 50 * ms, 300 * ms} {
			for seed := range uint64(4) {
				p := newPool(t, seed, 10, bucket(1, limit.Hour, 1000))
				p.policy = policy
				p.lag = lag
				p.load(2000, oneKey, p.anywhere)
				p.world.Run(200 * ms)
				crashed := p.world.Now()
				p.owner(7).crash()
				p.world.Run(4 * sec)
				most := 1000 + 2*p.between(crashed.Add(-replication), crashed, anyAdmission) // nodes may use their leased tokens later
				if got := p.between(start, p.world.Now(), anyAdmission); got < 980 || got > most {
					t.Errorf("policy %d, known within %v, seed %d: %d tokens were admitted, want 1000 to %d", policy, lag.Duration(), seed, got, most)
				}
			}
		}
	}
}

// The tokens that a crashed node held return when its leases end.
func TestANodeWithLeasesThatCrashes(t *testing.T) {
	p := newPool(t, 1, 10, bucket(1000, sec, 1000))
	p.load(5000, oneKey, p.anywhere)
	p.world.Run(2 * sec)
	dead := p.nodes[0]
	if dead == p.owner(7) {
		dead = p.nodes[1]
	}
	dead.crash()
	p.world.Run(lease.Term + detection)
	since := p.world.Now()
	p.world.Run(2 * sec)
	p.exact(t, .95)
	if got := p.between(since, since.Add(2*sec), anyAdmission); got < 1960 {
		t.Errorf("%d tokens were admitted in 2 s, want nearly 2000", got)
	}
}

// In a split network the larger side keeps the exact limit. On the other side each node decides
// as OnUnreachable says. After the network has healed, the whole pool keeps the exact limit
// again.
func TestASplitNetwork(t *testing.T) {
	suite.Only(t, suite.Long)
	const far = 10 * sec // long enough to measure a rate
	for _, c := range []struct {
		name   string
		side   int // nodes on the smaller side
		policy lease.OnUnreachable
		// Admitted tokens of both sides, as a multiple of the rate.
		least, most float64
	}{
		{"3 of 10, local shares", 3, lease.LocalShare, 1.2, 1.35},
		{"5 of 10, local shares", 5, lease.LocalShare, .9, 1.05},
		{"3 of 10 deny", 3, lease.Deny, .9, 1.02},
		{"5 of 10 deny", 5, lease.Deny, 0, .01},
		{"3 of 10 admit", 3, lease.Admit, 2.3, 2.6},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 10, bucket(1000, sec, 500))
			p.policy = c.policy
			p.load(5000, oneKey, p.anywhere)
			p.world.Run(2 * sec)
			p.split(c.side)
			p.world.Run(3 * sec) // until the nodes have noticed it and have used the bursts
			begin := p.world.Now()
			p.world.Run(far)
			if got := float64(p.between(begin, begin.Add(far), anyAdmission)) / 10_000; got < c.least || got > c.most {
				t.Errorf("both sides admitted %.3f of the rate, want %g to %g", got, c.least, c.most)
			}
			p.heal()
			p.world.Run(3 * sec)
			begin = p.world.Now()
			p.world.Run(4 * sec)
			var after history
			for _, a := range p.admissions {
				if a.at >= begin {
					after.admit(a)
				}
			}
			if over := after.over(&p.params); over > 0 {
				t.Errorf("%d tokens above the limit after the network has healed", over)
			}
			if got := p.between(begin, begin.Add(4*sec), anyAdmission); got < 3900 {
				t.Errorf("%d tokens were admitted in the 4 s after the network has healed, want nearly 4000", got)
			}
		})
	}
}

// Two equal halves of a split network admit the limit together. When the network heals, nodes
// notice it at different times, and still no token is granted twice.
func TestNoTokenIsGrantedTwiceAfterASplit(t *testing.T) {
	p := newPool(t, 1, 10, bucket(1000, sec, 1000))
	p.lag = 50 * ms
	p.load(5000, oneKey, p.anywhere)
	p.world.Run(2 * sec)
	p.split(5)
	p.world.Run(3 * sec) // until the nodes have noticed it and have used the bursts
	since := history{admissions: []admission{{at: p.world.Now(), key: id(7).Key, cost: p.params.Burst()}}}
	before := len(p.admissions)
	p.world.Run(12 * sec) // long enough for the owner to forget the leases
	p.heal()
	p.world.Run(3 * sec)
	since.admissions = append(since.admissions, p.admissions[before:]...)
	if over := since.over(&p.params); over > 10 {
		t.Errorf("%d tokens above the limit, want at most one for each node", over)
	}
	begin := p.world.Now().Add(-2 * sec)
	if got := p.between(begin, p.world.Now(), anyAdmission); got < 1900 {
		t.Errorf("%d tokens were admitted in the 2 s after the network has healed, want nearly 2000", got)
	}
}

// The owner charges standalone usage after a split, even if the client has stopped.
func TestStandaloneUsageIsCharged(t *testing.T) {
	for name, before := range map[string]limit.Amount{"a client that the owner knows": 300, "a new client": 0} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, 1, 10, bucket(1, limit.Hour, 1000))
			use := func(requests limit.Amount) {
				for range requests {
					p.anywhere(0).request(7, 1)
					p.world.Run(ms)
				}
			}
			use(before)
			p.world.Run(100 * ms) // until unused tokens have been returned
			p.split(5)
			p.world.Run(detection)
			use(3000)
			if got := p.between(start, p.world.Now(), anyAdmission); got-before != 10 {
				t.Errorf("%d tokens were admitted by both halves, want 10: 1 %% of a long quota", got-before)
			}
			p.lag = 50 * ms
			p.heal()
			p.world.Run(3 * sec)
			use(3000)
			if got := p.between(start, p.world.Now(), anyAdmission); got < 850 || got > 1000 {
				t.Errorf("%d tokens were admitted, want nearly 1000", got)
			}
		})
	}
}

// A node that decides standalone asks every 8 ms. It stops when the owner answers, even if each
// answer takes longer. Then a refund reaches the owner again.
func TestStandaloneEndsOnASlowNetwork(t *testing.T) {
	for _, delay := range []limit.Span{1 * ms, 20 * ms, 100 * ms} {
		p := newPool(t, 1, 3, bucket(6, limit.Hour, 6))
		p.world.Link = func(string, string) sim.Link { return sim.Link{Min: delay, Max: delay + ms} }
		owner := p.owner(7)
		other := p.nodes[0]
		if other == owner {
			other = p.nodes[1]
		}
		for range 6 {
			owner.request(7, 1)
		}
		other.side = 1 // it sees itself alone, by mistake
		other.updateView()
		other.request(7, 1) // decided standalone
		p.heal()
		p.world.Run(5 * sec)
		other.request(7, -6)
		p.world.Run(sec)
		seen := lease.Charge{ID: id(7), Params: &p.params}
		owner.node.Look(owner.sim.Now(), &seen)
		if seen.Reading.Remaining != 6 {
			t.Errorf("delay %v: the owner has %d tokens left after a refund at another node, want 6", delay.Duration(), seen.Reading.Remaining)
		}
	}
}

func TestCosts(t *testing.T) {
	for _, cost := range []limit.Amount{2, 7, 50} {
		p := newPool(t, 1, 10, bucket(1000, sec, 500))
		p.world.Every(p.world.Now(), sec*limit.Span(cost)/3000, func() bool {
			p.anywhere(0).request(7, cost)
			return true
		})
		p.world.Run(6 * sec)
		p.exact(t, .9)
	}
}

// Refunded tokens can be used again. A cost of 0 charges nothing.
func TestRefundsAndCostsOfZero(t *testing.T) {
	p := newPool(t, 1, 10, bucket(1, limit.Hour, 100))
	for range 300 {
		p.anywhere(0).request(7, 1)
		p.world.Run(5 * ms)
	}
	if got := p.between(start, p.world.Now(), anyAdmission); got != 100 {
		t.Fatalf("%d tokens were admitted, want 100", got)
	}
	for range 40 {
		p.anywhere(0).request(7, -1)
		p.anywhere(0).request(7, 0)
	}
	p.world.Run(2 * sec)
	for range 300 {
		p.anywhere(0).request(7, 1)
		p.world.Run(5 * ms)
	}
	if got := p.between(start, p.world.Now(), anyAdmission); got != 100 {
		t.Errorf("%d tokens are used after 40 were refunded and requested again, want 100", got)
	}
}

// A node borrows a token to answer a cost of 0. If the owner is slow, the node has repeated its Ask before the Grant arrives.
// Neither may change the remaining tokens that a client sees.
func TestAnAnswerShowsTheRemainingTokens(t *testing.T) {
	for _, delay := range []limit.Span{ms, 15 * ms} {
		p := newPool(t, 1, 3, bucket(1, limit.Hour, 20))
		p.world.Link = func(string, string) sim.Link { return sim.Link{Min: delay, Max: delay} }
		left := limit.Amount(20)
		for _, m := range p.nodes {
			for _, cost := range []limit.Amount{0, 0, 2, 1, 0} {
				r := m.request(7, cost)
				p.world.Run(sec)
				left -= cost
				if c := r.charge; c.Outcome != lease.Admitted || c.Reading.Remaining != left {
					t.Errorf("with a delay of %v, %s answers a cost of %d with %d remaining tokens, want an admission with %d",
						delay.Duration(), m.name, cost, c.Reading.Remaining, left)
				}
			}
		}
	}
}

// If another limit denies a request, its tokens are refunded and other requests can use them.
func TestUndoneChargesCanBeUsedAgain(t *testing.T) {
	p := newPool(t, 1, 10, bucket(1000, sec, 200))
	p.load(3000, oneKey, func(i int) *member {
		m := p.anywhere(i)
		c := lease.Charge{ID: id(7), Params: &p.params, Cost: 3}
		m.node.Take(m.sim.Now(), &c, nil)
		if c.Outcome == lease.Admitted {
			m.node.Undo(m.sim.Now(), &c)
		}
		return m
	})
	p.world.Run(5 * sec)
	p.exact(t, .95)
}

// A flood of new keys does not reset the counter of a client that is at its limit.
func TestAFloodOfKeysResetsNoClientAtItsLimit(t *testing.T) {
	p := newPool(t, 1, 1, bucket(1, limit.Minute, 5))
	p.keys = 1000
	m := p.join()
	m.updateView()
	p.nodes = p.nodes[1:]
	m.updateView()
	for range 20 {
		m.request(7, 1)
	}
	for k := range uint64(20_000) {
		m.request(1000+k, 1)
		if k%100 == 0 {
			m.request(7, 1)
		}
	}
	p.world.Run(sec)
	if got := p.between(start, p.world.Now(), func(a admission) bool { return a.key == id(7).Key }); got != 5 {
		t.Errorf("%d tokens were admitted, want 5", got)
	}
	if ledgers := m.node.Stats().Books; ledgers > 1000 {
		t.Errorf("%d ledgers are stored, want at most 1000", ledgers)
	}
}
