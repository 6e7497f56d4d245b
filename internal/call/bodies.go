package call

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// Action is what a front end does with a part of a request or response.
type Action uint8

// The actions. If the parts of one chunk call for different actions, the highest value wins.
const (
	Forward Action = iota
	Decide         // keep the part back until the second decision has admitted the request
	Discard        // drop the part, see Bodies.Discards
	Deny           // send the Answer as a denial, or reset the stream if the response has begun
)

// Bodies reads the request and response bodies of one request as they pass through ext_proc or the Envoy module. It decides
// the limits that need the request body, and finds a model's usage in the response. It keeps at most jsonbody.MaxWithheld
// bytes of a body. It is not safe for concurrent use.
type Bodies struct {
	first *Exchange
	final engine.Reservation // of the first decision, for its refund
	req   *request.Request
	ans   *request.Answer

	// Model follows a request with a limit that reads usage.*. Otherwise it is nil.
	Model  *modelusage.Call
	form   *jsonbody.Reader // finds the model in a multipart form; nil unless a cost needs that
	kind   modelusage.Kind
	budget *request.Quota // an enforced limit that reads usage.*, or nil

	readers  []*policy.CompiledLimit
	delivery delivery

	fields    *jsonbody.Reader // nil unless a limit reads request.json, or answers with the ID of a call
	reader    *request.Quota   // an enforced limit that reads request.json, or nil
	withheld  []byte           // the end of a form, which the application must not get yet
	left      int64            // bytes of the request that are still to come; negative if that is unknown
	toDiscard int64            // bytes of a denied request that are still read, see Discards
	added     int64            // bytes by which Model has changed its length

	names     map[uint64][]string // the fields that each limit reads, by its ID
	changes   int                 // fields.Changes() at the last decision
	oddSocket bool                // a request with a body has opened a WebSocket

	later      *request.Quota // an enforced limit of the second decision, or nil
	held       bool           // the proxy is asked to keep the request until that decision
	surelyHeld bool           // and it does
	atHeaders  bool           // the next decision comes before the application gets the headers
	awaited    bool           // some limits have not decided yet
	deciding   bool           // a decision has begun
	leavesOut  bool           // some limits take no part in it
	dueAgain   bool           // more has arrived since it began
	passed     bool           // one has admitted the request, so the application may have acted on it
	uploaded   bool           // the body has ended
	recorded   bool           // in metrics and logs
	responded  bool
	timing     Timing // of all decisions
}

// stageOf prepares a request's first decision. It returns the Stage, which tells the engine whether a body follows, and what
// kind of call to a model the request is. The Stage is nil if the front end sees no bodies, or no limit of the domain reads
// them.
func (f *Frontend) stageOf(req *request.Request) (*engine.Stage, modelusage.Kind) {
	if req.Body == request.BodyUnseen || !f.Engine.ReadsBodies(req.Domain) {
		return nil, 0
	}
	kind := modelusage.KindOf(req.HTTP, req.Body == request.BodyFollows)
	if kind == modelusage.Socket && (req.HTTP.Method != http.MethodGet && req.HTTP.Method != http.MethodConnect || lengthOf(req) > 0) {
		kind = modelusage.Work // most servers ignore the header Upgrade, and act on the body
	}
	st := &engine.Stage{BodyFollows: req.Body == request.BodyFollows && kind != modelusage.Socket, Stored: kind == modelusage.Stored}
	if !st.BodyFollows || kind != modelusage.Work {
		st.Expected = &request.Usage{}
	}
	req.HTTP.JSON = nil
	switch {
	case st.BodyFollows:
	case canonical.RawQuery(req.HTTP.Query) != "":
		st.BodyFollows = true // the query stands in for it
	case kind != modelusage.Socket:
		req.HTTP.JSON = request.Values{}
	}
	return st, kind
}

// lengthOf returns the Content-Length of a request, or -1.
func lengthOf(req *request.Request) int64 {
	if n, err := strconv.ParseInt(request.Find(req.HTTP.Headers, "content-length"), 10, 64); err == nil {
		return n
	}
	return -1
}

