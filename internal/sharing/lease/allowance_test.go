package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// largeQuota is enough for allowances of about 50 tokens.
const largeQuota = 9700

// grantor is a trio whose client has made its first request, so its next ones get allowances.
type grantor struct {
	*trio
	used limit.Amount
}

func newGrantor(t *testing.T) *grantor { return newGrantorFor(t, 365*limit.Day) }

func newGrantorFor(t *testing.T, window limit.Span) *grantor {
	params, err := decide.FixedWindow(largeQuota, window)
	if err != nil {
		t.Fatal(err)
	}
	p := &grantor{trio: newRecordingTrio(t, params)}
	p.spend(p.owner, 1)
	return p
}

// spend sends a request that must be admitted.
func (p *grantor) spend(m *member, cost limit.Amount) {
	p.t.Helper()
	p.expectOutcome(m, cost, lease.Admitted)
	p.used += cost
}

// spendAtOnce sends a request, and reports whether it was admitted without a wait. No time passes.
func (p *grantor) spendAtOnce(m *member, cost limit.Amount) bool {
	c := lease.Charge{ID: id(p.key), Params: &p.params, Rule: p.rule, Cost: cost, OnUnreachable: lease.Deny}
	m.node.Take(m.sim.Now(), &c, nil)
	if c.Outcome == lease.Admitted {
		p.used += cost
	}
	return c.Outcome == lease.Admitted
}

// expectLastToken checks that the client gets exactly the rest of its quota at a node, and then nothing anywhere.
func (p *grantor) expectLastToken(m *member) {
	p.t.Helper()
	p.spend(m, largeQuota-p.used)
	for _, m := range p.alive() {
		p.expectOutcome(m, 1, lease.Denied)
	}
}

func (m *member) sendsRecords() sim.Filter {
	return func(from, _ string, frame []byte) bool { return from == m.name && frame[0] == record.Version }
}

// pause stops a node, and lets the others notice that.
func (p *grantor) pause(m *member, d limit.Span) {
	m.sim.Pause(d)
	m.side = 1
	m.sim.After(d, func() {
		m.side = 0
		p.sendViews()
	})
	p.world.Run(detection)
	p.updateOthers(m)
}

func (p *grantor) updateOthers(except *member) {
	for _, m := range p.alive() {
		if m != except {
			m.updateView()
		}
	}
	p.world.Run(3 * moment)
}

func TestAnAllowanceOutlastsHolderAndLedger(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.third, 1)
	p.world.Run(2 * limit.Minute)
	if !p.spendAtOnce(p.third, 1) {
		t.Error("the next request needs the owner")
	}
	for _, m := range p.nodes {
		if s := m.node.Stats(); s.Books+s.Leases > 0 {
			t.Errorf("%s has %d ledgers and %d holders", m.name, s.Books, s.Leases)
		}
	}
	p.expectLastToken(p.backup)
}

// Only the paused node knows its last tokens, so the new owner needs the grant.
func TestAPauseWhileTheOwnerChangesGrantsNoTokenTwice(t *testing.T) {
	for name, replaceOwner := range map[string]func(*grantor){
		"the backup takes over": func(p *grantor) { p.owner.leaving = true },
		"a new node takes over": func(p *grantor) {
			p.owner.leaving = true
			p.backup.leaving = true
			p.join()
			p.join()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGrantor(t)
			p.spend(p.third, 1)
			p.world.Run(10 * sec) // until the records are packed
			if !p.spendAtOnce(p.third, 40) {
				t.Fatal("the node has no allowance")
			}
			p.pause(p.third, 10*sec)
			replaceOwner(p)
			p.updateOthers(p.third)
			p.world.Run(3 * sec)

			heir := p.pool.owner(p.key)
			p.expectOutcome(heir, largeQuota-p.used+1, lease.Denied)
			p.spend(heir, largeQuota-p.used-largeQuota/64)
			p.world.Run(10 * sec)
			p.expectLastToken(heir)
		})
	}
}

func TestTheLastTokensOfAPausedOwnerAreNotGrantedTwice(t *testing.T) {
	p := newGrantor(t)
	p.spendAtOnce(p.owner, 5)
	p.pause(p.owner, 5*sec)
	p.expectOutcome(p.backup, largeQuota-p.used+1, lease.Denied)
	p.spend(p.backup, largeQuota-p.used-largeQuota/64)
	p.world.Run(7 * sec)
	p.expectLastToken(p.third)
}

func TestARequestWaitsForRecalledTokens(t *testing.T) {
	for _, at := range []int{0, 1} {
		p := newGrantor(t)
		p.spend(p.third, 1)
		answers := p.world.Withhold(t, p.third.sendsRecords())
		r := p.nodes[at].request(p.key, largeQuota-p.used)
		p.world.Run(15 * ms)
		if got := r.charge.Outcome; got != lease.Pending {
			t.Fatalf("node %d: outcome %v while the answer is lost, want Pending", at, got)
		}

		answers.Stop()
		p.world.Run(moment)
		if got := r.charge.Outcome; got != lease.Admitted {
			t.Errorf("node %d: outcome %v after a repeated Recall, want Admitted", at, got)
		}
	}
}

