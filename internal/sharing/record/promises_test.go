package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Each test in this file checks one promise of the package comment, by withholding or repeating a message or a view.
// These promises have their tests elsewhere, mostly as properties over the order and number of merges:
//
//	copies merge in any order, any number of times  TestEntriesMergeInAnyOrderAndAnyNumberOfTimes
//	old entries add nothing to their checkpoint     TestOldEntriesAndOtherCheckpointsAddNothing
//	the accuracy of windows and buckets             TestOneWriterDecidesLikeOneCounter, TestSeveralWritersCountLikeOneCounter
//	each entry carries its rule                     TestAChangeOfTheRateConvertsLikeOneCounter
//	copies with open holds learn of settlements     TestASettlementOutlivesBothKeepers
//	a copy stays until its hand-over has an Ack     TestANodeKeepsItsCopyUntilTheHandOverIsAcknowledged
//	a database is one more copy                     TestADatabaseMergesEntriesLikeANode
//	packing loses nothing                           TestPackedRecordsAreHandedOverOnAPoorLink

// No message counts a token twice: of two versions of a cell, the higher one wins.
func TestARepeatedOrOlderCellChangesNothing(t *testing.T) {
	c := newTrio(t, monthly(1000))
	older := c.Capture(t, c.third.sends(kindEntries))
	c.charge(c.third, 30)
	c.charge(c.backup, 20)
	older.Stop()
	newer := c.Capture(t, c.third.sends(kindEntries))
	c.charge(c.third, 5)

	newer.Deliver()
	older.Deliver()
	c.Run(sec)
	c.expectKept(key, c.rule, 55, 55)
}

// No restart counts a token twice, or loses one: a writer makes another cell, because its file may be outdated.
func TestARestartedWriterLeavesItsOldCellAlone(t *testing.T) {
	c := newTrio(t, monthly(1000))
	c.charge(c.third, 30)
	outdated := c.third.disk
	c.charge(c.third, 5)

	restarted := c.boot(c.third.name, outdated)
	restarted.Add(c.Now(), key, c.rule, 2)
	c.sendViews()
	c.Run(sec)
	c.expectKept(key, c.rule, 37, 37)
}

// Changed entries go to the owner, and from there to the backup, until each has sent an Ack.
func TestLostEntriesAreSentAgain(t *testing.T) {
	c := newTrio(t, monthly(1000))
	toOwner := c.Withhold(t, c.third.sends(kindEntries, kindAsk))
	toBackup := c.Withhold(t, c.backup.receives(kindEntries, kindAsk))
	c.charge(c.third, 30)
	toOwner.Stop()
	c.Run(sec)
	c.expectCount("once it gets the entries", c.owner, 30)
	c.expectCount("without the entries", c.backup, 0)

	toBackup.Stop()
	c.Run(2 * activeTime)
	c.expectKept(key, c.rule, 30, 30)
	c.expectIdle()
}

// The owner answers a node's entries with those that the node lacks.
func TestTheOwnerAnswersWithTheEntriesThatANodeLacks(t *testing.T) {
	c := newTrio(t, monthly(1000))
	c.charge(c.backup, 20)
	answers := c.Withhold(t, c.third.receives(kindEntries))
	c.third.take(c.Now(), c.rule, 30)
	c.Run(routineDelay + moment)
	c.expectCount("without the answer", c.third, 30)

	answers.Deliver()
	c.Run(moment)
	c.expectCount("with the answer", c.third, 50)
}

// With sharing Gossip, each node decides by its own copy. The owner tells all nodes if the level has changed much.
func TestANodeDecidesByItsCopyUntilTheOwnerTellsAll(t *testing.T) {
	c := newTrio(t, monthly(1000))
	news := c.Withhold(t, c.third.receives(kindEntries))
	c.charge(c.backup, 1000)
	news.Stop()
	if !c.third.take(c.Now(), c.rule, 1) {
		t.Error("the node denies a request before it has received any usage")
	}

	news.Deliver()
	c.Run(0)
	if c.third.take(c.Now(), c.rule, 1) {
		t.Error("the node admits a request after it has learned that the quota is used up")
	}
}

