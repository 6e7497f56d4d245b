package robustness

import (
	"maps"
	"slices"
)

// Excuse is an exception to a law, beyond the first table of docs/guarantees.md. It applies only where the history shows
// its cause. Delete an excuse that no run needs.
type Excuse string

// allExcuses has the excuses in the order of their declaration.
var allExcuses []Excuse

func newExcuse(text string) Excuse {
	allExcuses = append(allExcuses, Excuse(text))
	return Excuse(text)
}

// Excuses for tokens above a limit, or lost ones.
var (
	admittedUnchecked = newExcuse("bound: onUnreachable has admitted calls without the owner")
	clocksDiffered    = newExcuse("bound: the clocks disagreed about the window of a call")
	lostBothCopies    = newExcuse("bound: the owner and the backup were lost together")
	unstoredUsage     = newExcuse("bound: the storage lacked the last second")
	unsavedUsage      = newExcuse("bound: the checkpoints lacked the last round")
	databaseWasDown   = newExcuse("bound: enforcers crashed while the database was down")
	emptyVolumeFirst  = newExcuse("bound: an enforcer with an empty volume returned first")
	keepersWereAway   = newExcuse("bound: nodes decided while the keepers of a record were away")
	guestCrashed      = newExcuse("bound: a guest crashed with unreported usage")
	enforcerPaused    = newExcuse("bound: an enforcer was paused")
	tokensReturned    = newExcuse("bound: the tokens of a small, fast Gossip window returned at all nodes at once")
	linkBroke         = newExcuse("bound: a link was broken")
	recordsChanged    = newExcuse("bound: a limit gained or lost its records")
	localCountEnded   = newExcuse("bound: a new enforcer had no Local counts")
	costWasInFlight   = newExcuse("bound: charge Always counted the requests in flight")
	estimateWasLow    = newExcuse("bound: a response cost more than its estimate")
	slotUnchecked     = newExcuse("bound: onUnreachable has granted slots without the owner")
	leasedInPause     = newExcuse("lost: a paused limit would have denied, because its last tokens were leased")
	heldInPause       = newExcuse("lost: a paused limit would have denied, because estimates were settled beyond a split")
	holdLostWithBoth  = newExcuse("lost: a hold lost its owner and its backup")
	holdUnstored      = newExcuse("lost: the storage lacked a hold of the last second")
	holdOfGuestAlone  = newExcuse("lost: a guest made a hold while its only enforcer restarted")
	banUnchecked      = newExcuse("lost: a denial without the owner began no ban")
	banLostWithAll    = newExcuse("lost: all copies of a ban were lost")
	banDuringPause    = newExcuse("lost: a ban began while the call's node was paused")
	banNotCopied      = newExcuse("lost: enforcers that had crashed together lacked a ban")
)

// Excuses for tokens and slots that count although no client has used them.
var (
	answerLost     = newExcuse("doubled: a call without an answer was charged")
	receiptLost    = newExcuse("doubled: a settlement was lost with both keepers")
	faultInTypo    = newExcuse("doubled: a fault hit a quota while a short period left it without records")
	slotLeaked     = newExcuse("doubled: a node crashed while it took a slot")
	returnUnstored = newExcuse("doubled: the storage missed the return of a long request's slot")
)

// Excuses for credits that pay early.
var (
	lastTokensLeased = newExcuse("credits: other nodes had leased the last tokens of the quota")
	moveInterrupted  = newExcuse("credits: a failure or the end of the month came before a settled cost could move to the quota")
)

