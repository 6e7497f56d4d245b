package call

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Holds is what one request has until it ends.
//
// Its handle, the text for the caller, is a hold.Handle. With tickets or response holds, a dot and signed bytes in base64
// follow:
//
//	1 if the ID of the hold.Handle is a hold, or else 0 | tickets
//
// With response holds that are no tickets, separateMark and these come first:
//
//	their number 1 | for each: first half of its ID 8, limit 8, estimate 8
type Holds struct {
	ids     []hold.ID // the reservation of tokens without a record, the response holds that are no tickets, and the slots
	tickets []record.Ticket
	slots   int  // the number of the last IDs that are slots
	noHold  bool // the first ID is a slot too

	responses []engine.ResponseHold // from a handle, only those that are no tickets, and without their Limit

	estimated []uint64 // limits that have reserved their average, see engine.Engine.ObserveCost; not in a handle
}

// separateMark cannot begin the tickets of earlier releases. They reject such a handle, because 0 is no valid key.
var separateMark = append([]byte{2}, make([]byte, 16)...)

// IsZero reports whether there is nothing to end.
func (h Holds) IsZero() bool { return len(h.ids)+len(h.tickets) == 0 }

// holdsOf returns the holds of a reservation. Separate has the IDs of the response holds that are no tickets.
func holdsOf(handle hold.Handle, hasHold bool, tickets []record.Ticket, separate ...hold.ID) Holds {
	h := Holds{ids: slices.Insert(handle.IDs(), 1, separate...), tickets: tickets, slots: len(handle.Slots)}
	if !hasHold {
		h.ids, h.noHold = h.ids[1:], len(separate) == 0
	}
	return h
}

// split returns the slots, and all other holds.
func (h Holds) split() (slots, tokens Holds) {
	at := len(h.ids) - h.slots
	return Holds{ids: h.ids[at:], slots: h.slots, noHold: true}, Holds{ids: h.ids[:at], tickets: h.tickets}
}

// separateOf returns the response holds of a reservation that are no tickets.
func separateOf(r *engine.Reservation) []engine.ResponseHold {
	return slices.DeleteFunc(slices.Clone(r.ResponseHolds()), func(h engine.ResponseHold) bool { return h.IsTicket() })
}

func idsOf(holds []engine.ResponseHold) (ids []hold.ID) {
	for i := range holds {
		ids = append(ids, holds[i].ID)
	}
	return ids
}

// handleOf returns the handle of a granted reservation.
func handleOf(e *engine.Engine, r *engine.Reservation) string {
	tickets, separate := r.Tickets(), separateOf(r)
	if len(tickets)+len(separate) == 0 {
		return r.Handle().String()
	}
	b := append(appendSeparate(nil, separate), 0)
	if r.HasHold() {
		b[len(b)-1] = 1
	}
	for i := range tickets {
		b = record.AppendTicket(b, &tickets[i])
	}
	return r.Handle().String() + "." + base64.RawURLEncoding.EncodeToString(e.Sign(b))
}

func appendSeparate(b []byte, separate []engine.ResponseHold) []byte {
	if len(separate) > 0 {
		b = append(append(b, separateMark...), byte(len(separate)))
	}
	for _, h := range separate {
		for _, word := range []uint64{h.ID.Hi, h.LimitID, uint64(h.Estimate)} {
			b = binary.BigEndian.AppendUint64(b, word)
		}
	}
	return b
}

// parseSigned returns the holds of a handle with signed bytes.
func parseSigned(handle hold.Handle, b []byte) (Holds, error) {
	b, hasSeparate := bytes.CutPrefix(b, separateMark)
	r := wire.NewReader(b)
	var separate []engine.ResponseHold
	if hasSeparate {
		for range r.Byte() {
			id := hold.ID{Hi: r.Uint64(), Lo: handle.ID.Lo}
			separate = append(separate, engine.ResponseHold{ID: id, LimitID: r.Uint64(), Estimate: limit.Amount(r.Uint64())})
		}
	}
	hasHold := r.Byte() == 1
	tickets, err := record.ParseTickets(b[len(b)-r.Len():])
	if err != nil || r.Failed() {
		return Holds{}, errForeignHandle
	}
	holds := holdsOf(handle, hasHold, tickets, idsOf(separate)...)
	holds.responses = separate
	return holds, nil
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
	if err != nil || !valid {
		return Holds{}, errForeignHandle
	}
	return parseSigned(handle, b)
}
