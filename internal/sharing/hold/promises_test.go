package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
)

// Each test in this file checks one promise of the package comment, by withholding or repeating a message.
// wait_promises_test.go does the same for the section "Waiting". These promises have their tests elsewhere:
//
//	windows and backoff                         TestAsksKeepToTheirWindowAndBackOff, TestAHandOverKeepsToItsWindowAndBacksOff
//	only an Ack in the present view counts      TestTwoNodesThatLeaveTogetherLoseNoSlot
//	an owner claims its keys after a pause      TestAPausedOwnerClaimsItsKeysBeforeItGrants
//	the owner gets a slot that was given alone  TestANodeWithoutTheOwnerGrantsItsShareAndHandsItOver

// reservation returns an Ask for a hold of 100 tokens at the trio's owner.
func (p *trio) reservation(timeout limit.Span) hold.Ask {
	id := hold.Slot(p.key, 99)
	part := hold.Part{Counter: estimate.ID{Key: limit.Key(id), Limit: 1}, Tokens: 100}
	return hold.Ask{Op: hold.Reserve, Hold: id, Parts: []hold.Part{part}, Timeout: timeout}
}

// A repeated message has no further effect, and an ended hold is remembered to recognize late messages.
func TestARepeatedMessageReopensNoHold(t *testing.T) {
	for name, kind := range map[string]hold.Kind{"Ask": hold.KindAsk, "Put": hold.KindPut} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t)
			a := p.reservation(2 * sec)
			first := p.world.Capture(t, all(kind))
			p.third.begin(a).expectSoon("the reservation", hold.Done)
			first.Stop()
			p.third.begin(hold.Ask{Hold: a.Hold, Cost: 30}).expectSoon("the settlement", hold.Done)

			first.Deliver()
			p.world.Run(moment)
			p.owner.crash() // so that the backup's version counts
			p.world.Run(3 * sec)
			p.expect("after the timeout", a.Hold, -70)
		})
	}
}

// A Take for a slot that has returned is granted only if it is still wanted.
func TestALateTakeGetsNoSlot(t *testing.T) {
	p := newTrio(t)
	announce(changes{}, p.nodes...)
	a := take(p.key, 1, 1)
	late := p.world.Capture(t, p.third.sends(hold.KindAsk))
	p.third.mustTake(a)
	late.Stop()
	p.backup.begin(hold.Ask{Hold: a.Hold}).expectSoon("the settlement", hold.Done)

	late.Deliver()
	p.world.Run(moment)
	count := hold.Ask{Op: hold.Count, Hold: hold.Slot(p.key, 0), Most: 1}
	p.backup.begin(count).expectSoon("a count after the late Take", hold.Done)
	p.third.begin(a).expectSoon("another request with that ID", hold.Done)
	p.backup.begin(count).expectSoon("a count after that request", hold.Full)
}

// A repeated message has no further effect, although the timeout of a Renew counts from its arrival.
func TestARepeatedRenewDoesNotExtendAHold(t *testing.T) {
	p := newTrio(t)
	a := p.reservation(sec)
	p.third.begin(a).expectSoon("the reservation", hold.Done)
	renewal := p.world.Capture(t, p.third.sends(hold.KindAsk))
	p.third.begin(hold.Ask{Op: hold.Renew, Hold: a.Hold, Timeout: 2 * sec}).expectSoon("the renewal", hold.Done)
	p.world.Run(sec)
	p.expect("after the first timeout", a.Hold, 0)

	renewal.Deliver()
	p.world.Run(sec)
	p.expect("after the timeout of the renewal", a.Hold, -100)
}

// An ended hold remembers the Ask that ended it. If the caller settles again, nothing changes.
func TestASettlementWhoseAnswerIsLostCountsOnce(t *testing.T) {
	p := newTrio(t)
	a := p.reservation(limit.Hour)
	p.backup.begin(a).expectSoon("the reservation", hold.Done)
	answers := p.world.Withhold(t, p.owner.sends(hold.KindAnswer))
	settlement := p.third.begin(hold.Ask{Hold: a.Hold, Cost: 30})
	settlement.expectSoon("without the Answer", hold.Waiting)

	answers.Stop()
	settlement.expectSoon("the repeated Ask", hold.Done)
	p.third.begin(hold.Ask{Hold: a.Hold, Cost: 50}).expectSoon("another settlement", hold.Settled)
	p.expect("settled with 30 of 100", a.Hold, -70)
}

