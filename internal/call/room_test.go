package call

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// kinds has a limit for each table of an enforcer. None refills noticeably during a test.
var kinds = map[string]policy.Limit{
	"gossip":        {Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 10, Per: "1m"}},
	"exact":         {Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 10, Per: "1m"}, Sharing: "Exact"},
	"gossip-record": {Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 10, Per: "Month"}},
	"exact-record":  {Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 10, Per: "Month"}, Sharing: "Exact"},
	"slots":         {Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 2, Timeout: "24h"}},
}

// teams returns a policy of each kind in some namespaces. Its domain is NAMESPACE.KIND.
func teams(t *testing.T, namespaces ...string) *policy.Snapshot {
	t.Helper()
	var all []policy.Policy
	for _, namespace := range namespaces {
		for name, l := range kinds {
			l.Name = "limit"
			l.Key = []string{"request.host"}
			all = append(all, policy.Policy{Namespace: namespace, Name: name, Domain: namespace + "." + name, Limits: []policy.Limit{l}})
		}
	}
	snapshot, err := policy.Compile(policy.New("default", all))
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// reservation returns a reservation of a client that lasts for a day.
func (p *simulatedPool) reservation(node int, domain, client string, cost limit.Amount) *Reserve {
	r := &Reserve{Reservation: engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: limit.Day}}
	r.Engine = p.nodes[node%len(p.nodes)]
	r.Answer = new(request.Answer)
	r.Request = &request.Request{Domain: domain, Cost: cost, HTTP: &request.HTTP{Host: client}}
	return r
}

// flood makes reservations of 4,000 new clients that use their whole limit, 50 at a time.
func (p *simulatedPool) flood(domain string) {
	for batch := range 80 {
		var open []*Reserve
		for i := range 50 {
			open = append(open, p.reservation(i, domain, fmt.Sprint(p.Now(), batch, i), 10))
		}
		for waited := 0; len(open) > 0; waited++ {
			if waited > 100 {
				p.t.Fatalf("%d calls of %s have waited for 100 ms", len(open), domain)
			}
			open = slices.DeleteFunc(open, func(r *Reserve) bool { pending, _ := r.Step(p.Now(), polling{}); return !pending })
			p.Run(limit.Millisecond)
		}
	}
}

// granted makes one reservation for each of 20 clients, and returns how many are granted.
func (p *simulatedPool) granted(domain, clients string, cost limit.Amount, firstNode int) (n int) {
	for i := range 20 {
		r := p.reservation(firstNode+i, domain, fmt.Sprint(clients, i), cost)
		if err := p.run(r); err == nil && r.granted {
			n++
		}
	}
	return n
}

// use gives 20 clients of each kind of limit their whole quota.
func (p *simulatedPool) use(namespace, clients string) {
	p.t.Helper()
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		rounds := 1
		cost := limit.Amount(10)
		if kind == "slots" {
			rounds = 2
			cost = 1
		}
		for range rounds {
			if n := p.granted(namespace+"."+kind, clients, cost, 0); n != 20 {
				p.t.Errorf("%s.%s: %d of 20 %s clients are granted", namespace, kind, n, clients)
			}
		}
	}
	p.Run(limit.Second)
}

// wantUsedUp checks that the clients of use are denied at other nodes too.
func (p *simulatedPool) wantUsedUp(namespace, clients string) {
	p.t.Helper()
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if n := p.granted(namespace+"."+kind, clients, 1, 1); n != 0 {
			p.t.Errorf("%s.%s: %d of 20 %s clients have their quota again", namespace, kind, n, clients)
		}
	}
}

// short returns the limits that have lacked room at any node, as NAMESPACE.KIND.
func (p *simulatedPool) short() []string {
	names := map[string]bool{}
	for _, e := range p.nodes {
		r := e.Inspector().Report()
		for _, m := range r.Snapshot.Meters {
			if _, ok := r.Shortages[m.Limit]; ok {
				names[m.Quota.Namespace+"."+m.Quota.Policy] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func TestAFloodHarmsOnlyItsOwnLimit(t *testing.T) {
	suite.Only(t, suite.Long)
	for kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			p := newSimulatedPool(t, 3, teams(t, "shop", "other"))
			p.use("shop", "old")
			p.flood("other." + kind)
			p.use("shop", "new")
			p.flood("other." + kind)
			p.wantUsedUp("shop", "old")
			p.wantUsedUp("shop", "new")
			if got := p.short(); !slices.Equal(got, []string{"other." + kind}) {
				t.Errorf("the limits %q have lacked room, want only the flooded one", got)
			}
		})
	}
}

func TestAFloodLeavesRoomForTheOtherLimitsOfItsNamespace(t *testing.T) {
	p := newSimulatedPool(t, 3, teams(t, "shop", "other"))
	p.flood("other.slots")
	p.flood("other.exact-record")
	for _, domain := range []string{"other.gossip-record", "other.exact"} {
		if n := p.granted(domain, "a", 10, 0); n != 20 {
			t.Errorf("%s: %d of 20 clients are granted", domain, n)
		}
	}
	p.flood("other.exact-record")
	if n := p.granted("other.gossip-record", "a", 1, 1); n != 0 {
		t.Errorf("%d of 20 clients have their quota again", n)
	}
}

func TestAFullPoolHandsOverTheCountsOfOthers(t *testing.T) {
	p := newSimulatedPool(t, 3, teams(t, "shop", "other"))
	p.use("shop", "old")
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		p.flood("other." + kind)
	}
	p.add(p.nodes[0].Snapshot())
	p.announce(5 * limit.Second)
	p.wantUsedUp("shop", "old")
	p.use("shop", "new")
}

// The policies are deleted while calls wait for their owners, and one node learns that a second later.
func TestTheRoomOfDeletedPoliciesIsFreeAtOnce(t *testing.T) {
	p := newSimulatedPool(t, 3, teams(t, "shop", "other"))
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		p.flood("other." + kind)
	}
	for i := range 3000 {
		_, _ = p.reservation(i, "other.exact-record", fmt.Sprint("last", i), 1).Step(p.Now(), nil)
	}
	for _, e := range p.nodes[1:] {
		e.Driver().SetPolicy(p.Now(), teams(t, "shop"))
	}
	p.Run(limit.Second)
	if silent := p.nodes[0].Inspector().Report().Lease.Silent; silent > 0 {
		t.Errorf("the node with the old policies takes %d owners for silent", silent)
	}
	p.nodes[0].Driver().SetPolicy(p.Now(), teams(t, "shop"))
	for i := range 5 { // more holds than a second namespace gets
		p.use("shop", fmt.Sprint(i, "-"))
	}
	for i := range 5 {
		p.wantUsedUp("shop", fmt.Sprint(i, "-"))
	}
	if got := p.short(); len(got) > 0 {
		t.Errorf("the limits %q have lacked room", got)
	}
	p.Run(35 * limit.Second)
	before := p.frames
	p.Run(10 * limit.Second)
	if p.frames-before > 300 {
		t.Errorf("the idle pool sends %d frames in 10 s", p.frames-before)
	}
}
