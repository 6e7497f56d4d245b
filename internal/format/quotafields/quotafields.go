// Package quotafields writes the state of a quota for the client: as HTTP fields, and as the JSON
// body of an answer. The fields are RateLimit and RateLimit-Policy of
// draft-ietf-httpapi-ratelimit-headers-12, Retry-After of RFC 9110, and the older X-RateLimit-*. A limit
// with onDeny can hide them, or add those of a provider of language models.
package quotafields

import (
	"cmp"
	"math/bits"
	"strconv"
	"unsafe"

	"github.com/dunglas/httpsfv"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Field is one HTTP field.
type Field struct{ Name, Value string }

// Writer writes fields. It caches the parts that are equal in all answers for a quota. Its zero
// value is ready to use. It is not safe for concurrent use.
type Writer struct {
	// OmitXRateLimit leaves out the X-RateLimit-* fields.
	OmitXRateLimit bool

	quotas request.PerQuota[quota]
	fields []Field
	text   []byte // the last value of RateLimit, and of RateLimit-Policy if it has two items
}

// quota has the cached parts of a quota: the values of RateLimit-Policy and X-RateLimit-Limit,
// and the name at the beginning of RateLimit. A part is empty if a structured field cannot
// contain it.
type quota struct{ policy, name, limit string }

// maxInteger is the largest integer of a structured field (RFC 9651, section 3.3.1). Larger amounts become this one.
const maxInteger = 999_999_999_999_999

// neverWait is the time in Retry-After for a request that will never be admitted, such as one of
// a banned client. Without this field, Envoy's enable_retry_after_header would add one of a
// second.
const neverWait = limit.Day

// Of returns the fields for an answer. They describe the limit that decided it, and then the longest quota. If there is no
// such limit, the client is unlimited or forbidden for good, or the request is invalid, Of returns no fields. If the limit could not be checked,
// or is hidden and denies, it returns only Retry-After. A provider's format adds its own fields. The result is valid until the next call.
func (w *Writer) Of(ans *request.Answer) []Field { return w.write(ans, false) }

// Borrow is like Of, but allocates no memory. The next call also overwrites the bytes of the
// values, so copy them first.
func (w *Writer) Borrow(ans *request.Answer) []Field { return w.write(ans, true) }

func (w *Writer) write(ans *request.Answer, borrow bool) []Field {
	v := &ans.Verdict
	if v.Unavailable { // the state of the quota is unknown
		return w.onlyRetryAfter(v)
	}
	if v.Quota == nil || invalid(ans) {
		return nil
	}
	var fields []Field
	switch {
	case !HasRetryAfter(ans):
		fields = w.fields[:0]
	case !v.Quota.Hidden():
		fields = w.standard(v, ans.Applied, borrow)
	case v.Denied:
		fields = w.onlyRetryAfter(v)
	default:
		fields = w.standard(tightest(ans.Applied, func(*request.Quota) bool { return true }), ans.Applied, borrow)
	}
	if format := formatOf(ans); format != request.FormatProblem {
		fields = appendProvider(fields, ans, format)
		w.fields = fields
	}
	return fields
}

func (w *Writer) onlyRetryAfter(v *request.Verdict) []Field {
	wait, _ := RetryAfter(v)
	w.fields = append(w.fields[:0], Field{"Retry-After", wait})
	return w.fields
}

// standard returns the fields that describe a verdict, which may be nil. The two lists also get the longest quota among applied.
func (w *Writer) standard(v *request.Verdict, applied []request.Verdict, borrow bool) []Field {
	if v == nil || v.Quota.Requests == limit.MaxAmount {
		return nil
	}
	q := w.quotas.Of(v.Quota, describe)
	w.text = w.text[:0]
	remaining, wait := w.appendState(q.name, v)
	stateEnd := len(w.text)
	if long := longestQuota(applied, v.Quota); long != nil && q.policy != "" {
		stateEnd = w.appendSecond(q.policy, long)
	}
	text := unsafe.String(unsafe.SliceData(w.text), len(w.text))
	if !borrow {
		text = string(w.text)
	}
	fields := w.fields[:0]
	if q.policy != "" {
		fields = append(fields, Field{"RateLimit-Policy", cmp.Or(text[stateEnd:], q.policy)})
	}
	if q.name != "" {
		fields = append(fields, Field{"RateLimit", text[:stateEnd]})
	}
	if v.Denied {
		fields = append(fields, Field{"Retry-After", wait.of(text)})
	}
	if !w.OmitXRateLimit {
		left := remaining.of(text)
		if v.Remaining > maxInteger {
			left = strconv.FormatInt(int64(v.Remaining), 10)
		}
		fields = append(fields,
			Field{"X-RateLimit-Limit", q.limit},
			Field{"X-RateLimit-Remaining", left},
			Field{"X-RateLimit-Reset", wait.of(text)})
	}
	w.fields = fields
	return fields
}

// span is a part of Writer.text.
type span struct{ from, to int }

func (s span) of(text string) string { return text[s.from:s.to] }

// appendState appends an item of RateLimit to w.text: the available quota (a), and the window in seconds in which the client can use
// it (w). Clients of drafts before 12 read the same numbers as r and t. It returns where the numbers of r and t are.
func (w *Writer) appendState(name string, v *request.Verdict) (remaining, wait span) {
	seconds := WaitSeconds(v)
	b := append(append(w.text, name...), ";a="...)
	remaining.from = len(b)
	b = strconv.AppendInt(b, int64(min(v.Remaining, maxInteger)), 10)
	remaining.to = len(b)
	b = strconv.AppendInt(append(b, ";w="...), max(1, seconds), 10) // the draft requires at least 1
	b = append(append(append(b, ";r="...), b[remaining.from:remaining.to]...), ";t="...)
	w.text = strconv.AppendInt(b, seconds, 10)
	return remaining, span{len(b), len(w.text)}
}

// appendSecond appends a second item to the value of RateLimit in w.text, and then the value of RateLimit-Policy with both items.
// It returns where the first value ends.
func (w *Writer) appendSecond(firstPolicy string, v *request.Verdict) (stateEnd int) {
	q := w.quotas.Of(v.Quota, describe)
	if q.policy == "" {
		return len(w.text)
	}
	w.text = append(w.text, ", "...)
	w.appendState(q.name, v)
	stateEnd = len(w.text)
	w.text = append(append(append(w.text, firstPolicy...), ", "...), q.policy...)
	return stateEnd
}

// longestQuota returns the visible limit with the longest period, if that is at least a day, and longer than the period of the
// limit that is shown first. A short rate usually has the least left, and would hide the rest of the month.
func longestQuota(applied []request.Verdict, first *request.Quota) (found *request.Verdict) {
	longest := limit.Day - 1
	if !first.InFlight {
		longest = max(longest, first.Per)
	}
	for i := range applied {
		if v := &applied[i]; v.Quota.Per > longest && !v.Quota.InFlight && isVisible(v) {
			found = v
			longest = v.Quota.Per
		}
	}
	return found
}

func describe(q *request.Quota) quota {
	name := httpsfv.NewItem(Name(q))
	return quota{list(policyItem(q)), list(name), strconv.FormatInt(int64(q.Requests), 10)}
}

// WaitSeconds returns the time until the client has more quota, in whole seconds. After a denial,
// this is the time until the same request would be admitted. If no token is left, it is the time
// until the next token. Otherwise it is the time until the quota is complete. If the limit could not
// be checked, it is one second.
func WaitSeconds(v *request.Verdict) int64 {
	switch {
	case v.Unavailable:
		return 1
	case v.Denied && v.RetryAfter == limit.Forever:
		return neverWait.CeilSeconds()
	case v.Denied:
		return max(1, v.RetryAfter.CeilSeconds())
	case v.NextAfter > 0:
		return v.NextAfter.CeilSeconds()
	}
	return v.ResetAfter.CeilSeconds()
}

// RetryAfter returns the value of Retry-After for a verdict: whole seconds, and at least one. If
// the request will never be admitted, it is a day. An admitted request has no Retry-After.
func RetryAfter(v *request.Verdict) (string, bool) {
	if !v.Denied {
		return "", false
	}
	return strconv.FormatInt(WaitSeconds(v), 10), true
}

// Name returns the name of a limit in fields and bodies: policy/limit.
func Name(q *request.Quota) string { return q.Policy + "/" + q.Name() }

// FullName returns the name of a limit for operators: NAMESPACE/POLICY/LIMIT, or "override" for that of a descriptor.
func FullName(q *request.Quota) string {
	if q.Policy == "" {
		return q.Limit
	}
	return q.Namespace + "/" + Name(q)
}

func policyItem(q *request.Quota) httpsfv.Item {
	item := httpsfv.NewItem(Name(q))
	requests, window := wholeSeconds(q)
	item.Params.Add("q", int64(min(requests, maxInteger)))
	if window > 0 && !q.InFlight && !q.Credits {
		item.Params.Add("w", window)
	}
	if q.Burst != requests {
		item.Params.Add("sluice-burst", int64(min(q.Burst, maxInteger)))
	}
	return item
}

// wholeSeconds converts the rate of a quota to whole seconds, because the fields have no
// fractions: 10 per 100 ms are 100 per second. It rounds the requests down.
func wholeSeconds(q *request.Quota) (requests limit.Amount, seconds int64) {
	if q.Per <= 0 {
		return q.Requests, 0
	}
	seconds = q.Per.CeilSeconds()
	hi, lo := bits.Mul64(uint64(q.Requests), uint64(seconds)*uint64(limit.Second))
	if hi >= uint64(q.Per) {
		return limit.MaxAmount, seconds
	}
	whole, _ := bits.Div64(hi, lo, uint64(q.Per))
	return limit.Amount(min(whole, uint64(limit.MaxAmount))), seconds
}

// list returns a list with one item, or "" if a structured field cannot contain it.
func list(item httpsfv.Item) string {
	value, err := httpsfv.Marshal(httpsfv.List{item})
	if err != nil {
		return ""
	}
	return value
}
