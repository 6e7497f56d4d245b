package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Each test in this file checks one promise of the package comment, by withholding or repeating a message or a view.
// These promises have their tests elsewhere:
//
//	never more than one limiter would admit  TestNoOrderOfFramesAdmitsTooMuch
//	a slow client gets a long lease          TestSlowClientsFarBelowTheirLimitRarelyWait
//	idle leases are recalled before a denial recall_test.go
//	allowances                               allowance_test.go
//	the send window and its backoff          TestTheWindowBoundsFramesToASilentOwner

// A request waits for the owner's answer, and a lost Ask is repeated.
func TestARequestWaitsForItsGrant(t *testing.T) {
	for name, kind := range map[string]lease.Kind{"Ask": lease.KindAsk, "Grant": lease.KindGrant} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t, quota(100))
			lost := p.world.Withhold(t, all(kind))
			r := p.third.request(p.key, 10)
			p.world.Run(10 * ms)
			if got := r.charge.Outcome; got != lease.Pending {
				t.Fatalf("outcome %v while the message is lost, want Pending", got)
			}

			lost.Stop()
			p.world.Run(moment)
			if got := r.charge.Outcome; got != lease.Admitted {
				t.Errorf("outcome %v once it gets through, want Admitted", got)
			}
		})
	}
}

// A busy node gets tokens ahead, so its requests need not wait. It returns those that it does not use.
func TestABusyNodeAdmitsWithoutAGrantAndReturnsTheRest(t *testing.T) {
	p := newTrio(t, quota(1000))
	used := p.third.admittedOf(p.key, 100)
	grants := p.world.Withhold(t, p.owner.sends(lease.KindGrant))
	p.expectOutcome(p.third, 5, lease.Admitted)
	p.world.Run(3 * moment)

	grants.Stop()
	p.world.Run(lease.Term / 2)
	p.expectLedger("after the client has stopped", p.owner, 1000-used-5, 0)
}

// The owner grants only tokens that are left. Until a leased token is reported, refill cannot replace it.
func TestNoRefillReplacesLeasedTokens(t *testing.T) {
	p := newTrio(t, bucket(100, sec, 100))
	reports := p.leaseUnreported(80)
	p.world.Run(3 * moment)
	p.expectLedger("before the report", p.owner, 20, 80)
	p.expectOutcome(p.backup, 21, lease.Denied)

	reports.Deliver()
	p.world.Run(100 * ms)
	p.expectLedger("100 ms after the report", p.owner, 30, 0)
}

// A lease ends after Term. Tokens that are still leased then count as used.
func TestUnreportedTokensCountAsUsedAfterTheTerm(t *testing.T) {
	p := newTrio(t, quota(100))
	reports := p.leaseUnreported(10)
	p.world.Run(lease.Term - moment)
	p.expectLedger("before the end of the lease", p.owner, 90, 10)
	p.world.Run(moment)
	p.expectLedger("after the end of the lease", p.owner, 90, 0)

	reports.Deliver()
	p.world.Run(lease.Term / 2)
	p.expectLedger("after a late report", p.owner, 90, 0)
}

// A lease also ends after Term if it comes from the previous owner, and its holder never registers with the new one.
func TestALeaseOfThePreviousOwnerEnds(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.leaseUnreported(10)
	p.sendViews()
	p.world.Run(2 * moment)
	p.expectLedger("after the takeover", p.owner, 60, 10)
	p.world.Run(lease.Term)
	p.expectLedger("a term later", p.owner, 60, 0)
}

// A lease ends first at the node that holds it, which counts from when it sent the Ask. It also ends with the window of the
// limit. No clocks are compared.
func TestALateGrantDoesNotExtendItsLease(t *testing.T) {
	window, err := decide.FixedWindow(100, sec)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		params decide.Params
		delay  limit.Span
		want   lease.Outcome
	}{
		"within the term":   {quota(100), lease.Term - moment, lease.Admitted},
		"after the term":    {quota(100), lease.Term, lease.Denied},
		"within the window": {window, sec/2 - moment, lease.Admitted},
		"after the window":  {window, sec / 2, lease.Denied},
	} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t, c.params)
			p.third.sim.SetClock(2*moment, 0)
			p.world.Run(sec / 2)
			grant := p.world.Withhold(t, p.owner.sends(lease.KindGrant))
			p.leaseUnreported(10)
			p.world.Run(c.delay - lease.Patience)

			grant.Deliver()
			p.world.Run(0)
			p.expectOutcome(p.third, 10, c.want)
		})
	}
}