// The nearer a counter is to its limit, the sooner nodes send their changes.
func TestAChangeNearTheLimitIsSentAtOnce(t *testing.T) {
	for used, want := range map[limit.Amount]bool{10: false, 990: true} {
		c := newTrio(t, monthly(1000))
		c.charge(c.third, used)
		changes := c.Capture(t, c.third.sends(kindEntries))
		c.third.Add(c.Now(), key, c.rule, 1)
		c.Run(urgentDelay)
		if got := changes.Len() > 0; got != want {
			t.Errorf("with %d used tokens, the change is sent at once: %v, want %v", used, got, want)
		}
		c.Run(sec)
		c.expectKept(key, c.rule, used+1, used+1)
	}
}

// A receipt counts at once, and the owner sends it to the writer, which replaces the hold in its cell. After that, the
// receipt is void.
func TestAReceiptCountsOnceBeforeAndAfterItReachesTheWriter(t *testing.T) {
	c := newTrio(t, monthly(10_000))
	ticket := c.third.reserve(c.Now(), key, c.rule, 50, hour, false)
	c.charge(c.third, 30)
	receipt := c.Capture(t, c.backup.sends(kindQuery))
	toWriter := c.Withhold(t, c.third.receives(kindEntries))
	c.backup.Settle(c.Now(), ticket, 10, nil)
	c.Run(sec)
	c.expectKept(key, c.rule, 40, 40)
	c.expectCount("without the receipt", c.third, 80)

	toWriter.Deliver()
	c.Run(sec)
	c.expectCount("with the receipt", c.third, 40)
	receipt.Deliver()
	c.Run(sec)
	c.expectKept(key, c.rule, 40, 40)
	if got := len(c.owner.entriesOf(key)); got != 1 {
		t.Errorf("the record has %d entries, want only the cell", got)
	}
}

// Of two receipts, the first settlement wins, even if it arrives last. Its Query ends only when a keeper has it.
func TestTheFirstSettlementWinsIfItArrivesLast(t *testing.T) {
	c := newTrio(t, monthly(1000))
	ticket := lone(9).reserve(c.Now(), key, c.rule, 50, hour, false)
	first := c.Withhold(t, c.third.sends(kindQuery, kindEntries, kindAsk))
	query, _ := c.third.Settle(c.Now(), ticket, 10, nil)
	c.Run(moment)
	c.backup.Settle(c.Now(), ticket, 20, nil)
	c.Run(moment)
	before := query.Result()

	first.Stop()
	c.Run(sec)
	c.expectKept(key, c.rule, 10, 10)
	if after := query.Result(); before != Waiting || after != Done {
		t.Errorf("the Query has the results %d and %d, want Waiting and Done", before, after)
	}
}

// Of two renewals, the later deadline wins.
func TestALateRenewalShortensNoHold(t *testing.T) {
	c := newTrio(t, monthly(1000))
	writer := lone(9)
	ticket := writer.reserve(c.Now(), key, c.rule, 50, sec, false)
	c.owner.learn(c.Now(), writer.entriesOf(key))
	shorter := c.Capture(t, c.third.sends(kindQuery))
	c.third.Renew(c.Now(), ticket, c.Now().Add(2*sec), nil)
	c.Run(moment)
	c.backup.Renew(c.Now(), ticket, c.Now().Add(hour), nil)
	c.Run(sec)

	shorter.Deliver()
	c.Run(2 * sec)
	c.expectKept(key, c.rule, 50, 50)
}

// A level from before the record is a checkpoint. Of two checkpoints, the lower level wins.
func TestTheLowerCheckpointWinsWhicheverArrivesLast(t *testing.T) {
	for early, late := range map[limit.Amount]limit.Amount{30: 50, 50: 30} {
		c := newTrio(t, monthly(1000))
		raise := func(m *member, used limit.Amount) {
			m.Raise(c.Now(), key, c.rule, c.rule.Params.Move(m.Look(c.Now(), key, c.rule), c.Now(), used))
		}
		delayed := c.Withhold(t, c.third.sends(kindEntries, kindAsk))
		raise(c.backup, early)
		raise(c.third, late)
		c.Run(sec)

		delayed.Deliver()
		c.Run(sec)
		c.expectKept(key, c.rule, 50, 50)
	}
}

