package quotafields

import (
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// The beginnings of the problem of a denial. The draft of the RateLimit headers registers both types.
const (
	quotaExceeded   = `{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","title":"Quota exceeded","status":`
	reducedCapacity = `{"type":"https://iana.org/assignments/http-problem-types#temporary-reduced-capacity","title":"Temporary reduced capacity","status":`
)

// forbidden begins the problem for a client that is blocked with 403. No registered type fits it.
const forbidden = `{"title":"Forbidden","status":`

// AppendProblem appends the JSON body of a denial to b, a problem of RFC 9457. Status is the
// HTTP status that goes with it. It is for an application that asks about a request, so it ignores onDeny.
func AppendProblem(b []byte, ans *request.Answer, status int) []byte {
	return appendProblem(b, ans, status, view{})
}

func appendProblem(b []byte, ans *request.Answer, status int, show view) []byte {
	if invalid(ans) {
		return appendInvalid(b, ans, status, show)
	}
	head := quotaExceeded
	if ans.Unavailable() {
		head = reducedCapacity
	} else if ans.RefundRefused {
		head = refundRefused
	} else if status == http.StatusForbidden && isForbidden(ans) {
		head = forbidden
	}
	b = strconv.AppendInt(append(b, head...), int64(status), 10)
	b = appendDetail(append(b, `,"detail":"`...), ans, show)
	b = appendViolated(append(b, '"'), ans.Applied, show)
	return append(appendAnswer(append(b, ','), ans, show), '}')
}

// AppendAnswer appends the JSON body of an answer that is not a denial to b.
func AppendAnswer(b []byte, ans *request.Answer) []byte {
	return append(appendAnswer(append(b, '{'), ans, view{}), '}')
}

// AppendLimits adds the verdict of each limit that applied to a body that AppendProblem or
// AppendAnswer wrote.
func AppendLimits(b []byte, ans *request.Answer) []byte {
	if len(ans.Applied) == 0 {
		return b
	}
	b = append(b[:len(b)-1], `,"limits":[`...)
	for i := range ans.Applied {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendVerdict(append(b, '{'), &ans.Applied[i]), '}')
	}
	return append(b, "]}"...)
}

// appendWait appends a time, rounded up to a convenient unit.
func appendWait(b []byte, seconds int64) []byte {
	n := seconds
	unit := " second"
	for _, larger := range [...]struct {
		name    string
		seconds int64
	}{{" minute", 60}, {" hour", 60 * 60}, {" day", 24 * 60 * 60}} {
		if seconds > 2*larger.seconds || seconds == larger.seconds {
			n = (seconds + larger.seconds - 1) / larger.seconds
			unit = larger.name
		}
	}
	b = append(strconv.AppendInt(b, n, 10), unit...)
	if n != 1 {
		b = append(b, 's')
	}
	return b
}

// appendViolated appends the names of the limits that denied. A limit can deny several
// descriptors of one call, and is listed once.
func appendViolated(b []byte, applied []request.Verdict, show view) []byte {
	before := `,"violated-policies":["`
	for i := range applied {
		q := applied[i].Quota
		if !denies(applied[i:i+1], q) || denies(applied[:i], q) || !show.shows(q) {
			continue
		}
		b = append(appendName(append(b, before...), q), '"')
		before = `,"`
	}
	if before == `,"` {
		b = append(b, ']')
	}
	return b
}

// denies reports whether one of the verdicts says that the enforced limit of q is used up.
func denies(verdicts []request.Verdict, q *request.Quota) bool {
	for i := range verdicts {
		v := &verdicts[i]
		if v.Denied && !v.Unavailable && !v.Quota.Shadow && v.Quota.Policy == q.Policy && v.Quota.Limit == q.Limit {
			return true
		}
	}
	return false
}

// appendAnswer appends the members that all bodies have.
func appendAnswer(b []byte, ans *request.Answer, show view) []byte {
	b = append(append(append(b, `"outcome":"`...), ans.Outcome.String()...), '"')
	if !show.shows(ans.Verdict.Quota) {
		return b
	}
	return appendVerdict(append(b, ','), &ans.Verdict)
}

// appendVerdict appends the verdict of a limit.
func appendVerdict(b []byte, v *request.Verdict) []byte {
	b = append(appendName(append(b, `"limit":"`...), v.Quota), '"')
	if v.Denied {
		b = append(b, `,"denied":true`...)
	}
	if v.Quota.Shadow {
		b = append(b, `,"shadow":true`...)
	}
	if v.Unavailable {
		return append(b, `,"unavailable":true`...)
	}
	if v.Quota.Requests == limit.MaxAmount {
		return append(b, `,"unlimited":true`...)
	}
	b = strconv.AppendInt(append(b, `,"remaining":`...), int64(v.Remaining), 10)
	b = append(append(append(b, `,"resetAfter":"`...), v.ResetAfter.Duration().String()...), '"')
	if v.Denied && v.RetryAfter != limit.Forever {
		b = append(append(append(b, `,"retryAfter":"`...), v.RetryAfter.Duration().String()...), '"')
	}
	return b
}

// appendName appends the Name of a quota as a part of a JSON string.
func appendName(b []byte, q *request.Quota) []byte {
	return appendText(append(appendText(b, q.Policy), '/'), q.Name())
}

// appendText appends s as a part of a JSON string.
func appendText(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, _ := json.Marshal(s) // never fails for a string
			return append(b, quoted[1:len(quoted)-1]...)
		}
	}
	return append(b, s...)
}
