package robustness

import "time"

// This file has the bounds of docs/guarantees.md for limits with records. Change both together.

// losesRecords reports whether the event may destroy all copies of a record.
func (h *History) losesRecords(e *Event) bool {
	if h.Script.Database {
		return e.missesDatabase() && e.Outage == RestoreDatabase
	}
	if h.Script.Storage {
		return e.Before == 1 && e.Volume != ""
	}
	return e.Kind != Split && e.losesBoth()
}

// unrecorded returns the tokens that an event removes from the records for good.
func (a *account) unrecorded(e *Event) float64 {
	if lost, loses := a.unrecordedTime(e); loses {
		return a.sum(lost, nil)
	}
	return 0
}

// unrecordedTime returns when the calls with these tokens ended.
func (a *account) unrecordedTime(e *Event) (lost Interval, loses bool) {
	last := unsent
	switch {
	case a.losesRecords(e):
		return Interval{0, e.effect().To}, true
	case e.missesDatabase() && e.stopsAll() && a.Kind == Quota && a.isExact() && a.onUnreachable() == "Deny":
		return Interval{e.outage.From, e.From}.widen(stored, unreplicated), true // the new enforcers wait for the stored counts
	case e.missesDatabase():
		return e.unstored(), true
	case e.Gap > 0 && e.Volume == EmptyVolume && (!a.Script.Static || !a.isExact()): // it takes itself for a new pool
		return e.widen(stored, 0), true
	case !e.crashes():
		return Interval{}, false
	case e.losesBoth():
		last = stored
	case a.isExact():
		last = unreplicated
	}
	return Interval{e.From, e.From}.widen(last, unreplicated), true
}

// unseen returns how many tokens the pool may admit above a limit because nodes lack rows during an event. These
// tokens count afterwards.
func (a *account) unseen(e *Event) (tokens float64) {
	size := a.sizeAt(e.To)
	if a.isExact() {
		tokens = a.withoutOwner(e, size, 0)
	}
	switch {
	case e.losesBoth() && (!e.stopsAll() || a.Script.Guests > 0 && e.Kind != Restart), e.Gap > 0 && !a.isExact(): // the others decide meanwhile
		return tokens + a.sum(e.effect(), nil)
	case e.planned() || e.Kind == KillGuests || e.stopsAll():
		return tokens
	case a.isExact() && e.Kind == Split:
		return tokens + a.unreplicated(e)
	case a.isExact():
		return tokens
	case e.Kind == Split:
		return a.sum(e.effect(), nil)
	case e.Kind == Link:
		return a.sum(Interval{e.From, e.From + 2*time.Second}, nil)
	}
	return a.sum(Interval{e.From, e.From + unsent}, nil) + a.sum(Interval{e.To, e.To + unreplicated}, nil)
}

// auditExcess returns how many tokens the audit may get beyond those that are left.
func (a *account) auditExcess() float64 {
	if !a.isExact() {
		return 2 // calls of one token
	}
	return 0
}

// unsettled returns the estimates that count until their holds expire, because an event has lost their receipts.
func (a *account) unsettled(e *Event) (tokens float64) {
	lost := e.lastSecond()
	if e.missesDatabase() {
		lost = e.unstored()
	}
	for _, c := range a.calls {
		if a.settlesCosts() && c.Op == Settle && e.losesBoth() && lost.contains(c.To) {
			tokens += estimated
		}
	}
	return tokens
}
