package rls

import (
	"fmt"
	"math"
	"net/http"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// translate fills w.req from a call, and uses the memory of its slices again. It leaves out
// invalid descriptors, and returns an error if all are invalid.
func (w *scratch) translate(in *rlsv3.RateLimitRequest) error {
	switch n := len(in.GetDescriptors()); {
	case in.GetDomain() == "":
		return fmt.Errorf("domain is empty: send the domain of a RateLimitPolicy")
	case len(in.GetDomain()) > request.MaxDomain:
		return fmt.Errorf("domain has %d characters: no policy has one of more than %d", len(in.GetDomain()), request.MaxDomain)
	case n == 0:
		return fmt.Errorf("descriptors is empty: send at least one")
	case n > request.MaxDescriptors:
		return fmt.Errorf("descriptors has %d items: send at most %d", n, request.MaxDescriptors)
	}
	descriptors := w.req.Descriptors[:0]
	w.req = request.Request{Domain: in.GetDomain(), Cost: max(1, limit.Amount(in.GetHitsAddend()))}
	w.unreadable = w.unreadable[:0]
	w.multiplies = false
	var first error
	for i, d := range in.GetDescriptors() {
		var next request.Descriptor
		if n := len(descriptors); n < cap(descriptors) {
			next = descriptors[:n+1][n]
		}
		if err := translateDescriptor(d, &next, w.req.Cost); err != nil {
			if first == nil {
				first = fmt.Errorf("descriptors[%d]%w", i, err)
			}
			w.unreadable = append(w.unreadable, i)
			continue
		}
		w.multiplies = w.multiplies || d.GetLimit().GetUnitMultiplier() != nil
		descriptors = append(descriptors, next)
	}
	w.req.Descriptors = descriptors
	if len(descriptors) == 0 {
		return first
	}
	if !slices.ContainsFunc(descriptors, func(d request.Descriptor) bool { return d.Cost >= 0 }) {
		w.req.Cost = 0 // the call only gives something back, so limits that read no descriptor must not count it as a request
	}
	return nil
}

// translateDescriptor fills out. Its errors begin with the path below the descriptor.
func translateDescriptor(d *ratelimitv3.RateLimitDescriptor, out *request.Descriptor, cost limit.Amount) error {
	if len(d.GetEntries()) == 0 {
		return fmt.Errorf(".entries is empty: send at least one")
	}
	entries := out.Entries[:0]
	for i, e := range d.GetEntries() {
		if e.GetKey() == "" {
			return fmt.Errorf(".entries[%d].key is empty: name the entry", i)
		}
		entries = append(entries, request.Entry{Key: e.GetKey(), Value: e.GetValue()})
	}
	*out = request.Descriptor{Entries: entries}
	if hits := d.GetHitsAddend(); hits != nil {
		out.HasCost = true
		out.Cost = limit.Amount(min(hits.GetValue(), math.MaxInt64))
	}
	if d.GetIsNegativeHits() {
		if !out.HasCost {
			out.HasCost = true
			out.Cost = cost
		}
		out.Cost = -out.Cost
	}
	if d.GetLimit() != nil {
		own, err := ownLimit(d.GetLimit())
		if err != nil {
			return fmt.Errorf(".limit%w", err)
		}
		out.Own = own
	}
	return nil
}

// unlimitedRequests is the limit that services send in a descriptor for a client without one.
const unlimitedRequests = math.MaxUint32

// maxOwnPer is the longest window of a limit in a descriptor.
const maxOwnPer = 366 * limit.Day

// ownLimit translates the limit in a descriptor.
func ownLimit(o *ratelimitv3.RateLimitDescriptor_RateLimitOverride) (*request.OwnLimit, error) {
	q := request.Quota{Limit: "override", Requests: limit.Amount(o.GetRequestsPerUnit())}
	switch o.GetUnit() {
	case typev3.RateLimitUnit_SECOND:
		q.Per = limit.Second
	case typev3.RateLimitUnit_MINUTE:
		q.Per = limit.Minute
	case typev3.RateLimitUnit_HOUR:
		q.Per = limit.Hour
	case typev3.RateLimitUnit_DAY:
		q.Per = limit.Day
		q.Calendar = "Day"
	case typev3.RateLimitUnit_MONTH:
		q.Per = 30 * limit.Day
		q.Calendar = "Month"
	case typev3.RateLimitUnit_YEAR:
		q.Per = 365 * limit.Day
		q.Calendar = "Year"
	default:
		return nil, fmt.Errorf(".unit is %s: send SECOND, MINUTE, HOUR, DAY, MONTH or YEAR", o.GetUnit())
	}
	switch n := limit.Amount(o.GetUnitMultiplier().GetValue()); {
	case q.Requests == unlimitedRequests:
		q.Requests = limit.MaxAmount
		q.Per = 0
		q.Calendar = ""
	case n > 1:
		multiply(&q, n)
	}
	q.Burst = q.Requests
	return &request.OwnLimit{Quota: q}, nil
}

// multiply makes the window of a quota n times as long. Several days, months or years are not a
// calendar period, but a window of n times 24 hours, 30 days or 365 days. A window above
// maxOwnPer is converted to that length: 20 per 2 years are 10 per year.
func multiply(q *request.Quota, n limit.Amount) {
	if longest := limit.Amount(maxOwnPer / q.Per); n > longest {
		q.Requests = (q.Requests*longest + n - 1) / n
		n = longest
	}
	if n > 1 {
		q.Per = q.Per * limit.Span(n)
		q.Calendar = ""
	}
}

// response translates an answer. It has one status for each descriptor. If the call is denied, it
// has the headers and the body for the client. A limit that could not be checked is OVER_LIMIT too,
// because Envoy fails open on a gRPC error.
func (w *scratch) response() *rlsv3.RateLimitResponse {
	ans := &w.ans
	out := &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK, Statuses: w.statuses()}
	if ans.Outcome == request.Denied {
		out.OverallCode = rlsv3.RateLimitResponse_OVER_LIMIT
		out.ResponseHeadersToAdd = headers(w.fields.Of(ans))
		out.RawBody = quotafields.AppendDenial(make([]byte, 0, usualProblem), ans, http.StatusTooManyRequests)
	}
	return out
}

