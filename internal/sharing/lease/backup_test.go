package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Clients use up their quotas and fall silent, so no request sends their ledgers to a new backup.
func TestIdleCountersHaveABackupAfterAChangeOfThePool(t *testing.T) {
	suite.Only(t, suite.Long)
	const keys = 200
	for name, change := range map[string]func(*pool){
		"a node leaves":  func(p *pool) { p.nodes[3].leave() },
		"a node crashes": func(p *pool) { p.nodes[3].crash() },
		"a node joins":   func(p *pool) { p.join(); p.sendViews() },
	} {
		for _, lag := range []limit.Span{0, 500 * ms} {
			for victim := range 3 {
				p := newPool(t, uint64(victim), 4, bucket(10, limit.Day, 10))
				for k := range uint64(keys) {
					p.owner(k).request(k, 10)
				}
				p.world.Run(sec)
				p.lag = lag
				change(p)
				p.world.Run(5 * sec)
				p.nodes[victim].crash()
				p.world.Run(5 * sec)
				lost := 0
				for k := range uint64(keys) {
					if p.owner(k).request(k, 1).charge.Outcome == lease.Admitted {
						lost++
					}
				}
				if lost > 0 {
					t.Errorf("%s, views lag by %v, node %d crashes: %d of %d counts are lost", name, lag.Duration(), victim, lost, keys)
				}
			}
		}
	}
}

// After a network split, an owner may have removed its backup from its view, while the backup has kept the owner.
func TestABackupThatWasOutOfTheViewAcceptsLaterCopies(t *testing.T) {
	p := newPool(t, 1, 3, bucket(1000, month, 1000))
	owner := p.nodes[0]
	key := p.keyOwnedBy(owner, 0)
	owner.admittedOf(key, 900)
	for _, m := range p.nodes[1:] {
		m.up = false
		owner.updateView()
		m.up = true
		owner.updateView()
	}
	p.world.Run(2 * sec)
	owner.admittedOf(key, 100)
	owner.crash()
	p.world.Run(5 * sec)
	if got := p.owner(key).admittedOf(key, 100); got > 0 {
		t.Errorf("the backup admits %d requests of a client that has used its quota, want none", got)
	}
}