// A reset voids all entries that began earlier. Of two resets, the later one wins.
func TestLateEntriesDoNotUndoAReset(t *testing.T) {
	c := newTrio(t, monthly(1000))
	earlier := c.Capture(t, c.third.sends(kindEntries))
	c.third.Reset(c.Now(), key, c.rule)
	c.charge(c.third, 30)
	earlier.Stop()
	c.backup.Reset(c.Now(), key, c.rule)
	c.charge(c.backup, 5)

	earlier.Deliver()
	c.Run(sec)
	c.expectKept(key, c.rule, 5, 5)
}

// When the view changes, each node sends its records to their new keepers. Only then does it answer Sync.
func TestAHandOverWaitsForEachOfItsMessages(t *testing.T) {
	for name, kind := range map[string]messageKind{"Sync": kindSync, "Entries": kindEntries, "Ack": kindAck, "Synced": kindSynced} {
		t.Run(name, func(t *testing.T) {
			c := newTrioBeforeTakeover(t)
			lost := c.Withhold(t, func(from, to string, data []byte) bool {
				return (from == c.backup.name || to == c.backup.name) && carries(data, kind)
			})
			c.sendViews()
			c.Run(2 * moment)
			c.expectComplete("while the message is lost", false)

			lost.Stop()
			c.Run(sec)
			c.expectComplete("once it gets through", true)
			c.expectKept(key, c.rule, 30, 30)
		})
	}
}

// Synced is valid for one view: a node with another view does not send it, and an earlier one does not count.
func TestSyncedCountsOnlyInItsOwnView(t *testing.T) {
	c := newTrio(t, exact(monthly(1000)))
	earlier := c.Capture(t, c.owner.receives(kindSynced))
	c.moveKeyToBackup()
	earlier.Stop()

	c.owner.updateView()
	earlier.Deliver()
	c.Run(moment)
	c.expectComplete("while the other views are late", false)
}

// Until all have answered Sync, the owner of an Exact counter asks for its record before it grants.
func TestANewOwnerAsksForARecordBeforeItGrants(t *testing.T) {
	c := newTrioBeforeTakeover(t)
	c.third.Add(c.Now(), key, c.rule, 5)
	c.Withhold(t, c.owner.receives(kindEntries, kindAsk))
	answers := c.Withhold(t, c.third.sends(kindAnswer))
	c.sendViews()
	known := func() bool { return c.owner.Known(c.Now(), key, c.rule) }
	for range 3 {
		if known() {
			t.Fatal("the new owner would grant while an Answer is missing")
		}
		c.Run(moment)
	}

	answers.Stop()
	c.await("the key is known", 2*moment, known)
	c.expectCount("with all Answers", c.owner, 35)
}

// A node deletes a record that it does not keep only after the view has been stable for a while.
func TestAFormerKeeperDeletesItsCopyOnlyInAStableView(t *testing.T) {
	c := newTrioBeforeTakeover(t)
	expectEntries := func(when string, want int) {
		t.Helper()
		c.third.sweepRecords(c.Now(), c.third.view.Load(), c.third.shardOf(key))
		if got := len(c.third.entriesOf(key)); got != want {
			t.Fatalf("%s, the former backup has %d entries, want %d", when, got, want)
		}
	}
	synced := c.Withhold(t, c.third.receives(kindSynced))
	c.sendViews()
	c.Run(stableTime + sec)
	expectEntries("without Synced", 1)

	synced.Stop()
	c.sendViews()
	c.Run(stableTime - sec)
	expectEntries("in a recent view", 1)
	c.Run(sec)
	expectEntries("in a stable view", 0)
}