func TestARepeatedGrantBringsNoTokens(t *testing.T) {
	p := newGrantor(t)
	offers := p.world.Capture(t, p.owner.sends(lease.KindGrant))
	p.spend(p.third, 1)
	if !p.spendAtOnce(p.third, 40) {
		t.Fatal("the node has no allowance")
	}
	offers.Deliver()
	p.world.Run(ms)
	if p.spendAtOnce(p.third, 40) {
		t.Error("the allowance has begun again")
	}
}

func TestAGrantThatARecallHasOvertakenIsVoid(t *testing.T) {
	p := newGrantor(t)
	offers := p.world.Withhold(t, p.owner.sends(lease.KindGrant))
	p.leaseUnreported(1)
	p.spend(p.owner, largeQuota-p.used)
	offers.Deliver()
	p.world.Run(ms)
	if p.spendAtOnce(p.third, 1) {
		t.Error("the node uses a recalled allowance")
	}
}

func TestAnAllowanceEndsWithItsTerms(t *testing.T) {
	for name, change := range map[string]func(*grantor){
		"another view": func(p *grantor) { p.third.updateView() },
		"a pause":      func(p *grantor) { p.third.sim.SetClock(sec, 0) },
		"a reset":      func(p *grantor) { p.third.records.Reset(p.third.sim.Now(), id(p.key).Key, p.rule) },
		"another quota": func(p *grantor) {
			p.rule = p.rule.With(largeQuota/2, 1)
			p.params = p.rule.Params
		},
		"a sixteenth of the quota": func(p *grantor) {
			p.spend(p.owner, largeQuota/16)
			p.world.Run(moment)
		},
	} {
		p := newGrantor(t)
		p.spend(p.third, 1)
		change(p)
		if p.spendAtOnce(p.third, 1) {
			t.Errorf("the allowance outlasts %s", name)
		}
	}
}

func TestAnUndoneChargeReturnsToItsAllowance(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.third, 1)
	for range 5 {
		r := p.third.request(p.key, 40)
		if r.charge.Outcome != lease.Admitted || r.charge.Reading.Remaining != largeQuota-42 {
			t.Fatalf("outcome %v with %+v", r.charge.Outcome, r.charge.Reading)
		}
		p.third.node.Undo(p.third.sim.Now(), &r.charge)
	}
	p.expectLastToken(p.owner)
}

func TestOnlyAHolderThatIsMissingWithholdsTokens(t *testing.T) {
	for name, c := range map[string]struct{ borrows, leaves, withholds bool }{
		"it has vanished":      {borrows: true, withholds: true},
		"it has left in order": {borrows: true, leaves: true},
		"it had no allowance":  {},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGrantor(t)
			p.spend(p.backup, 1)
			if c.borrows {
				p.spend(p.third, 1)
			}
			p.third.leaving = c.leaves
			p.updateOthers(nil)
			p.pause(p.third, limit.Hour)
			p.world.Run(10 * sec)
			if c.withholds {
				r := p.owner.request(p.key, largeQuota-p.used)
				p.world.Run(moment)
				if r.charge.Outcome != lease.Denied || r.charge.Reading.RetryAfter != sec {
					t.Fatalf("outcome %v with %+v, want a denial for a second", r.charge.Outcome, r.charge.Reading)
				}
				p.third.crash() // the pool no longer expects it
				p.join()
				p.world.Run(detection + sec)
			}
			p.spend(p.owner, largeQuota-p.used)
		})
	}
}

// A reservation needs the owner's latest count, because one settlement may use up the quota.
func TestAReservationDoesNotUseAnAllowance(t *testing.T) {
	for name, c := range map[string]lease.Charge{
		"a reservation": {Reserve: true},
		"a hold":        {Hold: &record.Hold{Deadline: start.Add(limit.Hour)}},
	} {
		p := newGrantor(t)
		p.spend(p.third, 1)
		r := &request{member: p.third, began: p.world.Now()}
		r.charge = lease.Charge{ID: id(p.key), Params: &p.params, Rule: p.rule, Cost: 1, Reserve: c.Reserve, Hold: c.Hold}
		r.try(r)
		first := r.charge.Outcome
		p.world.Run(moment)
		if first != lease.Pending || r.charge.Outcome != lease.Admitted {
			t.Errorf("%s has the outcomes %v and %v, want Pending and Admitted", name, first, r.charge.Outcome)
		}
	}
}

func TestANodeWhoseClockIsAheadGetsALeaseInstead(t *testing.T) {
	p := newGrantor(t)
	p.third.sim.SetClock(2*limit.Day, 0)
	p.world.Run(sec)
	p.spend(p.third, 1)
}