// For a counter with a record, lapsed tokens count only until the record shows the real usage.
func TestLapsedTokensCountUntilTheRecordIsComplete(t *testing.T) {
	p := newRecordingTrio(t, quota(100))
	p.world.Withhold(t, p.owner.sends(lease.KindGrant))
	entries := p.world.Withhold(t, func(from, _ string, frame []byte) bool { return from == p.third.name && frame[0] == record.Version })
	p.leaseUnreported(10)
	p.world.Run(3 * lease.Term)
	p.expectLedger("without the holder's entries", p.owner, 90, 0)

	entries.Stop()
	p.world.Run(sec)
	p.expectLedger("with the holder's entries", p.owner, 100, 0)
}

// admitStandalone makes the third node admit tokens without the owner, which must not get its Asks.
func (p *trio) admitStandalone(tokens limit.Amount) {
	p.t.Helper()
	p.expectOutcome(p.third, 1, lease.Denied)
	p.world.Run(lease.SilentAfter)
	p.policy = lease.Admit
	p.expectOutcome(p.third, tokens, lease.Admitted)
}

// A node that cannot reach the owner decides as OnUnreachable says. The owner charges these tokens later, but at most those
// that are left.
func TestStandaloneTokensAreChargedWithoutADebt(t *testing.T) {
	for used, left := range map[limit.Amount]limit.Amount{10: 70, 90: 0} {
		p := newTrio(t, quota(100))
		p.expectOutcome(p.owner, used, lease.Admitted)
		asks := p.world.Withhold(t, p.third.sends(lease.KindAsk))
		p.admitStandalone(20)

		asks.Stop()
		p.world.Run(lease.Term / 2)
		p.expectLedger("after the report", p.owner, left, 0)
	}
}

// Refunded tokens return when the owner receives the report, and only once.
func TestARefundCountsWhenItsReportArrives(t *testing.T) {
	p := newTrio(t, quota(100))
	p.expectOutcome(p.owner, 50, lease.Admitted)
	reports := p.world.Withhold(t, p.third.sends(lease.KindAsk))
	p.expectOutcome(p.third, -10, lease.Admitted)
	p.expectLedger("before the report", p.owner, 50, 0)

	reports.Deliver()
	reports.Deliver()
	p.world.Run(moment)
	p.expectLedger("after the report", p.owner, 60, 0)
}

// Counts in Ask and Grant are cumulative, so a repeated or late message changes nothing.
func TestARepeatedAskOrGrantBringsNoTokens(t *testing.T) {
	for name, kind := range map[string]lease.Kind{"Ask": lease.KindAsk, "Grant": lease.KindGrant} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t, quota(100))
			messages := p.world.Capture(t, all(kind))
			p.expectOutcome(p.third, 40, lease.Admitted)
			p.world.Run(3 * moment)

			messages.Deliver()
			p.world.Run(0)
			p.expectLedger("after the duplicates", p.owner, 60, 0)
			p.expectOutcome(p.owner, 60, lease.Admitted)
			p.expectOutcome(p.third, 1, lease.Denied)
		})
	}
}

// The backup holds a copy of the ledger. A lost Copy is sent again, and a late one does not replace a newer one.
func TestTheBackupContinuesFromTheLatestCopy(t *testing.T) {
	p := newTrio(t, quota(100))
	older := p.world.Capture(t, p.owner.sends(lease.KindCopy))
	p.expectOutcome(p.owner, 10, lease.Admitted)
	older.Stop()
	newer := p.world.Withhold(t, p.owner.sends(lease.KindCopy))
	p.expectOutcome(p.owner, 20, lease.Admitted)
	newer.Stop()
	p.world.Run(moment)

	older.Deliver()
	p.owner.crash()
	p.world.Run(detection + 2*moment)
	p.expectLedger("after the crash", p.backup, 70, 0)
}

// A new owner answers Asks only when every reachable node has confirmed. A lost Claim or Handover is repeated, and the old
// owner neither decides nor confirms until its ledgers are acknowledged.
func TestATakeoverWaitsForEachOfItsMessages(t *testing.T) {
	for name, kind := range map[string]lease.Kind{"Claim": lease.KindClaim, "Handover": lease.KindHandover, "Confirm": lease.KindConfirm} {
		t.Run(name, func(t *testing.T) {
			p := newTrioBeforeTakeover(t)
			lost := p.world.Withhold(t, func(from, to string, frame []byte) bool {
				return (from == p.backup.name || to == p.backup.name) && lease.Carries(frame, kind)
			})
			p.sendViews()
			p.world.Run(2 * moment)
			for _, m := range p.nodes {
				p.expectOutcome(m, 1, lease.Denied)
			}

			lost.Stop()
			p.world.Run(5 * moment)
			p.expectLedger("after the takeover", p.owner, 70, 0)
		})
	}
}

