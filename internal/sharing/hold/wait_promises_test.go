package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// Each test in this file checks one promise of the section "Waiting" of the package comment.

var shortQueue = queueing.Rule{UpTo: limit.Minute, Requests: 3}

// newBusyTrio returns a trio whose key has a queue for one slot. Request 0 has that slot.
func newBusyTrio(t *testing.T) *trio {
	t.Helper()
	p := newTrio(t)
	for _, m := range p.nodes {
		m.node.SetQueues(m.now(), map[uint64]hold.QueueRule{1: {Rule: shortQueue, Most: map[uint16]limit.Amount{0: 1}}})
	}
	p.backup.mustTake(waitForSlot(p.key, 0))
	return p
}

func waitForSlot(client limit.Key, request uint64) hold.Ask {
	a := take(client, request, 1)
	a.Parts = []hold.Part{{Counter: estimate.ID{Key: client, Limit: 1}}}
	a.Wait = limit.Minute
	return a
}

// enqueue makes a request at m wait for the slot.
func (p *trio) enqueue(m *member, request uint64) *caller {
	p.t.Helper()
	c := m.begin(waitForSlot(p.key, request))
	c.expectSoon("while the slot is in use", hold.Waiting)
	return c
}

func (p *trio) returnSlot(request uint64) { p.backup.begin(hold.Ask{Hold: hold.Slot(p.key, request)}) }

// After Queued, the asker stops resending its Ask. One Poll stands for all its queued Asks.
func TestAnAskerParksItsAsksAfterQueued(t *testing.T) {
	p := newBusyTrio(t)
	waits := p.world.Capture(t, p.third.sends(hold.KindWait))
	queued := p.world.Withhold(t, p.owner.sends(hold.KindQueued))
	p.enqueue(p.third, 1)
	if waits.Len() < 2 {
		t.Errorf("the Ask was sent %d times without an answer, want it repeated", waits.Len())
	}

	queued.Stop()
	p.enqueue(p.third, 2)
	before := waits.Len()
	polls := p.world.Capture(t, p.third.sends(hold.KindPoll))
	p.world.Run(4 * hold.PollTime)
	if more := waits.Len() - before; more != 0 || polls.Len() != 4 {
		t.Errorf("%d Waits and %d Polls after Queued, want 0 and 4", more, polls.Len())
	}
}

// The owner calls an Ask with a Turn, and serves it only when it arrives again. A duplicate of the first Wait is not enough.
func TestAnAskIsServedOnlyWhenItAnswersItsTurn(t *testing.T) {
	p := newBusyTrio(t)
	waits := p.world.Capture(t, p.third.sends(hold.KindWait))
	request := p.enqueue(p.third, 1)
	turns := p.world.Withhold(t, p.owner.sends(hold.KindTurn))
	p.returnSlot(0)
	p.world.Run(moment / 2)
	waits.Deliver()
	request.expectSoon("without the Turn", hold.Waiting)

	turns.Stop()
	request.expectSoon("after a repeated Turn", hold.Done)
}

// A node that has crashed gets nothing. If it was only slow, it repeats its Asks after the change of the epoch, which it
// learns from a Poll at the latest.
func TestAnAskThatMissesItsTurnLosesItsPlaceAndQueuesAgain(t *testing.T) {
	p := newBusyTrio(t)
	first := p.enqueue(p.third, 1)
	second := p.enqueue(p.backup, 2)
	turns := p.world.Withhold(t, p.third.receives(hold.KindTurn))
	epochs := p.world.Withhold(t, p.third.receives(hold.KindQueued))
	p.returnSlot(0)
	p.world.Run(hold.CallTime)
	second.expectSoon("behind a silent node", hold.Done)

	turns.Stop()
	epochs.Stop()
	p.returnSlot(2)
	p.world.Run(hold.PollTime)
	first.expectSoon("in the new epoch", hold.Done)
}

// A queue is not copied: after a change of the pool, the nodes repeat their Asks.
func TestAskersRebuildTheQueueAtANewOwner(t *testing.T) {
	p := newBusyTrio(t)
	request := p.enqueue(p.third, 1)
	p.world.Withhold(t, p.owner.sends(hold.KindQueued)) // its new epoch would make the asker repeat too
	announce(changes{leaving: []*member{p.owner}}, p.nodes...)
	request.expectSoon("while the slot is in use", hold.Waiting)

	p.returnSlot(0)
	request.expectSoon("at the new owner", hold.Done)
}

// A Settle removes an Ask from its queue, and a late Wait does not bring it back.
func TestASettledAskStaysOutOfTheQueue(t *testing.T) {
	p := newBusyTrio(t)
	waits := p.world.Capture(t, p.third.sends(hold.KindWait))
	canceled := p.enqueue(p.third, 1)
	canceled.result = hold.Queued // its caller leaves
	p.third.node.Cancel(p.third.now(), canceled.ask, canceled.result, canceled.ask.Number+1)
	expectNoLine := func(when string) {
		t.Helper()
		p.world.Run(moment)
		if got := p.owner.node.Clients(p.owner.now(), 1)[0].Waiting; got != 0 {
			t.Fatalf("%d requests wait %s, want none", got, when)
		}
	}
	expectNoLine("after the Settle")

	waits.Deliver()
	expectNoLine("after a late Wait")
}

