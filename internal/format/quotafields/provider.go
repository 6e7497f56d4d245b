package quotafields

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// maxSDKWait is the longest that the SDKs of OpenAI and Anthropic sleep before a retry. They retry twice and sleep as long
// as they are told, so a used-up budget raises their error within 2 s. Smaller: more callers see an error that a retry would avoid.
const maxSDKWait = 500 * limit.Millisecond

// MaxFields is the most fields that a Writer returns.
const MaxFields = 14

// ReplacedPrefixes returns how the names of the providers' quota headers begin, in lower case. It has those of both
// providers, because one limit can cover both APIs.
func ReplacedPrefixes() []string {
	return []string{"x-ratelimit-", "anthropic-ratelimit-", "anthropic-priority-"}
}

// IsReplaced reports whether a name in lower case has one of the ReplacedPrefixes.
func IsReplaced(name string) bool {
	return slices.ContainsFunc(ReplacedPrefixes(), func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// Replaces reports whether the response to an admitted request must lose the headers for which IsReplaced. They show the
// operator's quota, not the client's.
func Replaces(ans *request.Answer) bool {
	return ans.Outcome == request.Admitted && formatOf(ans) != request.FormatProblem
}

// formatOf returns the format of the limit that has denied a request. For an admitted one, it is the first provider's
// format among the enforced limits, so it does not change with the limit that has the least left.
func formatOf(ans *request.Answer) request.ErrorFormat {
	if ans.Outcome == request.Denied {
		if on := ans.OnDeny(); on != nil {
			return providerOf(on)
		}
		return request.FormatProblem
	}
	for i := range ans.Applied {
		if q := ans.Applied[i].Quota; q.OnDeny != nil && providerOf(q.OnDeny) != request.FormatProblem && !q.Shadow {
			return q.OnDeny.Format
		}
	}
	return request.FormatProblem
}

// providerOf returns the format of a limit if it is that of a provider, and otherwise FormatProblem.
func providerOf(on *request.OnDeny) request.ErrorFormat {
	if on.Format == request.FormatJSONRPC {
		return request.FormatProblem
	}
	return on.Format
}

// appendProvider appends the fields that the SDK of a provider reads.
func appendProvider(fields []Field, ans *request.Answer, format request.ErrorFormat) []Field {
	if v := &ans.Verdict; ans.Outcome == request.Denied {
		fields = appendRetry(fields, v, ans.OnDeny().Status)
		if v.Quota.Hidden() {
			return fields // the other limits would claim that quota is left
		}
	}
	for _, unit := range [...]string{"requests", "tokens"} {
		v := tightest(ans.Applied, func(q *request.Quota) bool { return !q.InFlight && q.ReadsUsage == (unit == "tokens") })
		if v == nil {
			continue
		}
		total, remaining := strconv.FormatInt(int64(v.Quota.Requests), 10), strconv.FormatInt(int64(v.Remaining), 10)
		reset := v.ResetAfter
		if v.Denied {
			reset = max(reset, min(v.RetryAfter, neverWait))
		}
		if format == request.FormatOpenAI {
			fields = append(fields, Field{"x-ratelimit-limit-" + unit, total}, Field{"x-ratelimit-remaining-" + unit, remaining},
				Field{"x-ratelimit-reset-" + unit, (time.Duration(ceilMilliseconds(reset)) * time.Millisecond).String()})
			continue
		}
		name := "anthropic-ratelimit-" + unit
		at := time.Now().Add(reset.Duration()).Add(time.Second - 1) // the format rounds down
		fields = append(fields, Field{name + "-limit", total}, Field{name + "-remaining", remaining}, Field{name + "-reset", at.UTC().Format(time.RFC3339)})
	}
	return fields
}

// appendRetry tells an SDK whether and when to retry a denied request. Status is that of onDeny, or 0.
func appendRetry(fields []Field, v *request.Verdict, status int) []Field {
	wait := min(v.RetryAfter, maxSDKWait)
	switch {
	case v.Quota.InFlight && v.RetryAfter != limit.Forever: // a slot can return at any moment
		wait = maxSDKWait
	case v.RetryAfter > limit.Second: // a budget that open requests have reserved has a wait of exactly this
		return append(fields, Field{"x-should-retry", "false"})
	}
	// Retry-After has whole seconds, and two of those would already be too long.
	fields = append(fields, Field{"retry-after-ms", strconv.FormatInt(max(1, ceilMilliseconds(wait)), 10)})
	if status != 0 && status != http.StatusTooManyRequests { // an SDK does not retry 402 or 403 by itself
		fields = append(fields, Field{"x-should-retry", "true"})
	}
	return fields
}

func ceilMilliseconds(s limit.Span) int64 {
	return int64((min(s, 100*365*limit.Day) + limit.Millisecond - 1) / limit.Millisecond)
}

// tightest returns the verdict with the smallest fraction of its quota left, among the selected limits that a client
// may see. A denial comes first. It returns nil if no limit qualifies.
func tightest(applied []request.Verdict, selects func(*request.Quota) bool) (found *request.Verdict) {
	left := func(v *request.Verdict) float64 {
		if v.Denied {
			return -1 - float64(v.RetryAfter)
		}
		return float64(v.Remaining) / float64(max(1, v.Quota.Burst))
	}
	for i := range applied {
		v := &applied[i]
		if !isVisible(v) || !selects(v.Quota) {
			continue
		}
		if found == nil || left(v) < left(found) {
			found = v
		}
	}
	return found
}

// isVisible reports whether a client may see the figures of a verdict, and whether it has any.
func isVisible(v *request.Verdict) bool {
	return !v.Quota.Shadow && !v.Quota.Hidden() && v.Quota.Requests != limit.MaxAmount && !v.Unavailable
}
