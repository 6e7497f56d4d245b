package call

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// maxHeldBody is the length in bytes up to which a proxy keeps a whole request until its second decision. Larger: Envoy
// answers 413 if its buffer is smaller, and Envoy Gateway's has 32 KiB. Smaller: more denials reset a connection to the application.
const maxHeldBody = 16 << 10

// maxDiscarded is how many bytes of a request are read after its denial. Larger: a denied client takes more bandwidth.
// Smaller: more clients see a broken connection instead of the denial.
const maxDiscarded = 32 << 20

// canHold reports whether a proxy can buffer a whole request until the second decision. The argument length is its
// Content-Length, or -1.
func canHold(length int64, headers request.Lookup) bool {
	// With Expect, the client may be waiting for the application. With Upgrade, Envoy never sees the end of the body.
	return length > 0 && length <= maxHeldBody && request.Find(headers, "expect") == "" && request.Find(headers, "upgrade") == ""
}

// HoldsRequest reports whether the proxy must keep the headers and the body until the second decision.
func (b *Bodies) HoldsRequest() bool { return b.awaited && b.held }

// ReadsRequest reports whether the front end must keep passing the request body to Bodies.Request, because it is not fully
// checked yet or belongs to a WebSocket.
func (b *Bodies) ReadsRequest() bool {
	return b.unchecked() || b.IsSocket() || (b.names != nil && !b.uploaded)
}

// IsSocket reports whether the request opens a WebSocket whose messages a limit reads for a model's usage. b may be nil.
func (b *Bodies) IsSocket() bool { return b != nil && b.kind == modelusage.Socket && b.Model != nil }

// unchecked reports whether the rest of the request body still has to be intercepted. It does while the second decision is
// outstanding, a denied body is being discarded, or the scan for an enforced limit's fields is incomplete.
func (b *Bodies) unchecked() bool {
	return b.awaited || b.Discards() || b.reader != nil && !b.fields.Complete()
}

// AsksForUsage reports whether an enforced limit reads the usage, so that the request may have to change. Shadow limits change
// no request. b may be nil.
func (b *Bodies) AsksForUsage() bool { return b != nil && b.budget != nil }

// ForbidsCompression reports whether the front end must set Accept-Encoding: identity, because compression would hide the usage.
// Without the header, a server may choose any encoding. b may be nil.
func (b *Bodies) ForbidsCompression() bool { return b.AsksForUsage() && !b.Model.Signed() }

// RemovedHeaders returns the request headers that the front end must remove, so that the usage can be requested and read.
// Call it only if AsksForUsage is true.
func (b *Bodies) RemovedHeaders() []string {
	return slices.DeleteFunc(b.Model.RequestHeaders(), func(name string) bool { return b.held && name == "content-length" })
}

// NewLength returns the Content-Length of the request after its body was rewritten. The result changed is true if the front end
// must set that header: the length differs, and the proxy is still buffering the request.
func (b *Bodies) NewLength() (length int64, changed bool) {
	return lengthOf(b.req) + b.added, b.HoldsRequest() && b.added != 0
}

// checkHeaders looks at a request before its body arrives. It returns Decide if a limit must decide now, Deny if
// the headers or the query already rule the request out, and otherwise Forward.
//
// The application gets the query with the headers, and may act on it although the body never comes. So a field in the
// query cannot wait for a body that the proxy does not hold.
func (b *Bodies) checkHeaders() Action {
	if b.fields == nil {
		return Forward
	}
	if b.req.Body == request.BodyAbsent || b.kind == modelusage.Socket {
		b.fields.End()
	}
	b.uploaded = b.fields.Complete()
	switch {
	case b.refuses():
		return Deny
	case b.uploaded, !b.surelyHeld && slices.ContainsFunc(b.final.Stage.Later, b.decidesAtHeaders):
		return Decide
	}
	return Forward
}

