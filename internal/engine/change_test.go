package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A client has used most of its quota. An operator lowers the limit by mistake, and raises it
// again. In some cases, each node restarts in between.
func TestUsageSurvivesALimitThatIsLoweredForAMoment(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow} {
			for _, restart := range []bool{false, true} {
				t.Run(fmt.Sprint(sharing, " ", algorithm, " restart ", restart), func(t *testing.T) {
					l := perClient("client", 1000, "24h", 0)
					l.Algorithm = algorithm
					l.Sharing = sharing.String()
					high := compile(t, l)
					l.Rate.Requests = 10
					low := compile(t, l)
					p := newPool(t, 1, 3, lan, high)
					used, _ := p.offer(client("a"), 900, limit.Second, []float64{1, 1, 1})
					p.change(low)
					if got, _ := p.offer(client("a"), 100, limit.Second, []float64{1, 1, 1}); got > 0 {
						t.Errorf("the lower limit admitted %d, want 0", got)
					}
					for i := range p.nodes {
						if restart {
							p.restart(i)
						}
					}
					p.change(high)
					if got, _ := p.offer(client("a"), 200, 4*limit.Second, []float64{1, 1, 1}); used+got < 990 || used+got > 1010 {
						t.Errorf("%d were admitted after the limit was raised again, want the %d that were left", got, 1000-used)
					}
				})
			}
		}
	}
}

// The period 1m is a likely typo for a month. With 2m, the limit keeps its records.
func TestAQuotaSurvivesAPeriodThatIsShortForAMoment(t *testing.T) {
	for _, c := range []struct{ sharing, per string }{{"", "1m"}, {"Exact", "1m"}, {"", "2m"}, {"Exact", "2m"}} {
		l := perClient("client", 10, "Month", 0)
		l.Algorithm = policy.FixedWindow
		l.Sharing = c.sharing
		monthly := compile(t, l)
		l.Rate.Per = c.per
		p := newPool(t, 1, 3, lan, monthly)
		p.Run(4 * limit.Second)
		p.Run(5 * limit.Second)
		send := func(group string, requests float64) (admitted int) {
			for i := range 8 {
				admitted += p.offerPatiently(client(fmt.Sprint(group, i)), requests, limit.Second)
			}
			return admitted
		}
		send("used up", 20)
		p.change(compile(t, l))
		send("used up", 1)
		p.Run(3*limit.Minute - limit.Span(p.Now())%limit.Minute)
		send("used up", 1)
		send("modest", 1)
		p.change(monthly)
		p.Run(6 * limit.Minute)
		if again, modest := send("used up", 5), send("modest", 5); again > 0 || modest < 40 {
			t.Errorf("%+v: after the revert, used-up clients get %d requests, and modest ones %d of 40", c, again, modest)
		}
	}
}

// change sets a snapshot on every node, including those that start later.
func (p *pool) change(s *policy.Snapshot) {
	p.snapshot = s
	p.setPolicy(s)
	p.Run(limit.Second)
}

// restart stops a node gracefully, and starts it again.
func (p *pool) restart(i int) {
	p.t.Helper()
	leaving := p.view(i)
	leaving.Leaving = true
	p.nodes[i].Driver().SetView(p.Now(), leaving)
	for j, e := range p.nodes {
		if j != i {
			v := p.view(j)
			for k := range v.Members {
				if v.Members[k].Name == nameOf(i) {
					v.Members[k].State = gossip.Leaving
				}
			}
			e.Driver().SetView(p.Now(), v)
		}
	}
	for range 5000 {
		if p.nodes[i].Driver().Left() {
			break
		}
		p.Run(limit.Millisecond)
	}
	p.kill(i)
	p.boot(i)
	for j, e := range p.nodes {
		if j != i {
			e.Driver().SetView(p.Now(), p.view(j))
		}
	}
	p.join()
}

// The requests of one client contain one of two limits. Each limit keeps its usage, also on the
// other node.
func TestUsageSurvivesALowerLimitInARequest(t *testing.T) {
	p := newPool(t, 1, 2, lan, compile(t, perClient("http", 1, "1s", 1)))
	high, low := own("a", 1000, limit.Day, ""), own("a", 10, limit.Day, "")
	used := admitted(p.nodes[0], p.Now(), high, 900)
	for range 5 {
		for _, e := range p.nodes {
			p.Run(100 * limit.Millisecond)
			if got := admitted(e, p.Now(), low, 3); got != 0 {
				t.Errorf("the lower limit admitted %d, want 0", got)
			}
			p.Run(100 * limit.Millisecond)
			used += admitted(e, p.Now(), high, 5)
		}
	}
	p.Run(limit.Second)
	used += admitted(p.nodes[1], p.Now(), high, 200)
	if used < 990 || used > 1010 {
		t.Errorf("%d were admitted in all, want 1000", used)
	}
}

// An owner asks a new enforcer for its records before it grants, although that one owns nothing yet.
func TestAStartingEnforcerBeginsAHandOver(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, yearly("quota", 100, "Exact")))
	p.Run(10 * limit.Second)
	for _, guest := range []bool{true, false} {
		v := p.view(0)
		v.Members = append(v.Members, gossip.Member{Name: limit.NodeID(fmt.Sprint(guest)), Address: fmt.Sprint(guest), State: gossip.Alive, Guest: guest})
		p.nodes[0].Driver().SetView(p.Now(), v)
		if p.nodes[0].HandingOver(p.Now()) == guest {
			t.Errorf("with a new node (guest: %v), HandingOver is %v", guest, guest)
		}
	}
}

// A leaving enforcer answers no Ask. Its peers must know that before their requests give up.
func TestALostLeaveFrameIsRepeatedInTime(t *testing.T) {
	p := newPool(t, 1, 3, sim.Link{Max: limit.Millisecond}, compile(t, yearly("quota", 100, "Exact")))
	p.Run(10 * limit.Second)
	v := p.view(0)
	v.Leaving = true
	p.nodes[0].Driver().SetView(p.Now(), v)
	p.nodes[0].Driver().Tick(p.Now(), p.Outbox("nowhere")) // the peers drop frames from this address
	for range lease.Patience / 2 / gossip.Interval {
		p.Run(gossip.Interval)
		p.nodes[0].Driver().Tick(p.Now(), p.Outbox(p.addrs[0]))
	}
	if !p.nodes[1].HandingOver(p.Now()) {
		t.Error("a peer does not know of the hand-over")
	}
}