// Denied requests count as demand too, so the owner expects to need every token.
func TestAGrantIsNotRecalledBeforeItIsSent(t *testing.T) {
	p := newGrantor(t)
	for range 10 {
		p.spendAtOnce(p.owner, largeQuota)
	}
	r := p.third.request(p.key, 1)
	p.world.Run(4 * ms)
	if got := r.charge.Outcome; got != lease.Admitted {
		t.Errorf("outcome %v after a round trip, want Admitted", got)
	}
}

// At some levels, the owner can grant an allowance only after it has recalled the previous one.
func TestARequestThatCausesARecallGetsItsToken(t *testing.T) {
	const enoughForAllowances = 2 * 64 * 3
	p := newGrantor(t)
	p.spend(p.owner, largeQuota-p.used-enoughForAllowances-10)
	for range 20 {
		for range 10 {
			p.spendAtOnce(p.owner, largeQuota+1) // this demand makes the owner recall at the next Ask
		}
		p.spend(p.third, 1)
		p.world.Run(sec) // a busy node would ask for a lease
	}
}

func TestAQuotaThatIsLoweredDuringAnAskDeniesNoRequestWithinIt(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.owner, 60)
	r := p.third.request(p.key, 1)
	p.world.Run(ms / 4) // the Ask is on its way
	p.rule = p.rule.With(100, 1)
	p.params = p.rule.Params
	r.charge.Rule = p.rule
	p.world.Run(moment)
	if got := r.charge.Outcome; got != lease.Admitted {
		t.Fatalf("outcome %v, want Admitted", got)
	}
	p.spend(p.third, 100-p.used-1)
	p.expectOutcome(p.third, 1, lease.Denied)
}

func TestAMissingHolderWithholdsLittleOfALowerQuota(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.third, 1)
	p.pause(p.third, limit.Hour)
	p.rule = p.rule.With(64, 1)
	p.params = p.rule.Params
	p.spend(p.owner, 63-p.used)
	p.expectOutcome(p.owner, 1, lease.Denied)

	for _, when := range []string{"with a ledger", "without one"} {
		c := lease.Charge{ID: id(p.key), Params: &p.params, Rule: p.rule, Cost: 1}
		p.owner.node.Look(p.owner.sim.Now(), &c)
		if leased := p.owner.node.Leased(p.owner.sim.Now(), c.ID.Key); c.Outcome != lease.Denied || leased != 1 {
			t.Errorf("%s, a look shows the outcome %v and %d withheld tokens, want Denied and 1", when, c.Outcome, leased)
		}
		p.world.Run(10 * sec)
	}
}

// Kubernetes stops listing a pod within seconds of its pause.
func TestAHolderThatIsNoLongerListedWithholdsTokensForAMinute(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.third, 1)
	p.spendAtOnce(p.third, 40)
	p.third.sim.Pause(limit.Hour)
	p.third.crash()
	p.world.Run(40 * sec)
	p.expectOutcome(p.owner, largeQuota-p.used+1, lease.Denied)
	p.world.Run(25 * sec)
	p.spend(p.owner, largeQuota-p.used)
}

func TestAMissingHolderWithholdsNothingOfTheNextWindow(t *testing.T) {
	p := newGrantorFor(t, 2*limit.Minute)
	p.spend(p.third, 1)
	p.pause(p.third, limit.Hour)
	p.world.Run(2 * limit.Minute)
	p.spend(p.owner, largeQuota)
}

// crowd fills the client's shard with active records, so that each node packs the client's record early.
func (p *grantor) crowd() {
	for i := range uint64(100) {
		neighbour := limit.Key{Hi: id(p.key).Key.Hi, Lo: i} // with the same shard and keepers
		for _, m := range p.nodes {
			m.records.Owned(m.sim.Now(), neighbour, p.rule)
		}
	}
}

// Nodes send their active records again after a crash. Packed ones depend on the hand-over.
func TestACrashAmongManyClientsLosesNoUsageOfAnAllowance(t *testing.T) {
	p := newGrantor(t)
	p.spend(p.backup, 1)
	p.spend(p.third, 1)
	p.world.Run(10 * sec)
	p.crowd()
	p.world.Break(p.owner.name, p.backup.name)
	if !p.spendAtOnce(p.third, 40) || !p.spendAtOnce(p.backup, 30) {
		t.Fatal("a node has no allowance")
	}
	p.world.Run(3 * sec) // the owner acknowledges the third node's usage, but cannot pass it on

	p.owner.crash()
	p.world.Run(detection + sec)
	now := p.backup.sim.Now()
	if got := p.params.Used(p.backup.records.Look(now, id(p.key).Key, p.rule), now); got != p.used {
		t.Errorf("the new owner counts %d tokens, want %d", got, p.used)
	}

	p.join()
	p.sendViews()
	p.world.Run(3 * sec)
	p.expectLastToken(p.third)
}
