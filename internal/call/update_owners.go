package call

import (
	"cmp"
	"errors"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// ownedHold is the progress of an Update for one hold or slot that package hold keeps. Unlike a ticket, it can be settled or
// renewed only by asking its owner.
type ownedHold struct {
	ask    hold.Ask
	result hold.Result // Waiting until the owner has answered

	// isMain is true for the first hold of tokens. Its result is that of the Update.
	isMain bool

	// The owner lacks a hold that another node has granted without it. So if the main hold is unknown, its settlement goes on.
	phase settlePhase
}

// settlePhase is the progress of settling a request's first hold of tokens. That takes several rounds if the owner lacks the
// hold, because another node granted it while the owner was unreachable.
type settlePhase uint8

const (
	settling      settlePhase = iota
	searching                 // the owner lacks the hold, and a renewal that changes nothing makes it ask the other nodes
	settlingAgain             // it has found the hold
)

// askOwner asks the owner to settle or renew a hold, and returns hold.Waiting until it has answered. It is safe to repeat.
func (u *Update) askOwner(now limit.Instant, h *ownedHold, w Waiter) hold.Result {
	if !h.isMain || u.op != hold.Settle {
		return u.engine.AskHold(now, h.ask, w)
	}
	result := u.settleOrSearch(now, h, w)
	if result == hold.Full { // the owner cannot search now, so the caller should try again
		return hold.NoAnswer
	}
	return result
}

// settleOrSearch settles a hold at its owner. If the owner does not know the hold, it makes the owner search the other nodes,
// and then settles again. After hold.Waiting, the next call continues where this one stopped.
func (u *Update) settleOrSearch(now limit.Instant, h *ownedHold, w Waiter) hold.Result {
	for {
		result := u.engine.AskHold(now, h.askOfPhase(), w)
		switch {
		case h.phase == settling && result == hold.Unknown:
			h.phase = searching
		case h.phase == searching && result == hold.Done:
			h.phase = settlingAgain
		default:
			return result
		}
	}
}

// phaseSalts are XORed into the number of a hold.Ask, so that each phase of a settlement has its own, far from all others of
// the Update. An Ask with the same number would count as a retry, and get the same answer.
var phaseSalts = [...]uint64{settling: 0, searching: 1 << 63, settlingAgain: 1 << 62}

func (h *ownedHold) askOfPhase() hold.Ask {
	ask := h.ask
	if h.phase == searching {
		ask = hold.Ask{Op: hold.Renew, Hold: h.ask.Hold}
	}
	ask.Number = h.ask.Number ^ phaseSalts[h.phase]
	return ask
}

// askNumbers generates the numbers that identify an Update's messages to owners (hold.Ask). It begins at a random value.
type askNumbers uint64

// next returns a new Ask number. It always sets the bit with value 2, to avoid the numbers that package hold reserves.
func (n *askNumbers) next() uint64 {
	number := uint64(*n) | 2
	*n += 4
	return number
}

// newAsk returns the Ask that settles or renews one hold.
func (u *Update) newAsk(id hold.ID) hold.Ask { return u.askWith(id, u.costOf(id)) }

func (u *Update) askWith(id hold.ID, cost limit.Amount) hold.Ask {
	ask := hold.Ask{Op: u.op, Timeout: u.timeout, Cost: cost}
	if ask.Cost == keepEstimate {
		ask = hold.KeepEstimate()
	}
	ask.Hold = id
	ask.Number = u.numbers.next()
	return ask
}

// errorOfOwners turns the owners' answers into the error of the Update. A missing answer is always an error. A slot that has
// ended early is not. Nor is an expired hold if a ticket is settled with it, because the ticket's settlement still counts.
func (u *Update) errorOfOwners() (err error) {
	holdsDecide := len(u.tickets) == 0 || u.op == hold.Renew
	for _, result := range u.movedResults {
		if result == hold.NoAnswer || err == nil {
			err = errorOf(u.op, result)
		}
	}
	if !holdsDecide && !errors.Is(err, ErrNoAnswer) {
		err = nil
	}
	for i := range u.owned {
		if h := &u.owned[i]; h.isMain && holdsDecide || h.result == hold.NoAnswer {
			err = cmp.Or(err, errorOf(u.op, h.result))
		}
	}
	return err
}
