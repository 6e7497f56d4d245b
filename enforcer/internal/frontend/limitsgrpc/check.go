// Package limitsgrpc serves the gRPC service Limits, which the Go client calls.
package limitsgrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/caller"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// maxRequests is the highest number of requests in one call of Check.
const maxRequests = 1000

// Service implements limitsv1.LimitsServer. Create one with New.
type Service struct {
	limitsv1.UnimplementedLimitsServer
	limitsv1.UnimplementedBalancesServer

	// Status returns the HTTP status of a denial. Change it only before the first call.
	Status func(*request.Answer) int

	frontend *call.Frontend
	callers  *caller.Frontend
	observe  func(outcome string, took time.Duration)
	checks   sync.Pool // of *check

	descriptions descriptions
}

// New returns a Service. It calls observe with the outcome and the latency of each request. With
// nil for callers, it trusts all.
func New(f *call.Frontend, callers *caller.Frontend, observe func(string, time.Duration)) *Service {
	s := &Service{Status: quotafields.Status, frontend: f, callers: callers, observe: observe}
	s.checks.New = func() any { return &check{status: s.Status} }
	return s
}

// check is the working memory of one request.
type check struct {
	in      *limitsv1.Request
	invalid error
	refused error // the caller may not use the domain
	req     request.Request
	http    request.HTTP
	ans     request.Answer
	status  func(*request.Answer) int // Service.Status
	headers quotafields.Writer
	names   request.PerQuota[string]
	began   time.Time
	hold    string // of the slots that Check took

	namespace   string                // to which the hold is bound
	description *limitsv1.Description // of the domain; nil unless the caller asks for it
}

// Check implements limitsv1.LimitsServer.
func (s *Service) Check(in *limitsv1.CheckRequest, stream grpc.ServerStreamingServer[limitsv1.CheckResponse]) error {
	if n := len(in.GetRequests()); n > maxRequests {
		return status.Errorf(codes.InvalidArgument, "the call has %d requests: send at most %d", n, maxRequests)
	}
	ctx := stream.Context()
	from := s.callers.GRPC(ctx)
	if err := from.Identified(); err != nil {
		return err
	}
	deadline := deadlineOf(ctx, in.GetAnswerWithinUs())
	if all := in.GetRequests(); len(all) == 1 && all[0].GetWait() != nil {
		return s.checkAlone(in, stream, deadline, &from)
	}
	out := &limitsv1.CheckResponse{}
	late := (chan *limitsv1.Decision)(nil)
	waiting := 0
	for i, r := range in.GetRequests() {
		c, pending := s.begin(ctx, deadline, &from, r)
		if pending == nil {
			out.Decisions = append(out.Decisions, s.end(c, i))
			continue
		}
		if late == nil {
			late = make(chan *limitsv1.Decision, len(in.GetRequests())-i)
		}
		waiting++
		go func() {
			defer panics.Recover()
			c.hold = s.frontend.Finish(pending)
			late <- s.end(c, i)
		}()
	}
	for sent := (sentDescriptions{}); ; {
		if len(out.Decisions) > 0 {
			sent.shorten(out.Decisions)
			out.KnowsAnswerWithin = in.GetAnswerWithinUs() > 0
			if err := stream.Send(out); err != nil {
				s.discard(out.Decisions, late, waiting)
				return err
			}
		}
		if waiting == 0 {
			return status.FromContextError(ctx.Err()).Err()
		}
		out = &limitsv1.CheckResponse{Decisions: []*limitsv1.Decision{<-late}}
		waiting--
		for ; len(late) > 0; waiting-- {
			out.Decisions = append(out.Decisions, <-late)
		}
	}
}

// checkAlone is Check for a single request that may wait its turn. Unlike a batch, such a call can fail as a whole, so
// that its caller asks another enforcer.
func (s *Service) checkAlone(in *limitsv1.CheckRequest, stream grpc.ServerStreamingServer[limitsv1.CheckResponse], deadline time.Time, from *caller.Caller) error {
	c := s.decide(stream.Context(), deadline, from, in.GetRequests()[0])
	abandoned := c.ans.Outcome == request.Abandoned
	out := &limitsv1.CheckResponse{Decisions: []*limitsv1.Decision{s.end(c, 0)}, KnowsAnswerWithin: in.GetAnswerWithinUs() > 0}
	if abandoned {
		return whyAbandoned(stream.Context())
	}
	err := stream.Send(out)
	if err != nil {
		s.discard(out.Decisions, nil, 0)
	}
	return err
}

// whyAbandoned returns the error for a call with the outcome request.Abandoned.
func whyAbandoned(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	return maxwait.Stopping()
}