// Metadata returns the dynamic metadata that names the limit of a denial, for Envoy's access log.
func Metadata(q *request.Quota) *structpb.Struct {
	return &structpb.Struct{Fields: map[string]*structpb.Value{"limit": structpb.NewStringValue(quotafields.FullName(q))}}
}

// encodedMetadata returns Metadata as a field of a response. Encoding its map for each denial would slow a call noticeably.
func encodedMetadata(q *request.Quota) []byte {
	field, _ := proto.Marshal(&rlsv3.RateLimitResponse{DynamicMetadata: Metadata(q)}) // the names of limits are valid UTF-8
	return field
}

// usualProblem is the size of the body of most denials, in bytes.
const usualProblem = 448

// headers returns the header fields of a denial. Content-Type is missing on purpose. If
// filter_enforced is below 100 %, Envoy adds the fields to successful answers too, and browsers
// would not show those pages. Envoy's configuration sets the type of the body.
func headers(fields []quotafields.Field) []*corev3.HeaderValue {
	room := make([]corev3.HeaderValue, len(fields))
	all := make([]*corev3.HeaderValue, len(room))
	for i := range room {
		all[i] = &room[i]
		all[i].Key = fields[i].Name
		all[i].Value = fields[i].Value
	}
	return all
}

// statusRoom is the memory for one DescriptorStatus and its duration.
type statusRoom struct {
	rlsv3.RateLimitResponse_DescriptorStatus
	reset durationpb.Duration
}

