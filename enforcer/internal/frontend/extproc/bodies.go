package extproc

import (
	"slices"
	"strconv"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
)

// pieceSize is how many bytes of a body a stream reads in one turn. That takes up to a millisecond.
const pieceSize = 32 << 10

// readBody returns the answer to a chunk of a body. It returns errBacklog if the chunk cannot be read in time.
func (x *exchange) readBody(a *arrival) (*extprocv3.ProcessingResponse, error) {
	read := x.bodies.Response
	if a.kind == requestBody {
		read = x.bodies.Request
	}
	deadline := x.deadlineOf(a)
	late := false
	inTurn := func(piece []byte, end bool) ([]byte, bool, call.Action) {
		late = time.Now().After(deadline) || !x.server.reading.enter(x.stream.Context(), a.bytes, deadline)
		if late {
			return nil, false, call.Deny
		}
		defer x.server.reading.leave()
		return read(piece, end)
	}
	pieces := [][]byte{a.body}
	if len(a.body) > pieceSize {
		pieces = slices.Collect(slices.Chunk(a.body, pieceSize))
	}
	out, changed, next := call.ReadParts(inTurn, pieces, a.end)
	a.release() // the decision may wait for other enforcers
	if late {
		return nil, errBacklog
	}
	changes := x.changesOf(out, changed) // the decision ends the time in which the length may change
	switch {
	case x.goesOn(next):
		return reply(a.kind, changes), nil
	case x.bodies.Discards():
		return reply(a.kind, x.changesOf(nil, true)), nil
	}
	return x.deny(), nil
}

// changesOf returns what replaces a chunk, or nil if it has not changed.
func (x *exchange) changesOf(body []byte, changed bool) *extprocv3.CommonResponse {
	if !changed {
		return nil
	}
	changes := &extprocv3.CommonResponse{BodyMutation: &extprocv3.BodyMutation{Mutation: &extprocv3.BodyMutation_Body{Body: body}}}
	if length, changed := x.bodies.NewLength(); changed {
		changes.HeaderMutation = setHeaders([]quotafields.Field{{Name: "Content-Length", Value: strconv.FormatInt(length, 10)}})
	}
	return changes
}

// giveUp ends a stream that cannot be followed. It denies the request if that would escape an enforced limit otherwise.
func (x *exchange) giveUp() error {
	switch {
	case x.bodies.Enforces():
		x.bodies.DenyAsUnavailable()
	case x.needs.End || x.needs.Trailers:
		call.SetUnavailable(&x.w.req, &x.w.ans)
	default:
		return nil
	}
	return x.stream.SendMsg(x.deny())
}
