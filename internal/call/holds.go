package call

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Holds has the slots and reserved tokens of one request, which must be settled when it ends. The comment of package engine
// has a table of the kinds.
//
// Its handle, the text for the caller, is a hold.Handle. With tickets or response holds, a dot and signed bytes in base64
// follow:
//
//	flags 1 | with hasModel: the length of a model's name as a varint, and that name | tickets
//
// With response holds, responseMark and these precede the tickets. Fields without a size are varints:
//
//	their number 1 | for each: descriptor + 1 | position of its ticket + 1, or 0 | without a ticket: first half of its ID 8, limit 8, estimate
type Holds struct {
	tokens  []hold.ID // the token hold, if there is one, and the response holds without a ticket
	slots   []hold.ID
	tickets []record.Ticket

	responses []engine.ResponseHold // from a handle, without their Limit
	model     string                // that the caller of the reservation has named; only in a handle

	estimated []uint64 // limits that have reserved their average, see engine.Engine.ObserveCost; not in a handle
	waited    bool     // for a slot, so its queue needs to know whether a response begins; not in a handle

	keepsAbandoned bool // one of the slots does; not in a handle
}

// The flags of a handle.
const (
	hasTokenHold = 1 << iota // the ID of the hold.Handle is a hold
	hasModel
)

// responseMark announces response holds in a handle. It is the zero key, with which no ticket begins, so enforcers of earlier
// releases reject the handle instead of misreading it.
var responseMark = make([]byte, 16)

// IsZero reports whether there are no slots or reserved tokens to settle.
func (h Holds) IsZero() bool { return len(h.tokens)+len(h.slots)+len(h.tickets) == 0 }

func holdsOf(handle hold.Handle, hasHold bool, tickets []record.Ticket, responses []engine.ResponseHold) Holds {
	h := Holds{tickets: tickets, slots: handle.IDs()[1:], responses: responses}
	if hasHold {
		h.tokens = append(h.tokens, handle.ID)
	}
	for i := range responses {
		if !responses[i].IsTicket {
			h.tokens = append(h.tokens, responses[i].ID)
		}
	}
	return h
}

// revise gives the holds from a queue a better estimate, once the body of their request is known.
func (h Holds) revise(now limit.Instant, e *engine.Engine, st *engine.Stage, req *request.Request, expected *request.Usage) {
	for i := range h.responses {
		e.Revise(now, &h.responses[i], st, req, expected)
	}
}

// split returns the slots, and all other holds.
func (h Holds) split() (slots, tokens Holds) {
	return Holds{slots: h.slots}, Holds{tokens: h.tokens, tickets: h.tickets}
}

// handleOf encodes the holds of a granted reservation as the text that its caller sends back to settle them. Tickets and
// response holds are signed, so that the caller cannot change them. The expected usage may be nil.
func handleOf(e *engine.Engine, r *engine.Reservation, expected *request.Usage) string {
	tickets := r.Tickets()
	responses := r.ResponseHolds()
	b := []byte{0}
	if len(tickets)+len(responses) == 0 {
		return r.Handle().String()
	}
	if r.HasHold() {
		b[0] |= hasTokenHold
	}
	if expected != nil && slices.ContainsFunc(responses, func(h engine.ResponseHold) bool { return readsModel(h.Limit) }) {
		b[0] |= hasModel
		b = append(binary.AppendUvarint(b, uint64(len(expected.Model))), expected.Model...)
	}
	if len(responses) > 0 {
		b = appendResponses(append(b, responseMark...), responses, tickets)
	}
	for _, t := range tickets {
		if e.MayHaveOlderPeer(t.ReservedAt()) { // it may get the settlement, and would reject the handle
			t.Alternative = nil
		}
		b = record.AppendTicket(b, &t)
	}
	return r.Handle().String() + "." + base64.RawURLEncoding.EncodeToString(e.Sign(b))
}

func appendResponses(b []byte, responses []engine.ResponseHold, tickets []record.Ticket) []byte {
	b = append(b, byte(len(responses)))
	for _, h := range responses {
		ticket := slices.IndexFunc(tickets, func(t record.Ticket) bool { return hold.ID(t.ID()) == h.ID })
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(h.Descriptor+1)), uint64(ticket+1))
		if !h.IsTicket {
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, h.ID.Hi), h.LimitID)
			b = binary.AppendUvarint(b, uint64(h.Estimate))
		}
	}
	return b
}

// parseSigned decodes the tickets and response holds in b, the signed part of a handle, and returns them with the handle's other
// holds. The caller must have verified the signature, and b must not be empty.
func parseSigned(handle hold.Handle, b []byte) (Holds, error) {
	rest := b[1:]
	var model []byte
	if b[0]&hasModel != 0 {
		length, n := binary.Uvarint(rest)
		if n <= 0 || length > uint64(len(rest)-n) {
			return Holds{}, errForeignHandle
		}
		model, rest = rest[n:][:length], rest[n:][length:]
	}
	rest, hasResponses := bytes.CutPrefix(rest, responseMark)
	r := wire.NewReader(rest)
	var responses []engine.ResponseHold
	if hasResponses {
		responses = make([]engine.ResponseHold, r.Byte())
	}
	positions := make([]int, len(responses)) // of their tickets
	for i := range responses {
		h := &responses[i]
		h.Descriptor = int(r.Uvarint(request.MaxDescriptors)) - 1
		positions[i] = int(r.Uvarint(hold.MaxParts)) - 1
		h.IsTicket = positions[i] >= 0
		if !h.IsTicket {
			h.ID = hold.ID{Hi: r.Uint64(), Lo: handle.ID.Lo}
			h.LimitID = r.Uint64()
			h.Estimate = limit.Amount(r.Uvarint(uint64(decide.MaxFixedRequests)))
		}
	}
	tickets, err := record.ParseTickets(rest[len(rest)-r.Len():])
	if err != nil || r.Failed() || slices.ContainsFunc(positions, func(at int) bool { return at >= len(tickets) }) {
		return Holds{}, errForeignHandle
	}
	for i, at := range positions {
		if h := &responses[i]; h.IsTicket {
			h.ID = hold.ID(tickets[at].ID())
			h.LimitID = tickets[at].Rule().Limit
			h.Estimate = tickets[at].Estimate()
		}
	}
	holds := holdsOf(handle, b[0]&hasTokenHold != 0, tickets, responses)
	holds.model = string(model)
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
		return holdsOf(handle, true, nil, nil), nil
	}
	signed, err := base64.RawURLEncoding.DecodeString(encoded)
	b, valid := e.Verify(signed)
	if err == nil && !valid && (e.Minority() || e.HandingOver(now)) {
		return Holds{}, ErrNoAnswer
	}
	if err != nil || !valid || len(b) == 0 {
		return Holds{}, errForeignHandle
	}
	holds, err := parseSigned(handle, b)
	if e.Records().IsForeign(limit.Key(handle.ID), holds.tickets) {
		return Holds{}, errForeignHandle
	}
	return holds, err
}