// deadlineOf returns when a caller needs its answer, or zero if it does not say. Within is in microseconds.
func deadlineOf(ctx context.Context, within int64) time.Time {
	deadline, ok := ctx.Deadline()
	if within <= 0 || within > time.Hour.Microseconds() { // no request waits that long
		return deadline
	}
	if wanted := time.Now().Add(time.Duration(within) * time.Microsecond); !ok || wanted.Before(deadline) {
		return wanted
	}
	return deadline
}

// discard returns the slots of a call whose caller has left. The decisions in unsent are complete. The
// waiting decisions still have to arrive in late.
func (s *Service) discard(unsent []*limitsv1.Decision, late <-chan *limitsv1.Decision, waiting int) {
	returnSlots := func(d *limitsv1.Decision) {
		if d.GetHold() != "" {
			s.frontend.ReturnSlots(d.GetHold())
		}
	}
	for _, d := range unsent {
		returnSlots(d)
	}
	for range waiting {
		returnSlots(<-late)
	}
}

// CheckOne decides one request.
func (s *Service) CheckOne(ctx context.Context, in *limitsv1.Request) *limitsv1.Decision {
	from := s.callers.GRPC(ctx)
	return s.end(s.decide(ctx, deadlineOf(ctx, 0), &from, in), 0)
}

// decide is begin for a caller that may block.
func (s *Service) decide(ctx context.Context, deadline time.Time, from *caller.Caller, in *limitsv1.Request) *check {
	c, pending := s.begin(ctx, deadline, from, in)
	if pending != nil {
		c.hold = s.frontend.Finish(pending)
	}
	return c
}

// begin decides a request. If another enforcer owns a count, the request is pending: the
// caller must finish it before end.
func (s *Service) begin(ctx context.Context, deadline time.Time, from *caller.Caller, in *limitsv1.Request) (*check, *call.Pending) {
	c := s.checks.Get().(*check)
	c.ans.Outcome = request.NotLimited // an invalid request would keep that of an earlier one
	c.namespace, c.refused = from.Domain(in.GetDomain())
	if c.refused != nil {
		return c, nil
	}
	c.invalid = c.read(ctx, deadline, in)
	if c.invalid != nil {
		return c, nil
	}
	c.lookUp(s)
	if c.lacksHeaders() {
		return c, nil
	}
	var pending *call.Pending
	switch {
	case in.GetReportsResponse():
		pending, c.hold = s.frontend.BeginWithResponse(&c.req, &c.ans)
	case in.GetTakeSlots():
		pending, c.hold = s.frontend.BeginWithSlots(&c.req, &c.ans)
	default:
		pending = s.frontend.Begin(&c.req, &c.ans)
	}
	return c, pending
}

// end returns the decision for the request at a position in the call.
func (s *Service) end(c *check, position int) *limitsv1.Decision {
	defer s.checks.Put(c)
	if c.refused != nil {
		return &limitsv1.Decision{Request: uint32(position), Error: c.refused.Error(), PermissionDenied: true}
	}
	if c.invalid != nil {
		s.observe("invalid", time.Since(c.began))
		return &limitsv1.Decision{Request: uint32(position), Error: c.invalid.Error()}
	}
	if c.lacksHeaders() {
		return c.withDescription(&limitsv1.Decision{Request: uint32(position), SendAgain: true})
	}
	s.observeDecision(c)
	if c.ans.Conflict != "" || c.ans.Refusal != nil {
		return c.withDescription(&limitsv1.Decision{Request: uint32(position), Error: quotafields.Explanation(&c.ans)})
	}
	if c.ans.RefundRefused {
		return &limitsv1.Decision{Request: uint32(position), Error: quotafields.RefusedRefund(&c.ans), PermissionDenied: true}
	}
	d := c.decision()
	d.Request = uint32(position)
	d.Hold = s.callers.Bind(c.hold, c.namespace)
	if c.hold != "" && c.in.GetReportsResponse() {
		d.ResponseReads = responseReadsOf(s.frontend.ResponseLimits(c.hold))
		if d.ResponseReads == nil && (call.HasWaited(&c.ans) || c.ans.KeepsAbandoned()) { // its owner needs to know whether a response begins
			d.ResponseReads = &limitsv1.ResponseReads{}
		}
	}
	return d
}

// observeDecision records the latency of a decided request. The time that it has waited its turn does not count.
func (s *Service) observeDecision(c *check) {
	s.observe(c.ans.Outcome.String(), time.Since(c.began)-c.ans.Waited.Duration())
}

