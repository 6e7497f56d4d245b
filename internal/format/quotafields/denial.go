package quotafields

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// Status returns the HTTP status of a denial for an application that asks about a request: 429, 400 for conflicting
// headers, 403 for a refused refund, that of a Refusal, or 503 if a limit could not be checked. Don't send 503 to a
// proxy that fails open, because it would admit the request.
func Status(ans *request.Answer) int {
	switch {
	case ans.Unavailable():
		return http.StatusServiceUnavailable
	case ans.RefundRefused:
		return http.StatusForbidden
	case ans.Conflict != "":
		return http.StatusBadRequest
	case ans.Refusal != nil:
		return ans.Refusal.Status
	}
	return http.StatusTooManyRequests
}

// ClientStatus returns the HTTP status of a denial for the client that has sent the request. Status is the one without onDeny.
func ClientStatus(ans *request.Answer, status int) int {
	switch on := ans.OnDeny(); {
	case on == nil:
	case on.Status != 0 && usedUp(ans):
		return on.Status
	case on.Format == request.FormatJSONRPC && ans.CallID != "":
		return http.StatusOK // clients take any other status for a failure of the connection
	}
	return status
}

// usedUp reports whether the reason of a denial is that the client has no quota left.
func usedUp(ans *request.Answer) bool {
	return !ans.Unavailable() && !ans.RefundRefused && !invalid(ans) && !ans.Verdict.OnlyHeld
}

// isForbidden reports whether a limit with the status 403 blocks the client, which therefore has no quota to exceed.
func isForbidden(ans *request.Answer) bool {
	on := ans.OnDeny()
	return on != nil && on.Status == http.StatusForbidden && usedUp(ans) && ans.Verdict.Quota.Requests == 0 && ans.Verdict.Shortfall == 0
}

// HasRetryAfter reports whether a denial has that field. A client that is forbidden for good would wait for a day, although a new
// row or policy may admit it at any moment.
func HasRetryAfter(ans *request.Answer) bool {
	return ans.Verdict.RetryAfter != limit.Forever || !isForbidden(ans)
}

// invalid reports whether a request is denied because a limit cannot read it.
func invalid(ans *request.Answer) bool { return ans.Conflict != "" || ans.Refusal != nil }

// ContentType returns the media type of the body that AppendDenial writes.
func ContentType(ans *request.Answer) string {
	if on := ans.OnDeny(); on != nil && on.Format != request.FormatProblem {
		return "application/json"
	}
	return "application/problem+json"
}

// AppendDenial appends the JSON body of a denial for the client that has sent the request. It is that of AppendProblem,
// with the changes that onDeny asks for. Status is the HTTP status that the client receives.
func AppendDenial(b []byte, ans *request.Answer, status int) []byte {
	on := ans.OnDeny()
	switch {
	case on == nil:
		return appendProblem(b, ans, status, view{hides: true})
	case on.Format == request.FormatOpenAI:
		kind := kindOf(ans)
		b = appendDetail(append(b, `{"error":{"message":"`...), ans, clientView(on))
		return append(b, `","type":"`+kind.openAI+`","param":null,"code":"`+kind.code+`"}}`...)
	case on.Format == request.FormatAnthropic:
		b = append(b, `{"type":"error","error":{"type":"`+kindOf(ans).anthropic+`","message":"`...)
		return append(appendDetail(b, ans, clientView(on)), `"}}`...)
	case on.Format == request.FormatJSONRPC:
		return appendCallError(b, ans, clientView(on))
	}
	return appendProblem(b, ans, status, clientView(on))
}

// appendCallError appends the error of JSON-RPC for a denial.
func appendCallError(b []byte, ans *request.Answer, show view) []byte {
	const invalidRequest, limitExceeded = "-32600", "-32005" // the second is that of EIP-1474, and has no other meaning in MCP
	code := limitExceeded
	if invalid(ans) {
		code = invalidRequest
	}
	b = append(b, `{"jsonrpc":"2.0","id":`+cmp.Or(ans.CallID, "null")+`,"error":{"code":`+code+`,"message":"`...)
	b = append(appendDetail(b, ans, show), '"')
	if v := &ans.Verdict; v.RetryAfter != limit.Forever {
		b = strconv.AppendInt(append(b, `,"data":{"retryAfterSeconds":`...), WaitSeconds(v), 10)
		b = append(b, '}')
	}
	return append(b, "}}"...)
}

