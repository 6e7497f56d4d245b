package call

import (
	"encoding/base64"
	"errors"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Holds is what one request has until it ends.
//
// Its handle, the text for the caller, is a hold.Handle. With tickets, a dot and signed bytes in base64 follow: 1
// if the ID of the hold.Handle is a hold or else 0, and the tickets.
type Holds struct {
	ids     []hold.ID // the reservation of tokens without a record, and the slots
	tickets []record.Ticket
	slots   bool // the request has slots beside a reservation
	noHold  bool // the first ID is a slot too

	estimated []uint64 // limits that have reserved their average, see engine.Engine.ObserveCost; not in a handle
}

// IsZero reports whether there is nothing to end.
func (h Holds) IsZero() bool { return len(h.ids)+len(h.tickets) == 0 }

func holdsOf(handle hold.Handle, hasHold bool, tickets []record.Ticket) Holds {
	h := Holds{ids: handle.IDs(), tickets: tickets, slots: len(handle.Slots) > 0, noHold: !hasHold}
	if h.noHold {
		h.ids = h.ids[1:]
	}
	return h
}

// handleOf returns the handle of a granted reservation.
func handleOf(e *engine.Engine, r *engine.Reservation) string {
	tickets, b := r.Tickets(), []byte{0}
	if len(tickets) == 0 {
		return r.Handle().String()
	}
	if r.HasHold() {
		b[0] = 1
	}
	for i := range tickets {
		b = record.AppendTicket(b, &tickets[i])
	}
	return r.Handle().String() + "." + base64.RawURLEncoding.EncodeToString(e.Sign(b))
}

// malformedHandle is an ErrHoldUnknown that explains what a handle looks like.
type malformedHandle struct{ error }

func (malformedHandle) Unwrap() error { return ErrHoldUnknown }

var errForeignHandle = malformedHandle{errors.New(`this hold is incomplete, or from another pool: send the whole text that the answer to /v1/reserve has in "hold"`)}

// ParseHandle returns the holds of a handle. Its error is ErrHoldUnknown, or ErrNoAnswer if this node may be about to
// get the hash seed that has signed the handle.
func ParseHandle(now limit.Instant, e *engine.Engine, text string) (Holds, error) {
	text, _, _ = strings.Cut(text, boundSeparator)
	text, encoded, hasTickets := strings.Cut(text, ".")
	handle, err := hold.ParseHandle(text)
	if err != nil {
		return Holds{}, malformedHandle{err}
	}
	if !hasTickets {
		return holdsOf(handle, true, nil), nil
	}
	signed, err := base64.RawURLEncoding.DecodeString(encoded)
	b, valid := e.Verify(signed)
	if err == nil && !valid && (e.Minority() || e.HandingOver(now)) {
		return Holds{}, ErrNoAnswer
	}
	if err != nil || !valid || len(b) == 0 {
		return Holds{}, errForeignHandle
	}
	tickets, err := record.ParseTickets(b[1:])
	if err != nil {
		return Holds{}, errForeignHandle
	}
	return holdsOf(handle, b[0] == 1, tickets), nil
}