// If a hold expires, its slot returns.
func TestASlotReturnsIfItsSettlementIsLost(t *testing.T) {
	p := newTrio(t)
	a := take(p.key, 1, 1)
	a.Timeout = sec
	p.third.mustTake(a)
	p.world.Withhold(t, p.third.sends(hold.KindAsk))
	p.third.begin(hold.Ask{Hold: a.Hold})
	p.backup.begin(take(p.key, 2, 1)).expectSoon("before the timeout", hold.Full)

	p.world.Run(a.Timeout)
	p.backup.begin(take(p.key, 3, 1)).expectSoon("after the timeout", hold.Done)
}

// The tokens of an expired hold return, unless it has Terms.StaysCharged.
func TestTokensReturnIfTheirSettlementIsLate(t *testing.T) {
	for staysCharged, want := range map[bool]limit.Amount{false: -100, true: 0} {
		p := newTrio(t)
		a := p.reservation(sec)
		a.Terms.StaysCharged = staysCharged
		p.third.begin(a).expectSoon("the reservation", hold.Done)
		asks := p.world.Withhold(t, p.third.sends(hold.KindAsk))
		settlement := p.third.begin(hold.Ask{Hold: a.Hold, Cost: 30})
		p.world.Run(a.Timeout)

		asks.Deliver()
		settlement.expectSoon("the late settlement", hold.Expired)
		p.expect("expired", a.Hold, want)
	}
}

// The tokens of a hold from a file do not return, because the file may lack its settlement.
func TestTheTokensOfARestoredHoldStayCharged(t *testing.T) {
	p := newTrio(t)
	a := p.reservation(sec)
	a.Number = 2
	crashed := hold.New(hold.Options{Life: 9, MaxHolds: 10, KeepChanges: true})
	crashed.Do(start, a, nil)
	crashed.TakeChanges(start, func(_ hold.ID, value []byte) {
		if err := p.third.node.Restore(p.third.now(), value, 0); err != nil {
			t.Fatal(err)
		}
	})

	p.world.Run(a.Timeout + moment)
	p.third.begin(hold.Ask{Hold: a.Hold}).expectSoon("after the timeout", hold.Expired)
	p.expect("expired", a.Hold, 0)
}

// The owner grants a hold when the backup has confirmed it, and a lost message is sent again. So a crash neither loses a
// hold, nor leads to more requests in flight than a limit allows.
func TestAGrantWaitsForTheBackupAndSurvivesTheOwner(t *testing.T) {
	for name, kind := range map[string]hold.Kind{"Ask": hold.KindAsk, "Put": hold.KindPut, "Ack": hold.KindAck, "Answer": hold.KindAnswer} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t)
			lost := p.world.Withhold(t, all(kind))
			request := p.third.begin(take(p.key, 1, 2))
			request.expectSoon("while the message is lost", hold.Waiting)

			lost.Stop()
			request.expectSoon("once it gets through", hold.Done)
			p.owner.crash()
			if got := p.third.freeSlots(p.key, 2); got != 1 {
				t.Errorf("%d of 2 slots are free after the crash, want 1", got)
			}
		})
	}
}

// A node that is neither owner nor backup deletes its copy when the owner has acknowledged it.
func TestACopyStaysUntilTheOwnerAcknowledgesIt(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.third.mustTake(take(p.key, 1, 1))
	acks := p.world.Withhold(t, p.owner.sends(hold.KindAck))
	announce(changes{}, p.nodes...)
	p.world.Run(moment)
	if got := p.third.node.Len(); got != 1 {
		t.Fatalf("the former backup has %d holds before the Ack, want 1", got)
	}

	acks.Deliver()
	p.world.Run(moment)
	if got := p.third.node.Len(); got != 0 {
		t.Errorf("the former backup has %d holds after the Ack, want none", got)
	}
}

// A new owner grants no slots and ends no expired hold until all reachable nodes have confirmed its Claim.
func TestANewOwnerWaitsForEveryConfirm(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	expiring := p.reservation(moment + moment/2)
	p.third.begin(expiring).expectSoon("the reservation", hold.Done)
	confirms := p.world.Withhold(t, p.third.sends(hold.KindConfirm))
	announce(changes{}, p.nodes...)
	request := p.owner.begin(take(p.key, 1, 1))
	request.expectSoon("with one Confirm missing", hold.Waiting)
	p.expect("with one Confirm missing", expiring.Hold, 0)

	confirms.Stop()
	request.expectSoon("with all Confirms", hold.Done)
	p.world.Run(2 * moment)
	p.expect("with all Confirms", expiring.Hold, -100)
}