// Explanation returns the sentence in the body that AppendDenial writes.
func Explanation(ans *request.Answer) string {
	quoted := append(appendDetail([]byte{'"'}, ans, clientView(cmp.Or(ans.OnDeny(), &request.OnDeny{}))), '"')
	var text string
	_ = json.Unmarshal(quoted, &text) // appendDetail writes a valid string
	return text
}

// view is how a body differs from that for an application. The zero value shows everything.
type view struct {
	hides   bool   // hidden limits are left out
	message string // replaces the explanation of a used-up quota
}

func clientView(on *request.OnDeny) view { return view{hides: true, message: on.Message} }

// shows reports whether a body may name a limit. The quota may be nil.
func (v view) shows(q *request.Quota) bool { return q != nil && (!v.hides || !q.Hidden()) }

// errorKind has the names of one kind of error in the providers' APIs.
type errorKind struct{ openAI, code, anthropic string }

func kindOf(ans *request.Answer) errorKind {
	switch status := ClientStatus(ans, Status(ans)); {
	case ans.Unavailable():
		return errorKind{"server_error", "service_unavailable", "api_error"}
	case invalid(ans) && status == http.StatusRequestEntityTooLarge:
		return errorKind{"invalid_request_error", "request_too_large", "request_too_large"}
	case invalid(ans):
		return errorKind{"invalid_request_error", "invalid_request", "invalid_request_error"}
	case status == http.StatusPaymentRequired:
		return errorKind{"insufficient_quota", "insufficient_quota", "billing_error"}
	case status == http.StatusForbidden:
		return errorKind{"permission_error", "permission_denied", "permission_error"}
	}
	return errorKind{"rate_limit_error", "rate_limit_exceeded", "rate_limit_error"}
}

// appendInvalid is appendProblem for a request that a limit cannot read. No registered type fits it.
func appendInvalid(b []byte, ans *request.Answer, status int, show view) []byte {
	head := `{"title":"Unreadable body","status":`
	if ans.Conflict != "" {
		head = `{"title":"Conflicting headers","status":`
	} else if ans.Refusal.OfValue {
		head = `{"title":"Unreadable value","status":`
	}
	b = strconv.AppendInt(append(b, head...), int64(status), 10)
	b = append(appendDetail(append(b, `,"detail":"`...), ans, show), `","outcome":"denied"`...)
	if q := ans.Verdict.Quota; show.shows(q) {
		b = append(appendName(append(b, `,"limit":"`...), q), '"')
	}
	return append(b, '}')
}

// appendDetail appends the explanation of a denial, as a part of a JSON string.
func appendDetail(b []byte, ans *request.Answer, show view) []byte {
	v := &ans.Verdict
	switch {
	case ans.Conflict != "":
		return appendText(b, headers.ConflictMessage(ans.Conflict))
	case show.message != "" && usedUp(ans):
		return appendText(b, show.message)
	case show.shows(v.Quota):
		b = appendName(append(b, "limit "...), v.Quota)
	default:
		b = append(b, "the rate limit"...)
	}
	switch {
	case ans.Refusal != nil && ans.Refusal.OfValue:
		return appendText(append(b, " cannot read the request: "...), ans.Refusal.Detail)
	case ans.Refusal != nil:
		return appendText(append(b, " reads the body: "...), ans.Refusal.Detail)
	case ans.RefundRefused:
		return append(b, refundAdvice...)
	case v.Unavailable:
		return appendWait(append(b, " cannot be checked now: retry after "...), WaitSeconds(v))
	case v.OnlyHeld:
		return appendWait(append(b, " is fully reserved by running requests: retry after "...), WaitSeconds(v))
	case v.Shortfall != 0:
		return appendShortfall(b, v)
	case v.ExcessiveCost > 0 && show.shows(v.Quota):
		b = strconv.AppendInt(append(b, " has no room for this request, and never will have: it costs "...), int64(v.ExcessiveCost), 10)
		return strconv.AppendInt(append(b, ", but the burst is "...), int64(v.Quota.Burst), 10)
	case v.RetryAfter == limit.Forever:
		return append(b, " has no room for this request, and never will have"...)
	}
	return appendWait(append(b, " has no room for this request: retry after "...), WaitSeconds(v))
}

// appendShortfall explains why credits have not paid. A purchase can change that at any time, so it never says "never".
func appendShortfall(b []byte, v *request.Verdict) []byte {
	b = append(b, " has no room for this request, and "...)
	if v.Shortfall == request.TooFewCredits {
		b = append(b, "too few credits are left"...)
	} else {
		b = append(b, "the credits are used up"...)
	}
	if v.RetryAfter == limit.Forever {
		return b
	}
	return appendWait(append(b, ": the quota renews in "...), WaitSeconds(v))
}