// statuses returns the status of each descriptor of the call. Invalid descriptors are OK and have
// no limit.
func (w *scratch) statuses() []*rlsv3.RateLimitResponse_DescriptorStatus {
	verdicts := w.ans.Descriptors
	unreadable := w.unreadable
	room := make([]statusRoom, len(verdicts)+len(unreadable))
	all := make([]*rlsv3.RateLimitResponse_DescriptorStatus, len(room))
	for i := range room {
		all[i] = &room[i].RateLimitResponse_DescriptorStatus
		all[i].Code = rlsv3.RateLimitResponse_OK
		if len(unreadable) > 0 && unreadable[0] == i {
			unreadable = unreadable[1:]
			continue
		}
		w.describe(&verdicts[0], &room[i])
		verdicts = verdicts[1:]
	}
	return all
}

// describe fills in the status of a descriptor from its verdict.
func (w *scratch) describe(v *request.Verdict, out *statusRoom) {
	if v.Quota == nil {
		return
	}
	if v.Denied {
		out.Code = rlsv3.RateLimitResponse_OVER_LIMIT
	}
	out.LimitRemaining = uint32(min(v.Remaining, math.MaxUint32))
	if v.Quota.Requests == limit.MaxAmount {
		return
	}
	switch {
	case v.Quota.Hidden(): // Envoy writes its own quota headers from a CurrentLimit
	case v.Unavailable: // with a CurrentLimit, Envoy's headers would claim that no quota is left
	case w.multiplies:
		out.CurrentLimit = w.multiplied.Of(v.Quota, multipliedLimit) // shared by all answers, which only read it
	default:
		out.CurrentLimit = w.current.Of(v.Quota, currentLimit)
	}
	out.reset.Seconds = quotafields.WaitSeconds(v) // whole seconds, because Envoy drops fractions in its header fields
	out.DurationUntilReset = &out.reset
}

// units has the units of the protocol without calendar periods, longest first.
var units = []struct {
	unit rlsv3.RateLimitResponse_RateLimit_Unit
	span limit.Span
}{
	{rlsv3.RateLimitResponse_RateLimit_DAY, limit.Day},
	{rlsv3.RateLimitResponse_RateLimit_HOUR, limit.Hour},
	{rlsv3.RateLimitResponse_RateLimit_MINUTE, limit.Minute},
	{rlsv3.RateLimitResponse_RateLimit_SECOND, limit.Second},
}

// currentLimit describes a quota for a sender that may ignore unit_multiplier, such as Envoy up
// to version 1.39. A quota like 10 per 30 seconds then has no unit, because Envoy would report 10
// per second.
func currentLimit(q *request.Quota) *rlsv3.RateLimitResponse_RateLimit {
	out := multipliedLimit(q)
	if out.GetUnitMultiplier() != nil {
		out.Unit = rlsv3.RateLimitResponse_RateLimit_UNKNOWN
		out.UnitMultiplier = nil
	}
	return out
}

// multipliedLimit describes a quota for other senders. A window that is not a multiple of a
// second has no unit.
func multipliedLimit(q *request.Quota) *rlsv3.RateLimitResponse_RateLimit {
	out := &rlsv3.RateLimitResponse_RateLimit{Name: quotafields.Name(q), RequestsPerUnit: uint32(min(q.Requests, math.MaxUint32))}
	switch q.Calendar {
	case "Day":
		out.Unit = rlsv3.RateLimitResponse_RateLimit_DAY
	case "Week":
		out.Unit = rlsv3.RateLimitResponse_RateLimit_WEEK
	case "Month":
		out.Unit = rlsv3.RateLimitResponse_RateLimit_MONTH
	case "Year":
		out.Unit = rlsv3.RateLimitResponse_RateLimit_YEAR
	}
	if q.Calendar != "" || q.Per == 0 {
		return out
	}
	for _, u := range units {
		if q.Per%u.span == 0 {
			out.Unit = u.unit
			if n := q.Per / u.span; n > 1 {
				out.UnitMultiplier = wrapperspb.UInt32(uint32(n))
			}
			break
		}
	}
	return out
}