// A Confirm is valid for one view. Its sender may have granted slots since.
func TestAConfirmOfAnEarlierViewDoesNotCount(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	earlier := p.world.Capture(t, all(hold.KindConfirm))
	announce(changes{}, p.nodes...)
	p.world.Run(moment)
	earlier.Stop()
	announce(changes{leaving: []*member{p.owner}}, p.nodes...)
	p.third.mustTake(take(p.key, 1, 1))

	announce(changes{}, p.owner)
	earlier.Deliver()
	p.owner.begin(take(p.key, 2, 1)).expectSoon("with the earlier Confirms", hold.Waiting)
}

// A new owner waits only until a deadline.
func TestATakeoverWithoutConfirmsEndsAtItsDeadline(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.world.Withhold(t, p.owner.sends(hold.KindClaim))
	announce(changes{}, p.nodes...)
	request := p.owner.begin(take(p.key, 1, 1))
	p.world.Run(sharing.TakeoverTimeout - moment - 1)
	request.expectSoon("just before the deadline", hold.Waiting)
	request.expectSoon("after the deadline", hold.Done)
}

// A node that has confirmed has handed over its holds of those keys.
func TestANodeConfirmsOnlyAfterItsHandOver(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	p.third.mustTake(take(p.key, 1, 1))
	puts := p.world.Withhold(t, p.owner.receives(hold.KindPut))
	announce(changes{}, p.nodes...)
	request := p.owner.begin(take(p.key, 2, 1))
	request.expectSoon("before the hand-over", hold.Waiting)

	puts.Deliver()
	request.expectSoon("after the hand-over", hold.Full)
}

// A node that has confirmed no longer acts as the owner. Here the old owner's view is late, so it still grants slots.
func TestANodeThatStillGrantsDoesNotConfirm(t *testing.T) {
	p := newTrioBeforeTakeover(t)
	announce(changes{}, p.owner)
	request := p.owner.begin(take(p.key, 1, 1))
	request.expectSoon("while the views differ", hold.Waiting)
	p.backup.mustTake(take(p.key, 2, 1))

	announce(changes{}, p.backup, p.third)
	request.expectSoon("once the views agree", hold.Full)
}

// Until the owner gets a hold that was granted alone, it answers a Settle with Unknown. A Renew tells whether that is final.
func TestAHoldGrantedAloneIsUnknownUntilItArrives(t *testing.T) {
	p := newTrio(t)
	a := p.reservation(limit.Hour)
	puts := p.world.Withhold(t, p.third.sends(hold.KindPut))
	p.third.node.GrantAlone(p.third.now(), a)
	p.backup.begin(hold.Ask{Hold: a.Hold, Cost: 30}).expectSoon("a settlement before the Put", hold.Unknown)
	if got := p.backup.do(hold.Ask{Op: hold.Renew, Hold: a.Hold}); got != hold.Full {
		t.Errorf("a renewal before the Put: result %v, want Full, which means to try again", got)
	}

	puts.Deliver()
	p.backup.begin(hold.Ask{Hold: a.Hold, Cost: 30}).expectSoon("a settlement after the Put", hold.Done)
	p.expect("settled with 30 of 100", a.Hold, -70)
	p.backup.begin(hold.Ask{Op: hold.Renew, Hold: hold.Slot(p.key, 1)}).expectSoon("a hold that no node has", hold.Unknown)
}

// An owner that others have wrongly declared down claims its keys again.
func TestAnOwnerThatCountsAsDownGrantsNothing(t *testing.T) {
	p := newTrio(t)
	announce(changes{cutOff: []*member{p.owner}}, p.backup, p.third)
	p.backup.mustTake(take(p.key, 1, 1))
	request := p.owner.begin(take(p.key, 2, 1))
	request.expectSoon("while it counts as down", hold.Waiting)

	announce(changes{}, p.backup, p.third)
	request.expectSoon("once the views agree", hold.Full)
}

func TestAnOwnerThatMissedItsNoticeStopsAfterItsFirstGrant(t *testing.T) {
	p := newTrio(t)
	notices := p.world.Withhold(t, p.owner.receives(hold.KindClaim))
	announce(changes{cutOff: []*member{p.owner}}, p.backup, p.third)
	p.world.Run(moment)
	notices.Stop()
	p.owner.mustTake(take(p.key, 1, 3))
	p.world.Run(moment)
	request := p.owner.begin(take(p.key, 2, 3))
	request.expectSoon("after its first grant", hold.Waiting)

	announce(changes{}, p.backup, p.third)
	request.expectSoon("once the views agree", hold.Done)
	notices.Deliver()
	p.world.Run(moment)
	p.owner.begin(take(p.key, 3, 3)).expectSoon("after the late notices", hold.Done)
}
