package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// crowdedKeys is the MaxKeys of the pools in this file.
const crowdedKeys = 1000

var monthlyName = policy.Name{Namespace: "shop", Policy: "month", Limit: "once"}

// oncePer returns a policy that admits one request of each client in a period. The period is also its domain.
func oncePer(per, sharing string) policy.Policy {
	l := perClient("once", 1, per, 0)
	l.Algorithm = policy.FixedWindow
	l.Sharing = sharing
	return policy.Policy{Namespace: "shop", Name: strings.ToLower(per), Domain: per, Generation: 1, Limits: []policy.Limit{l}}
}

// visit sends one request for each of some clients, and returns how many were admitted. Each turn uses other nodes.
func (p *pool) visit(domain string, first, clients, turn int) (admitted int) {
	for i := first; i < first+clients; i++ {
		req := client(fmt.Sprint(i))
		req.Domain = domain
		p.askAndWait((i+turn)%len(p.nodes), req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				admitted++
			}
		})
		p.Run(200_000)
	}
	p.Run(limit.Second)
	return admitted
}

func eachSharingWithRecords(t *testing.T, test func(t *testing.T, p *pool)) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		t.Run(sharing, func(t *testing.T) {
			link := lan
			link.Loss = 0 // or onUnreachable would admit some requests
			p := newPoolFor(t, crowdedKeys, 1, 3, link, compileAll(t, oncePer("Month", sharing), oncePer("1h", sharing)))
			p.announce()
			p.Run(15 * limit.Second)
			test(t, p)
		})
	}
}

func TestAFloodOfAShorterLimitResetsNoCustomer(t *testing.T) {
	eachSharingWithRecords(t, func(t *testing.T, p *pool) {
		const early, late = crowdedKeys * 3 / 4, crowdedKeys / 5
		got := p.visit("Month", 0, early, 0)
		p.visit("1h", 0, 10*crowdedKeys, 0)
		got += p.visit("Month", early, late, 0)
		if got != early+late {
			t.Errorf("%d of %d new customers are admitted", got, early+late)
		}
		for turn := range 3 {
			if got := p.visit("Month", 0, early+late, turn); got > 0 {
				t.Errorf("%d of %d customers have a fresh month", got, early+late)
			}
		}
		for i, e := range p.nodes {
			r := e.Inspector().Report()
			if short := r.Shortages[r.Snapshot.Limit(monthlyName).ID]; short.Lost+short.Refused > 0 || r.Records.Records > crowdedKeys*3/2 {
				t.Errorf("node %d has %d records, and the quota has the shortage %+v", i, r.Records.Records, short)
			}
		}
	})
}

func TestAFloodOfALongerLimitLeavesRoomForAShorterOne(t *testing.T) {
	eachSharingWithRecords(t, func(t *testing.T, p *pool) {
		const guessers = crowdedKeys / 10
		p.visit("Month", 0, 2*crowdedKeys, 0)
		p.visit("1h", 0, guessers, 0)
		p.visit("Month", 2*crowdedKeys, 2*crowdedKeys, 0)
		if got := p.visit("1h", 0, guessers, 1); got > 0 {
			t.Errorf("%d of %d clients have a fresh hour", got, guessers)
		}
		if r := p.nodes[0].Inspector().Report(); r.Shortages[r.Snapshot.Limit(monthlyName).ID].Lost == 0 {
			t.Error("the quota does not report that it has evicted its own clients")
		}
	})
}