// read fills the request. The deadline may be zero.
func (c *check) read(ctx context.Context, deadline time.Time, in *limitsv1.Request) error {
	c.in = in
	c.began = time.Now()
	c.http = request.HTTP{}
	c.hold = ""
	c.req = request.Request{Domain: in.GetDomain(), Cost: 1, Caller: ctx, Descriptors: c.req.Descriptors[:0]}
	if in == nil {
		return errors.New("request is missing: send it, with at least its domain")
	}
	if !deadline.IsZero() {
		c.req.Patience = max(1, limit.Span(deadline.Sub(c.began)))
	}
	if in.GetWait() != nil {
		wait := in.GetWait().AsDuration()
		if wait < 0 {
			return fmt.Errorf("wait is %v: send how long the request may wait its turn, or leave it out", wait)
		}
		c.req.MaxWait = min(limit.Span(min(wait, maxwait.Longest)), cmp.Or(c.req.Patience, limit.Forever))
	}
	if n := len(in.GetDomain()); n > request.MaxDomain {
		return fmt.Errorf("the domain has %d characters: no policy has one of more than %d", n, request.MaxDomain)
	}
	return described(in).Fill(&c.req, &c.http)
}

// described returns a request in the form that all front ends share.
func described(in *limitsv1.Request) *requestjson.Request {
	r := &requestjson.Request{
		Method: in.GetMethod(), Path: in.GetPath(), Host: in.GetHost(), Headers: in.GetHeaders(),
		Source: requestjson.Source{Address: in.GetSourceAddress()}, Cost: in.Cost, Conflicts: in.GetConflictingHeaders(),
	}
	for _, d := range in.GetDescriptors() {
		out := requestjson.Descriptor{Entries: make([]requestjson.Entry, 0, len(d.GetEntries()))}
		for _, e := range d.GetEntries() {
			out.Entries = append(out.Entries, requestjson.Entry{Key: e.GetKey(), Value: e.GetValue()})
		}
		r.Descriptors = append(r.Descriptors, out)
	}
	return r
}

// decision returns the answer to the request.
func (c *check) decision() *limitsv1.Decision {
	v := &c.ans.Verdict
	d := c.withDescription(&limitsv1.Decision{Admitted: c.ans.Outcome != request.Denied && c.ans.Outcome != request.Abandoned})
	if c.ans.Outcome == request.Abandoned {
		d.Unavailable = true
		d.RetryAfterUs = new(time.Second.Microseconds())
		return d
	}
	if c.in.GetWithRate() && c.description != nil {
		d.Applied = c.applied()
	}
	// The problem also tells gRPC interceptors that a limit that cannot be checked should look like a used-up one.
	// They need the message of onDeny too.
	if c.in.GetWithHttp() || c.ans.OnDeny() != nil || c.ans.Unavailable() && c.status(&c.ans) == http.StatusTooManyRequests {
		d.Http = c.httpAnswer()
	}
	if v.Quota != nil {
		d.Limit = c.names.Of(v.Quota, quotafields.Name)
		d.InFlight = v.Quota.InFlight
	}
	if c.ans.Unavailable() {
		d.Unavailable = true
		d.RetryAfterUs = new(min(v.RetryAfter, limit.Second).Duration().Microseconds())
		return d
	}
	if v.Quota == nil {
		return d
	}
	if q := v.Quota; q.Per > 0 {
		d.Remaining = int64(v.Remaining)
		d.ResetAfterUs = v.ResetAfter.Duration().Microseconds()
		d.ExcessiveCost = int64(v.ExcessiveCost)
		if c.in.GetWithRate() || v.ExcessiveCost > 0 {
			d.Rate = rateOf(q)
		}
	}
	if v.Denied && v.RetryAfter != limit.Forever {
		after := (v.RetryAfter.Duration() + time.Microsecond - 1).Microseconds()
		d.RetryAfterUs = &after
	}
	return d
}

// rateOf describes a quota. Credits have no period.
func rateOf(q *request.Quota) *limitsv1.Rate {
	if q.Credits {
		return &limitsv1.Rate{Requests: int64(q.Requests), Burst: int64(q.Burst)}
	}
	return &limitsv1.Rate{Requests: int64(q.Requests), Per: durationpb.New(q.Per.Duration()), Burst: int64(q.Burst)}
}

// httpAnswer returns what an enforcer would answer to a call over HTTP.
func (c *check) httpAnswer() *limitsv1.HTTPAnswer {
	out := &limitsv1.HTTPAnswer{Fields: map[string]string{}}
	for _, f := range c.headers.Of(&c.ans) {
		out.Fields[f.Name] = f.Value
	}
	if after, ok := quotafields.RetryAfter(&c.ans.Verdict); ok && c.ans.Outcome == request.Denied {
		if quotafields.HasRetryAfter(&c.ans) {
			out.Fields["Retry-After"] = after
		}
		status := quotafields.ClientStatus(&c.ans, c.status(&c.ans))
		out.Problem = quotafields.AppendDenial(nil, &c.ans, status)
		if c.ans.OnDeny() != nil {
			out.Status = int32(status)
			out.ContentType = quotafields.ContentType(&c.ans)
			out.Message = quotafields.Explanation(&c.ans)
		}
	}
	if quotafields.Replaces(&c.ans) {
		out.ReplacedPrefixes = quotafields.ReplacedPrefixes()
	}
	return out
}
