package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Reservation is a request that reserves tokens before its cost is known.
type Reservation struct {
	Hold    hold.ID // random
	Timeout limit.Span

	// SlotsOnly keeps only the slots of limits on requests in flight. The cost of the request is
	// final.
	SlotsOnly bool

	// AwaitsResponse makes SlotsOnly reserve for limits with a response cost too, for the Timeout. It needs WantsTickets.
	// Without SlotsOnly, they are always reserved.
	AwaitsResponse bool

	// SlotTimeout is when the slots return by themselves. With 0, the timeout of each limit applies.
	SlotTimeout limit.Span

	// WantsTickets keeps the holds of counters with a record in those records. Settle them with
	// Engine.SettleTicket: Handle does not identify them.
	WantsTickets bool

	// KeepsEstimate leaves the reserved tokens charged if the hold expires.
	KeepsEstimate bool

	// MaxSlotTimeout shortens the timeout of the slots, for a caller that renews them. 0 means that it does not.
	MaxSlotTimeout limit.Span

	// Turn lets the request wait in queues, and keeps its progress between attempts. With nil it does not queue. While the
	// request waits, Reserve may change Hold.
	Turn *queueing.Turn

	// Questions lets the request ask owners for approval, see Engine.DecideAsking. With nil it does not.
	Questions *approval.Request

	// Stage is nil unless the caller sees bodies.
	Stage *Stage

	state reservationState
	grant grant // valid once it is admitted

	asked map[limit.Key]limit.Amount // the tokens that earlier attempts have asked each counter's owner for
}

// reservationState says where the next call of Engine.Reserve continues.
type reservationState uint8

const (
	reservationNew      reservationState = iota // it has nothing at any owner
	reservationPending                          // an attempt has had to wait, and may have got slots
	reservationAdmitted                         // it is charged, and its holds are on their way to their owners
)

// grant is what an admitted reservation has, by the kinds in the package comment.
type grant struct {
	parts     []hold.Part     // of the token hold
	responses []ResponseHold  // with and without a ticket
	tickets   []record.Ticket // also those of bills
	slots     []uint64        // see hold.Handle
	final     []charge        // no settlement changes them, so they are only kept to undo the reservation

	limit     uint64 // a token hold without parts uses the memory of this limit; 0 in an unknown domain
	delivered int    // how many of the responses have reached their owners
}

// Handle returns what the caller needs to settle the reservation.
func (r *Reservation) Handle() hold.Handle { return hold.Handle{ID: r.Hold, Slots: r.grant.slots} }

// HasHold reports whether the reservation has a token hold, whose ID is Handle().ID. Otherwise it has only slots, tickets and
// response holds.
func (r *Reservation) HasHold() bool {
	return !r.SlotsOnly && (len(r.grant.parts) > 0 || len(r.grant.tickets)+len(r.grant.responses) == 0)
}

// Tickets returns what is needed to settle the reservation's holds in records. There are none unless WantsTickets was set.
func (r *Reservation) Tickets() []record.Ticket { return r.grant.tickets }

// ask returns the message that creates the reservation's token hold at its owner.
func (r *Reservation) ask() hold.Ask {
	ask := hold.Ask{Op: hold.Reserve, Hold: r.Hold, Number: r.Hold.Lo | 2, Timeout: r.Timeout, Parts: r.grant.parts}
	if len(r.grant.parts) == 0 {
		ask.Terms.Limit = r.grant.limit
	} else {
		ask.Terms.StaysCharged = r.KeepsEstimate
	}
	return ask
}

// separateHolds returns the number of response holds that package hold keeps, because they are not tickets.
func (r *Reservation) separateHolds() (n int) {
	for i := range r.grant.responses {
		if !r.grant.responses[i].IsTicket {
			n++
		}
	}
	return n
}

func (r *Reservation) maxParts() int {
	if r.KeepsEstimate {
		return hold.MaxParts - 1 // see hold.Terms
	}
	return hold.MaxParts
}