// newBodies returns the Bodies of an admitted request, or nil if its limits read none.
func newBodies(x *Exchange, op *Reserve) *Bodies {
	st := op.Reservation.Stage
	if st == nil || !op.granted {
		return nil
	}
	b := &Bodies{first: x, final: op.Reservation, req: op.Request, ans: op.Answer, kind: op.kind, left: lengthOf(op.Request), awaited: len(st.Later) > 0}
	b.recorded = !b.awaited
	limits := slices.Clone(st.Later)
	for _, h := range slices.Concat(x.holds.responses, st.Skipped) {
		limits = append(limits, h.Limit)
	}
	b.prepareUsage(limits)
	if b.Model == nil && !b.awaited {
		return nil
	}
	if at := slices.IndexFunc(st.Later, func(l *policy.CompiledLimit) bool { return !l.Shadow() }); at >= 0 {
		b.later = st.Later[at].Quota
	}
	b.held = b.awaited && canHold(b.left, b.req.HTTP.Headers)
	b.surelyHeld = b.held && !op.mayStream
	b.prepareFields(st.Later)
	b.readers = slices.DeleteFunc(limits, func(l *policy.CompiledLimit) bool { return l.Needs.Usage == "" && !slices.Contains(st.Later, l) })
	return b
}

// Readers returns the limits that read the body of the request or of the response. Do not change the list.
func (b *Bodies) Readers() []*policy.CompiledLimit { return b.readers }

// prepareUsage sets up b.Model to find a model's usage in the bodies, if any of the limits reads usage.*.
func (b *Bodies) prepareUsage(limits []*policy.CompiledLimit) {
	reads := false
	rewrite := false
	for _, l := range limits {
		if l.Needs.Usage == "" {
			continue
		}
		reads = true
		if !l.OnlyCounts() {
			b.budget = l.Quota
			rewrite = rewrite || l.AddsStreamOptions
		}
	}
	if reads {
		b.Model = modelusage.Begin(b.req.HTTP, b.kind, rewrite, socketBudget{b})
		b.noteSent()
		b.prepareForm(limits)
	}
}

// prepareFields sets up b.fields to extract what the limits need from the body and the query: the fields of request.json, and
// the JSON-RPC ID with which a denial answers.
func (b *Bodies) prepareFields(limits []*policy.CompiledLimit) {
	var fields []jsonbody.Field
	add := func(name string, enforced bool) {
		at := slices.IndexFunc(fields, func(f jsonbody.Field) bool { return f.Name == name })
		if at < 0 {
			at = len(fields)
			fields = append(fields, jsonbody.Field{Name: name})
		}
		fields[at].Enforced = fields[at].Enforced || enforced
	}
	for _, l := range limits {
		if l.AnswersCalls() {
			add(jsonbody.IDField, false)
		}
		if !l.Reads.JSON {
			continue
		}
		if !l.Shadow() {
			b.reader = cmp.Or(b.reader, l.Quota)
		}
		names, _ := l.Lookups().Names(expression.JSON)
		if b.names == nil {
			b.names = map[uint64][]string{}
		}
		b.names[l.ID] = names
		for _, name := range names {
			add(name, !l.Shadow())
		}
	}
	if fields != nil {
		b.fields = jsonbody.New(fields, b.req.HTTP.Headers)
		b.fields.ReadQuery(canonical.RawQuery(b.req.HTTP.Query))
	}
}

// Awaited reports whether the second decision is still to come. b may be nil.
func (b *Bodies) Awaited() bool { return b != nil && b.awaited }

// KeepsBytes reports whether b is holding back part of an admitted body. Those bytes would be lost if the front end stopped
// passing the body through b now. b may be nil.
func (b *Bodies) KeepsBytes() bool {
	return b != nil && b.Model != nil && !b.awaited && b.kind != modelusage.Socket && b.Model.Holding()
}

// Enforces reports whether a limit that is not in mode Shadow still needs to read the request or response body. b may be nil.
func (b *Bodies) Enforces() bool {
	return b != nil && (b.budget != nil || b.unchecked() && b.later != nil)
}

// ChecksUpload reports whether an enforced limit must see the rest of a body that it may admit. b may be nil.
func (b *Bodies) ChecksUpload() bool {
	return b.Enforces() && b.unchecked() && !b.isDenied()
}