// A Turn also tells an Ask that it has lost its place. In a full queue, that happens to the client with the most requests.
func TestAFullQueueTellsTheFloodThatItLostAPlace(t *testing.T) {
	p := newBusyTrio(t)
	oldest := p.enqueue(p.third, 1)
	p.enqueue(p.third, 2)
	p.enqueue(p.third, 3)
	modest := countersOf(p.owner, p.backup, 1)[0]
	p.backup.mustTake(waitForSlot(modest, 0))
	turns := p.world.Withhold(t, p.owner.sends(hold.KindTurn))
	p.backup.begin(waitForSlot(modest, 1)).expectSoon("another client", hold.Waiting)

	turns.Stop()
	oldest.expectSoon("the flood", hold.PushedOut)
}

// After a Keep, the owner has the slot for a later Take with the same ID. A Count that may wait is a Keep.
func TestACountKeepsItsSlotForALateTake(t *testing.T) {
	p := newBusyTrio(t)
	count := waitForSlot(p.key, 1)
	count.Op = hold.Count
	p.returnSlot(0)
	p.third.begin(count).expectSoon("the Count", hold.Done)
	late := p.world.Withhold(t, p.third.sends(hold.KindWait))
	request := p.third.begin(waitForSlot(p.key, 1))
	p.backup.begin(waitForSlot(p.key, 2)).expectSoon("another request", hold.Waiting)

	late.Deliver()
	request.expectSoon("the late Take", hold.Done)
}

// newBucketTrio returns a trio whose key has a queue for a bucket of 10 tokens, and a function that reads its level.
func newBucketTrio(t *testing.T, refill limit.Span) (p *trio, level func() limit.Amount) {
	t.Helper()
	params, err := decide.TokenBucket(10, refill, 10)
	if err != nil {
		t.Fatal(err)
	}
	buckets, err := lease.New(lease.Options{
		Name: "owner", Life: 1, MaxKeys: 100, Params: func(limit.Instant, uint64, uint16) *decide.Params { return &params },
	})
	if err != nil {
		t.Fatal(err)
	}
	buckets.SetView(start, viewOf("owner", 1))
	p = newTrio(t)
	p.owner.node.SetBuckets(buckets)
	p.owner.node.SetQueues(p.owner.now(), map[uint64]hold.QueueRule{1: {Rule: shortQueue}})
	return p, func() limit.Amount {
		tokens, _ := buckets.Level(p.owner.now(), estimate.ID{Key: p.key, Limit: 1})
		return tokens
	}
}

func (p *trio) waitForTokens(op hold.Op, request uint64, cost limit.Amount) hold.Ask {
	a := hold.Ask{Op: op, Hold: hold.Slot(p.key, request), Wait: limit.Minute}
	return a.ForTokens(estimate.ID{Key: p.key, Limit: 1}, cost)
}

// The owner takes the tokens of a Reserve from its Buckets, and the short hold lets a Settle refund them.
func TestARepeatedReserveTakesItsTokensOnce(t *testing.T) {
	p, level := newBucketTrio(t, limit.Hour)
	waits := p.world.Capture(t, p.third.sends(hold.KindWait))
	a := p.waitForTokens(hold.Reserve, 1, 3)
	p.third.begin(a).expectSoon("the Reserve", hold.Done)

	waits.Deliver()
	p.third.begin(hold.Ask{Hold: a.Hold}).expectSoon("the Settle", hold.Done)
	charged := 10 - level()
	if refunded := -p.corrected[p.key]; charged != 3 || refunded != 3 {
		t.Errorf("%d tokens were charged and %d refunded, want 3 each", charged, refunded)
	}
}

// Kept tokens are not charged yet, and no refill replaces them. So the rate holds however long a request is held up.
func TestNoRefillReplacesKeptTokens(t *testing.T) {
	p, level := newBucketTrio(t, sec)
	p.third.begin(p.waitForTokens(hold.Keep, 1, 10)).expectSoon("the Keep", hold.Done)
	if got := level(); got != 10 {
		t.Errorf("the bucket has %d tokens after the Keep, want all 10", got)
	}
	late := p.world.Withhold(t, p.third.sends(hold.KindWait))
	first := p.third.begin(p.waitForTokens(hold.Reserve, 1, 10))
	second := p.backup.begin(p.waitForTokens(hold.Reserve, 2, 10))
	p.world.Run(2 * sec)

	late.Deliver()
	first.expectSoon("the late Reserve", hold.Done)
	second.expectSoon("before the refill", hold.Waiting)
	p.world.Run(sec)
	second.expectSoon("after the refill", hold.Done)
}

// A caller that repeats its Ask without Wait has stopped waiting, although the earlier Ask may still be in the queue.
func TestAnAskWithoutWaitDoesNotJoinAnEarlierWait(t *testing.T) {
	for name, want := range map[string]hold.Result{"in line": hold.Queued, "unanswered": hold.NoAnswer} {
		t.Run(name, func(t *testing.T) {
			p := newBusyTrio(t)
			if want == hold.NoAnswer {
				p.world.Withhold(t, p.owner.sends(hold.KindQueued))
			}
			request := p.enqueue(p.third, 1)
			again := request.ask
			again.Wait = 0
			if got := p.third.node.Do(p.third.now(), again, request); got != want {
				t.Errorf("result %v, want %v", got, want)
			}
		})
	}
}