// Excuses for calls without a decision.
var (
	nodeCrashed     = newExcuse("answered: the call's node crashed")
	callTimedOut    = newExcuse("answered: the call timed out at a paused node")
	deadlineMissed  = newExcuse("answered: up to 1 % of the answers came after a short deadline")
	nodeDrained     = newExcuse("answered: a stopping node ended the wait")
	ownerReplaced   = newExcuse("answered: the owner was being replaced")
	nodeInMinority  = newExcuse("answered: the call's node was in a minority")
	handOverLasted  = newExcuse("answered: a hand-over outlasted a short deadline, or overloaded a slowed pool")
	framesLost      = newExcuse("answered: two frames were lost within a short deadline")
	secondOwnerLate = newExcuse("answered: a frame was lost, and a short deadline left no time for a second owner")
	holdMoved       = newExcuse("answered: a settlement came while its limit gained or lost records")
	lostHoldSought  = newExcuse("answered: the pool was changing, and could not tell yet that a hold was lost")
	holdOutOfReach  = newExcuse("answered: a hold that was granted without the owner was out of reach")
)

// Excuses for denials of honest clients.
var (
	limitHalved    = newExcuse("denied: the client was above a halved limit")
	nearLimit      = newExcuse("denied: the client was in the last 5 % of its limit")
	burstInPause   = newExcuse("denied: a pause turned the client's calls into a burst")
	splitRepaid    = newExcuse("denied: for 2 s in a split")
	aboveShare     = newExcuse("denied: a minority had admitted its share of an Exact limit")
	queueWasFull   = newExcuse("denied: the requests of a crashed node filled the queue")
	waitedForOwner = newExcuse("denied: a request waited while there was no owner")
	slotsCutOff    = newExcuse("denied: slots were in use, or an estimate was open, beyond a split")
	allSlotsLeaked = newExcuse("denied: crashes had leaked all slots")
)

// Excuses for unused tokens and slots, and for long waits.
var (
	idleInTakeover   = newExcuse("yield: slots were free while their owner changed")
	idleWithoutOwner = newExcuse("yield: nodes without an owner could not return slots")
	waitedAtPaused   = newExcuse("inTime: the call waited at a paused node")
	waitedInHandOver = newExcuse("inTime: a hand-over followed the request's turn")
)

// excuseSearch finds the excuses that one check needs.
type excuseSearch struct {
	offered   map[Excuse]bool // their causes are in the history
	withdrawn map[Excuse]bool
}

// excuses reports whether an excuse applies, given whether the history has its cause.
func (h *History) excuses(e Excuse, hasCause bool) bool {
	if !hasCause || h.search == nil {
		return hasCause
	}
	h.search.offered[e] = true
	return !h.search.withdrawn[e]
}

// tolerates returns the tokens or slots that an excuse explains.
func (h *History) tolerates(e Excuse, amount float64) float64 {
	if !h.excuses(e, amount > 0) {
		return 0
	}
	return amount
}

// NeededExcuses returns how many checks would fail without each excuse. A check is one law for one client. If either of two
// excuses would do, only one of them counts.
func (h *History) NeededExcuses() map[Excuse]int {
	defer func() { h.search = nil }()
	h.explained = newExplained()
	needed := map[Excuse]int{}
	for _, check := range h.checks() {
		h.search = &excuseSearch{offered: map[Excuse]bool{}, withdrawn: map[Excuse]bool{}}
		if len(check()) > 0 {
			continue
		}
		for _, e := range h.search.withdrawUnneeded(check) {
			needed[e]++
		}
	}
	return needed
}

// withdrawUnneeded withdraws one excuse after another from a check that passes, and returns those that it needs. A check
// stops at the first excuse that applies, so it may offer another one afterwards.
func (s *excuseSearch) withdrawUnneeded(check check) (needed []Excuse) {
	for {
		untried := slices.DeleteFunc(slices.Sorted(maps.Keys(s.offered)), func(e Excuse) bool { return s.withdrawn[e] || slices.Contains(needed, e) })
		if len(untried) == 0 {
			return needed
		}
		e := untried[0]
		s.withdrawn[e] = true
		if len(check()) > 0 {
			s.withdrawn[e] = false
			needed = append(needed, e)
		}
	}
}