// MayRespond reports whether a response whose usage a budget must count may begin before the client has ended its request.
// That is so for a WebSocket, and once the whole prompt has arrived and been decided.
func (b *Bodies) MayRespond() bool {
	return b.budget != nil && (b.kind == modelusage.Socket || !b.awaited && b.Model.RequestComplete())
}

// Stop returns what to do with a request when the front end can no longer pass its bodies through b. It denies a request whose
// body is still unchecked, and a WebSocket, whose further responses would go uncharged. Shadow limits deny nothing. b may be
// nil.
func (b *Bodies) Stop() Action {
	if !b.Enforces() || (!b.unchecked() && !b.IsSocket()) {
		return Forward
	}
	b.DenyAsUnavailable()
	return Deny
}

// DenyAsUnavailable denies a request whose bodies cannot be checked now.
func (b *Bodies) DenyAsUnavailable() {
	if b.isDenied() {
		return
	}
	b.deny(request.Verdict{Quota: cmp.Or(b.later, b.budget), Unavailable: true, RetryAfter: limit.Second}, nil)
}

// refuses denies the request if an enforced limit cannot read its body, and reports whether it did.
func (b *Bodies) refuses() bool {
	if b.reader == nil || b.fields.Refusal() == nil {
		return false
	}
	b.refuse(b.reader, b.fields.Refusal())
	return true
}

func (b *Bodies) refuse(q *request.Quota, why *request.Refusal) {
	b.deny(request.Verdict{Quota: q, RetryAfter: limit.Forever}, why)
}

// deny denies the request with verdict v, without asking the engine. The reason, why, may be nil.
func (b *Bodies) deny(v request.Verdict, why *request.Refusal) {
	waited := b.ans.Waited
	wasAdmitted := b.recorded && !b.isDenied()
	b.ans.Reset(0)
	b.ans.Outcome = request.Denied
	b.ans.KnownDomain = true
	b.ans.Waited = waited
	b.ans.Refusal = why
	v.Denied = true
	b.noteCallID()
	b.ans.Verdict = v
	if !b.recorded && !b.deciding {
		b.endDenied()
	} else if f := b.first.frontend; wasAdmitted && f.Explain != nil {
		f.Explain(b.req, b.ans, Timing{})
	}
}

// noteCallID copies the request's JSON-RPC ID to the answer, so that a denial can be sent as the reply to that call.
func (b *Bodies) noteCallID() {
	if b.fields != nil {
		b.ans.CallID = b.fields.ID()
	}
}

var socketWithBody = &request.Refusal{Status: http.StatusBadRequest, Detail: "The request opens a WebSocket. Send it as a GET without a body."}

// BeginResponse reads the response headers, and returns what to do next. If changesBody is true, the front end must remove
// Content-Length.
//
// An application may respond before the request body ends. If the second decision is still outstanding and status is below 500,
// next is Decide: the limits then use the part of the body that has arrived.
func (b *Bodies) BeginResponse(status int, headers request.Lookup) (changesBody bool, next Action) {
	b.responded = true
	b.noteResponse()
	opensSocket := status == http.StatusSwitchingProtocols && strings.EqualFold(request.Find(headers, "upgrade"), "websocket")
	b.oddSocket = opensSocket && b.Model != nil && b.kind != modelusage.Socket
	switch {
	case b.Discards():
		return false, b.discard(0, true)
	case b.oddSocket && b.budget != nil:
		b.refuse(b.budget, socketWithBody)
		return false, Deny
	case b.isDenied():
	case b.oddSocket, b.needsDecision() && status < http.StatusInternalServerError:
		b.dueAgain = b.deciding
		next = Decide
	}
	return b.Model != nil && b.Model.BeginResponse(status, headers), next
}

// Response reads the next chunk of the response for a model's usage, and returns the bytes to forward, and whether they differ
// from the chunk. The result next is Forward, or Deny if a WebSocket must be closed. Set end for the last chunk.
func (b *Bodies) Response(chunk []byte, end bool) (out []byte, changed bool, next Action) {
	switch {
	case b.Model == nil:
		return chunk, false, Forward
	case b.Model.Closed():
		return nil, true, b.closeSocket()
	}
	out, changed = b.Model.Response(chunk, end)
	return out, changed, Forward
}