// An Ask for an awaited partition is answered later.
func TestANewOwnerAnswersTheAsksThatItHasKept(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	confirms := p.world.Withhold(t, p.backup.sends(lease.KindConfirm))
	p.sendViews()
	p.leaseUnreported(10)

	confirms.Stop()
	p.world.Run(2 * moment)
	p.expectLedger("after the takeover", p.owner, 60, 10)
}

// A new owner waits a second for a node that does not confirm.
func TestATakeoverWithoutAConfirmEndsAfterASecond(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.world.Withhold(t, p.third.sends(lease.KindConfirm))
	p.sendViews()
	p.world.Run(sharing.TakeoverTimeout - ms)
	p.expectOwns("before the deadline", p.owner, false)
	p.world.Run(moment)
	p.expectLedger("after the deadline", p.owner, 70, 0)
}

// A paused owner awaits its partitions again, for up to ten seconds.
func TestAPausedOwnerWaitsTenSecondsForAConfirm(t *testing.T) {
	p := newTrio(t, quota(100))
	p.world.Withhold(t, p.third.sends(lease.KindConfirm))
	p.owner.sim.Pause(sec)
	p.world.Run(sec + 10*sec - ms)
	p.expectOwns("before the deadline", p.owner, false)
	p.world.Run(moment)
	p.expectOwns("after the deadline", p.owner, true)
}

// A node confirms only while it is foreign to the partitions, and knows the sender as their owner. So two nodes never own
// a key at the same time, in whichever order they receive their views.
func TestANodeWithAnOlderViewDoesNotConfirm(t *testing.T) {
	for _, late := range []int{1, 2} { // the old owner, and a node that owns nothing
		p := newTrioBeforeTakeover(t)
		p.sidelineThird()
		for i, m := range p.nodes {
			if i != late {
				m.updateView()
			}
		}
		p.world.Run(3 * moment)
		p.expectOwns("while one view is late", p.owner, false)

		p.nodes[late].updateView()
		p.world.Run(3 * moment)
		p.expectLedger("once the views agree", p.owner, 70, 0)
		p.expectOwns("once the views agree", p.backup, false)
	}
}

// A Confirm is valid for one view. Its sender may own the key again by now.
func TestAConfirmOfAnEarlierViewDoesNotCount(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	earlier := p.world.Capture(t, all(lease.KindConfirm))
	p.sendViews()
	p.world.Run(2 * moment)
	earlier.Stop()
	p.owner.leaving = true
	p.sendViews()
	p.world.Run(2 * moment)

	p.owner.leaving = false
	p.owner.updateView()
	earlier.Deliver()
	p.world.Run(moment)
	p.expectOwns("with the earlier Confirms", p.owner, false)
}

// A node confirms after it has reported what it admitted standalone, and has had time to repeat a lost report.
func TestANewOwnerKnowsTheStandaloneUsageBeforeItDecides(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.sidelineThird()
	asks := p.world.Withhold(t, p.third.sends(lease.KindAsk))
	p.admitStandalone(20)
	claims := p.world.Withhold(t, p.third.receives(lease.KindClaim))
	p.sendViews()
	p.world.Run(2 * moment) // only the third node's Confirm is still missing

	confirms := p.world.Capture(t, p.third.sends(lease.KindConfirm))
	claims.Stop()
	claims.Deliver()
	p.world.Run(lease.Interval)
	if confirms.Len() > 0 {
		t.Error("the node confirms before it can repeat its report")
	}
	asks.Stop()
	for end := p.world.Now().Add(sec); !p.ownedBy(p.owner) && p.world.Now() < end; {
		p.world.Run(ms / 10)
	}
	p.expectLedger("at the end of the takeover", p.owner, 50, 0)
}

// If the old owner is gone and a third node is the new one, the backup hands its copy over.
func TestTheBackupHandsOverForACrashedOwner(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	oldOwner := p.backup
	oldBackup := p.third
	handovers := p.world.Withhold(t, oldBackup.sends(lease.KindHandover))
	oldOwner.crash()
	p.world.Run(detection + 2*moment)
	p.expectOwns("before the Handover", p.owner, false)

	handovers.Stop()
	p.world.Run(3 * moment)
	p.expectLedger("after the Handover", p.owner, 70, 0)
}