// Request reads a chunk of the request body; set end for the last one. It returns the bytes to forward, which are valid until
// the next call, and whether they differ from the chunk.
//
// The action is Decide as soon as the limits have their values, or the application could act on the request.
func (b *Bodies) Request(chunk []byte, end bool) (out []byte, changed bool, next Action) {
	if b.left > 0 {
		b.left = max(0, b.left-int64(len(chunk)))
	}
	end = end || b.left == 0
	b.uploaded = b.uploaded || end
	if b.Discards() {
		return nil, true, b.discard(len(chunk), end)
	}
	out = chunk
	due := end || b.kind != modelusage.Work
	if b.fields != nil && b.kind != modelusage.Socket {
		due = b.readFields(chunk, end)
		out, changed = b.withhold(chunk)
	}
	if b.Model != nil {
		if !b.Model.RequestComplete() { // a server may begin its work when the JSON closes, whatever follows
			b.noteSent()
		}
		length := len(out)
		var rewritten bool
		out, rewritten = b.Model.Request(out)
		b.readForm(chunk, end)
		b.added += int64(len(out) - length)
		changed = changed || rewritten
		due = due || b.fields == nil && b.Model.RequestComplete()
	}
	switch {
	case b.Model != nil && b.Model.Closed():
		return nil, true, b.closeSocket()
	case b.deciding:
		b.dueAgain = b.dueAgain || due
		return out, changed, Decide
	case b.refuses():
		return nil, true, Deny
	case b.needsDecision() && due:
		return out, changed, Decide
	}
	b.recordIfFinal()
	return out, changed, Forward
}

// Discards reports whether a denial must wait for the end of the request, because many clients read no answer before they have
// sent all of it. Until then the front end forwards nothing, not even the part that was kept back. b may be nil.
func (b *Bodies) Discards() bool { return b != nil && b.toDiscard > 0 }

func (b *Bodies) beginDiscarding() {
	if b.fields != nil && !b.fields.Complete() && !b.atHeaders && !b.responded && b.left <= maxDiscarded {
		b.toDiscard = maxDiscarded
		b.withheld = nil
	}
}

func (b *Bodies) discard(n int, end bool) Action {
	b.toDiscard -= int64(n)
	if b.toDiscard > 0 && !end {
		return Discard
	}
	b.toDiscard = 0
	return Deny
}

// Trailers tells b that the request body has ended with trailers, and returns what to do next. It denies a form whose last
// bytes are still held back, because the proxy can no longer forward them.
func (b *Bodies) Trailers() Action {
	if b.fields != nil && !b.Discards() {
		b.fields.EndWithTrailers(len(b.withheld) > 0 || b.fields.Withheld() > 0)
	}
	_, _, next := b.Request(nil, true)
	return next
}

// readFields scans a chunk of the request for the fields that limits read, and reports whether the second decision is due. Set
// end for the last chunk.
func (b *Bodies) readFields(chunk []byte, end bool) (due bool) {
	b.fields.Write(chunk)
	if end {
		b.fields.End()
	}
	// A held request loses nothing by waiting for its end, and a budget needs the whole prompt.
	early := b.awaited && !b.surelyHeld && b.Model == nil && b.fields.HasAll()
	full := b.fields.Withheld() > jsonbody.MaxWithheld && (b.reader != nil || b.later == nil) // Shadow hurries no enforced limit
	due = end || early || full || b.fields.Complete()
	if due {
		b.fields.Release()
	}
	return due
}

// withhold keeps back the end of a form that the application must not get yet. It returns the bytes that may pass now.
func (b *Bodies) withhold(chunk []byte) (out []byte, changed bool) {
	n := b.fields.Withheld()
	if b.reader == nil || (n == 0 && len(b.withheld) == 0) {
		return chunk, false
	}
	b.withheld = append(b.withheld, chunk...)
	free := max(0, len(b.withheld)-n)
	out = b.withheld[:free]
	if free > 0 {
		b.withheld = slices.Clone(b.withheld[free:]) // or a few bytes would keep the memory of a large chunk
	}
	return out, true
}

// ReadParts passes each buffer of a chunk to read, which is Bodies.Request or Bodies.Response, and stops at a denial. Set end
// for the body's last chunk. If read changes any buffer, changed is true, and out replaces the whole chunk.
func ReadParts(read func([]byte, bool) ([]byte, bool, Action), parts [][]byte, end bool) (out []byte, changed bool, next Action) {
	for i := 0; i < len(parts) && next != Deny; i++ {
		part, changes, action := read(parts[i], end && i == len(parts)-1)
		if changes && !changed {
			out = slices.Concat(parts[:i]...)
			changed = true
		}
		if changed {
			out = append(out, part...)
		}
		next = max(next, action)
	}
	return out, changed, next
}
