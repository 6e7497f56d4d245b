package robustness

import (
	"slices"
	"time"
)

// This file has the bounds of docs/guarantees.md for limits with records. Change them together.

// losesRecords reports whether the event may destroy all copies of a record.
func (h *History) losesRecords(e *Event) bool {
	if h.Script.Database {
		return e.missesDatabase() && e.Outage == RestoreDatabase
	}
	if h.Script.Storage {
		return e.Before == 1 && e.damagesVolume()
	}
	return !h.Script.Checkpoints && e.Kind != Split && e.losesBoth()
}

func (e *Event) damagesVolume() bool { return e.Volume == EmptyVolume || e.Volume == OldVolume }

// beginsNewPool reports whether an enforcer with an empty volume returns first, and admits calls as if it were a new pool.
func (a *account) beginsNewPool(e *Event) bool {
	return e.Gap > 0 && e.Volume == EmptyVolume && (!a.Script.Static || !a.isExact() || a.onUnreachable() == "Admit")
}

// unrecorded returns the tokens that an event removes from the records for good.
func (a *account) unrecorded(e *Event) float64 {
	lost, loses := a.unrecordedTime(e)
	if !loses {
		return 0
	}
	tokens := a.sum(lost, nil)
	for _, c := range a.movedAway { // the reversal of a cost may outlive its charge
		if lost.contains(c.To) {
			tokens += float64(a.tokens(c))
		}
	}
	return tokens
}

// unrecordedTime returns when the calls with these tokens ended.
func (a *account) unrecordedTime(e *Event) (lost Interval, loses bool) {
	switch {
	case a.losesRecords(e):
		return Interval{0, e.effect().To}, a.excuses(lostBothCopies, true)
	case e.missesDatabase() && e.stopsAll() && a.Kind == Quota && a.isExact() && a.onUnreachable() == "Deny":
		return Interval{e.outage.From, e.From}.widen(stored, unreplicated), a.excuses(databaseWasDown, true) // the new enforcers wait for the stored counts
	case e.missesDatabase():
		return e.unstored(), a.excuses(databaseWasDown, true)
	case a.Script.OwnSeeds && a.beginsNewPool(e):
		return e.widen(stored, 0), a.excuses(emptyVolumeFirst, true)
	case !e.crashes() || e.Orderly:
		return Interval{}, false
	case e.losesBoth() && a.Script.Checkpoints:
		return e.unsaved(), a.excuses(unsavedUsage, true)
	case e.losesBoth():
		return e.lastSecond(), a.excuses(unstoredUsage, true)
	}
	last := unsent
	if a.isExact() {
		last = unreplicated
	}
	return e.start().widen(last, onset), e.Kind == Kill || a.excuses(guestCrashed, true)
}

// unseen returns how many tokens the pool may admit above a quota because nodes lack entries during an event that the first
// table does not have. These tokens count afterwards.
func (a *account) unseen(e *Event) float64 {
	guestsRemain := a.Script.Guests > 0 && e.Kind != Restart
	switch {
	case a.isExact() && a.beginsNewPool(e):
		return a.tolerates(emptyVolumeFirst, a.sum(e.effect(), nil))
	case e.losesBoth() && (!e.stopsAll() || guestsRemain), e.Gap > 0 && !a.isExact():
		return a.tolerates(keepersWereAway, a.sum(e.effect(), nil))
	case a.isExact() && e.Kind == Pause:
		return a.tolerates(enforcerPaused, a.sum(e.start().widen(unreplicated, 0), func(c *Call) bool { return e.affects(c.Node) }))
	case a.isExact():
		return 0
	case e.Kind == Link:
		return a.tolerates(linkBroke, a.sum(e.start().widen(0, 2*time.Second), nil))
	case e.Kind == Pause:
		resumed := e.To
		if e.ScalesTo > 0 { // the event goes on until the pool has scaled
			resumed = e.From + millis(e.Millis)
		}
		return a.tolerates(enforcerPaused, a.sum(e.start().widen(0, unsent), nil)+a.sum(Interval{resumed, resumed + unreplicated}, nil))
	}
	return 0
}

// unsettled returns the estimates that count until their holds expire, because an event has lost their receipts.
func (a *account) unsettled(e *Event) (tokens float64) {
	lost := e.lastSecond()
	if e.missesDatabase() {
		lost = e.unstored()
	}
	if a.Script.Checkpoints {
		lost = e.unsaved()
	}
	var copied Interval // the only copy of the records has the holds that were open when it was made
	if e.Volume == OldVolume && a.losesRecords(e) {
		copied = Interval{a.Load.From + warmUp - stored, a.Load.From + warmUp + a.clients[0].keeps + answerTime}
	}
	for _, c := range slices.Concat(a.calls, a.movedAway) {
		if a.settlesCosts() && c.Op == Settle && e.losesBoth() && (lost.contains(c.To) || copied.contains(c.To)) {
			tokens += estimated
		}
	}
	return a.tolerates(receiptLost, tokens)
}
