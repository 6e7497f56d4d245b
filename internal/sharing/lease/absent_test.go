package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// These tests have enforcers that do not answer, but stay in the view, as with a fixed list of peers.

// The owner reclaims the tokens of such an enforcer between these times after its failure.
const tooSoon, soonEnough = 55 * sec, 65 * sec

// expectWithheld checks that the client does not get the whole rest of its quota at a node.
func (p *grantor) expectWithheld(m *member) {
	p.t.Helper()
	p.expectOutcome(m, largeQuota-p.used, lease.Denied)
}

// cutOff splits the network between some nodes and the others. All notice that after the time detection.
func (p *grantor) cutOff(nodes ...*member) {
	for _, m := range p.nodes {
		m.side = 0
	}
	var names []string
	for _, m := range nodes {
		m.side = 1
		names = append(names, m.name)
	}
	p.world.Heal()
	p.world.Split(names)
	p.world.At(p.world.Now().Add(detection), p.sendViews)
}

func TestADeadEnforcerWithholdsTokensForAMinute(t *testing.T) {
	for name, lend := range map[string]func(*grantor) (dead, owner *member){
		"an allowance": func(p *grantor) (_, _ *member) {
			p.spend(p.third, 1)
			return p.third, p.owner
		},
		"the owner's grant to itself": func(p *grantor) (_, _ *member) { return p.owner, p.backup },
		"a lease": func(p *grantor) (_, _ *member) {
			p.world.Withhold(p.t, p.third.receives(lease.KindGrant))
			p.leaseUnreported(largeQuota / 2) // too much for an allowance
			return p.third, p.owner
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGrantor(t)
			dead, owner := lend(p)
			p.pause(dead, limit.Hour)
			for range tooSoon / (5 * sec) {
				p.world.Run(5*sec - 3*moment)
				p.updateOthers(dead) // as when a guest comes or goes
			}
			p.expectWithheld(owner)
			p.world.Run(soonEnough - tooSoon)
			p.spend(owner, largeQuota-p.used)
			p.expectOutcome(owner, 1, lease.Denied)
		})
	}
}

func TestALeaseThatLapsesLongAfterADeathReturnsAtOnce(t *testing.T) {
	p := newGrantor(t)
	p.pause(p.backup, limit.Hour)
	p.world.Run(soonEnough)
	p.world.Withhold(t, p.third.receives(lease.KindGrant))
	p.leaseUnreported(largeQuota / 2)
	p.world.Run(5 * sec)
	p.spend(p.owner, largeQuota-p.used)
}

// The tokens that it has admitted just before are granted twice. They count when it returns.
func TestAnEnforcerThatReturnsHasNoAllowanceLeft(t *testing.T) {
	const unsent = 10
	for name, fail := range map[string]func(*grantor){
		"frozen": func(p *grantor) { p.pause(p.third, soonEnough+sec) },
		"cut off": func(p *grantor) {
			p.cutOff(p.third)
			p.world.Run(detection + moment)
			if p.spendAtOnce(p.third, 1) {
				p.t.Error("a minority uses its allowance")
			}
			p.world.At(p.world.Now().Add(soonEnough), p.heal)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGrantor(t)
			p.spend(p.third, 1)
			if !p.spendAtOnce(p.third, unsent) {
				t.Fatal("the node has no allowance")
			}
			fail(p)
			p.third.sim.After(soonEnough-2*sec, func() { // a frozen node runs this before it gets a frame or a view
				if p.spendAtOnce(p.third, 1) {
					t.Error("the node uses a reclaimed allowance")
				}
			})
			p.world.Run(soonEnough - 3*sec)
			p.spend(p.owner, largeQuota-p.used+unsent)

			p.world.Run(10 * sec)
			now := p.owner.sim.Now()
			state := p.owner.records.Look(now, id(p.key).Key, p.rule)
			if got := p.params.Used(state, now) + p.params.Aside(state, now); got != largeQuota+unsent {
				t.Errorf("the owner counts %d tokens, want %d", got, largeQuota+unsent)
			}
			for _, m := range p.nodes {
				p.expectOutcome(m, 1, lease.Denied)
			}
		})
	}
}

// While the owner is away, the holder can get a new allowance from the backup.
func TestTheMinuteBeginsWhenTheOwnerIsBack(t *testing.T) {
	const away = 2 * limit.Minute
	for name, leave := range map[string]func(*grantor){
		"from a minority": func(p *grantor) { p.cutOff(p.owner) },
		"from a freeze": func(p *grantor) {
			p.cutOff(p.third)
			p.world.Run(5 * sec)
			p.owner.sim.Pause(away)
			p.cutOff(p.owner)
			p.owner.up = false // so that it gets no view while it is frozen
			p.owner.sim.After(0, func() { p.owner.up = true })
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGrantor(t)
			leave(p)
			p.world.Run(away - 2*sec)
			p.spend(p.third, 1)
			p.cutOff(p.third)
			if !p.spendAtOnce(p.third, 10) {
				t.Fatal("the node has no allowance")
			}
			p.world.Run(3 * sec)
			p.sendViews()
			p.world.Run(tooSoon - 3*sec)
			p.expectOutcome(p.owner, largeQuota-p.used+1, lease.Denied)
			p.world.Run(soonEnough - tooSoon)
			p.spend(p.owner, largeQuota-p.used)
		})
	}
}

func TestANewOwnerWaitsAMinuteToo(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.third, 1)
	p.pause(p.third, limit.Hour)
	p.owner.leaving = true
	p.backup.leaving = true
	heir := p.join() // it has never reached the holder
	p.updateOthers(p.third)
	p.world.Run(tooSoon)
	p.expectWithheld(heir)
	p.world.Run(soonEnough - tooSoon)
	p.spend(heir, largeQuota-p.used)
}

// A pool of two has the same views as the halves of a larger one.
func TestAnEvenSplitReclaimsNothing(t *testing.T) {
	p := newGrantor(t)
	fourth := p.join()
	p.sendViews()
	p.world.Run(5 * sec)
	for _, m := range p.nodes {
		p.spend(m, 1)
	}
	p.cutOff(p.third, fourth)
	for _, m := range p.nodes {
		if !p.spendAtOnce(m, 10) {
			t.Fatalf("%s has no allowance", m.name)
		}
	}
	p.world.Run(3 * limit.Minute)
	for _, m := range p.nodes {
		p.expectOutcome(m, 1, lease.Denied)
		if !m.records.MissesHolders() {
			t.Errorf("%s has given up on the other half", m.name)
		}
	}
	p.cutOff(p.third)
	p.world.Run(tooSoon)
	if !p.owner.records.MissesHolders() {
		t.Error("the time in a minority counts for the minute")
	}
	p.heal()
	p.world.Run(5 * sec)
	p.expectLastToken(p.owner)
}
