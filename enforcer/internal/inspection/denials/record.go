package denials

import (
	"slices"
	"strings"

	"go.opentelemetry.io/otel/trace"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/traces"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// maxParts is the number of parts of a key in a line. Only a descriptor can have more.
const maxParts = 16

// Record counts a decided request for each limit that has denied it, also in mode Shadow. The ID is that of its span, or zero.
// Record allocates memory only for a client that gets a new line.
func (l *Log) Record(req *request.Request, ans *request.Answer, id trace.TraceID) {
	denied := slices.ContainsFunc(ans.Applied, func(v request.Verdict) bool { return v.Denied })
	if !denied && ans.Outcome != request.Denied || !l.On() {
		return
	}
	r := l.readers.Get().(*reader)
	defer l.readers.Put(r)
	r.begin(l.options.Engine, l.options.Now(), req, ans)
	defer r.end()
	invalid := ans.Conflict != "" || ans.Refusal != nil || ans.RefundRefused
	for i := range ans.Applied {
		if v := &ans.Applied[i]; traces.Exceeded(ans, v) && (!invalid || v.Quota != ans.Verdict.Quota) {
			l.record(r, v, r.clientOf(v.Quota, i), "", id)
		}
	}
	switch v := &ans.Verdict; {
	case ans.Outcome != request.Denied:
	case v.Quota == nil:
		l.record(r, v, client{}, denial.Unavailable, id)
	case invalid:
		at := slices.IndexFunc(ans.Applied, func(a request.Verdict) bool { return a.Denied && a.Quota == v.Quota })
		l.record(r, v, r.clientOf(v.Quota, at), denial.InvalidRequest, id)
	case !denied: // a WebSocket has used up its budget
		l.record(r, v, r.clientOf(v.Quota, -1), "", id)
	}
}

// record counts one verdict. An empty reason follows from the verdict.
func (l *Log) record(r *reader, v *request.Verdict, c client, reason denial.Reason, id trace.TraceID) {
	hash := l.hash(c.key)
	if r.repeats(c.name, hash) {
		return
	}
	if reason == "" {
		reason = r.reasonOf(v, c)
	}
	now := r.now.Time()
	one := denial.Sum{Name: c.name, Reason: reason, Count: 1, First: now, Last: now}
	one.Shadow = r.ans.Outcome != request.Denied || v.Quota != nil && v.Quota.Shadow
	if v.RetryAfter != limit.Forever {
		one.Until = now.Add(v.RetryAfter.Duration())
	}
	l.add(entry{hash, reason, one.Shadow}, &one, func() *denial.Sum { return describe(one, r.req, v.Quota, c, id) })
}

func (r *reader) reasonOf(v *request.Verdict, c client) denial.Reason {
	switch q := v.Quota; {
	case c.unknown:
		return denial.Omitted
	case v.Doubt.Refuses():
		return denial.InvalidRequest
	case v.Unavailable:
		return denial.Unavailable
	case v.Shortfall != 0:
		return denial.UsedUp
	case q.Requests == 0:
		return denial.Blocked
	case r.isBanned(c):
		return denial.Banned
	case v.RetryAfter == limit.Forever:
		return denial.CostTooHigh
	case r.ans.Waited > 0 && c.limit != nil && c.limit.waits:
		return denial.WaitTimeout
	case q.FairShare:
		return denial.FairShare
	case q.InFlight, v.OnlyHeld:
		return denial.InFlight
	}
	return denial.UsedUp
}

// describe completes the first denial of a client. It copies all texts, because the request may reuse their memory.
func describe(s denial.Sum, req *request.Request, q *request.Quota, c client, id trace.TraceID) *denial.Sum {
	var plain []string
	for _, part := range c.key[:min(len(c.key), maxParts)] {
		s.Client = append(s.Client, denial.Hash(part))
		if c.limit != nil && c.limit.PlainKey {
			plain = append(plain, recent.PlainPart(part))
		}
	}
	s.Computed = c.limit != nil && c.limit.computed
	s.Key = strings.Join(plain, ",")
	if q != nil && q.Per > 0 {
		s.Rate = inspect.RateOf(q).String()
	}
	s.RequestID, s.TraceID = traces.IDs(req, id)
	return &s
}