// A node passes on a Handover that belongs to another node.
func TestAHandoverToTheWrongNodeIsForwarded(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.owner.leaving = true
	p.backup.leaving = true
	handovers := p.world.Withhold(t, p.backup.sends(lease.KindHandover))
	p.backup.updateView() // in this view, the third node is the owner
	p.world.Run(moment)
	p.owner.leaving = false
	p.owner.updateView()
	p.third.updateView()

	handovers.Deliver()
	p.world.Run(sharing.TakeoverTimeout + moment)
	p.expectLedger("after the takeover", p.owner, 70, 0)
}

// A node that is still handing over awaits its partitions if a new view makes it the owner again.
func TestALeavingOwnerThatReturnsClaimsItsKeysAgain(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.world.Withhold(t, p.backup.sends(lease.KindHandover))
	p.sendViews()
	p.world.Run(moment)

	p.owner.leaving = true
	p.sendViews()
	p.expectOwns("before the Confirms", p.backup, false)
	p.world.Run(2 * moment)
	p.expectLedger("after the Confirms", p.backup, 70, 0)
}

// A node that may be in a minority partition is foreign to all partitions, and confirms nothing.
func TestAMinorityNeitherOwnsNorConfirms(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.owner.updateView()
	p.third.updateView()
	v := p.backup.view()
	v.Minority = true
	p.backup.node.SetView(p.backup.sim.Now(), v)
	p.world.Run(3 * moment)
	p.expectOwns("in a minority", p.backup, false)
	p.expectOwns("without the minority's Confirm", p.owner, false)
}

// With another hash seed, an owner needs no Confirm, and all counters start from zero.
func TestANewSeedNeedsNoTakeover(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	handovers := p.world.Capture(t, all(lease.KindHandover))
	p.world.Withhold(t, all(lease.KindConfirm))
	p.sendViews()
	p.world.Run(moment)

	v := p.owner.view()
	v.SeedTag++
	p.owner.node.SetView(p.owner.sim.Now(), v)
	handovers.Deliver()
	p.world.Run(0)
	p.expectLedger("with the new seed", p.owner, 100, 0)
}

// declareOwnerDown gives the other two nodes a view in which the owner is unreachable. It keeps running, with its old view.
func (p *trio) declareOwnerDown() {
	p.owner.side++
	p.backup.updateView()
	p.third.updateView()
	p.owner.side--
	p.world.Run(2 * moment)
}

func TestAnOwnerThatCountsAsDownGrantsNothing(t *testing.T) {
	p := newTrio(t, quota(100))
	notices := p.world.Capture(t, p.owner.receives(lease.KindClaim))
	p.declareOwnerDown()
	p.expectOwns("while it counts as down", p.owner, false)
	p.expectOutcome(p.backup, 70, lease.Admitted)

	p.sendViews()
	p.world.Run(2 * moment)
	p.expectLedger("once the views agree", p.owner, 30, 0)
	notices.Deliver()
	p.world.Run(2 * moment)
	p.expectLedger("after repeated notices", p.owner, 30, 0)
	p.expectOutcome(p.owner, 30, lease.Admitted)
}

func TestAnOwnerThatMissedItsNoticeStopsAtItsFirstCopy(t *testing.T) {
	p := newTrio(t, quota(100))
	notices := p.world.Withhold(t, p.owner.receives(lease.KindClaim))
	p.declareOwnerDown()
	p.expectOwns("without a notice", p.owner, true)

	notices.Stop()
	p.expectOutcome(p.owner, 1, lease.Admitted)
	p.expectOwns("after its first grant", p.owner, false)
}

// A new owner keeps an Ask until its takeover ends. The asking node must not take it for silent during the first second.
func TestASlowTakeoverDoesNotLookLikeACrash(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.sidelineThird()
	p.policy = lease.Admit
	p.world.Withhold(t, p.backup.sends(lease.KindConfirm))
	p.sendViews()
	p.load(100, func(int) uint64 { return p.key }, func(int) *member { return p.third })
	before := len(p.admissions)
	p.world.Run(9 * moment)
	if got := len(p.admissions) - before; got > 0 {
		t.Errorf("%d requests were admitted without the owner", got)
	}
}
