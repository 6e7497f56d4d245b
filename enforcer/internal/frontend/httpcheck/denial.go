package httpcheck

import (
	"net/http"
	"strconv"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// writeAuth writes an empty 200, or a denial with the status that the proxy expects.
func writeAuth(w http.ResponseWriter, s *scratch) {
	if s.ans.Outcome != request.Denied {
		w.WriteHeader(http.StatusOK)
		return
	}
	status := authStatus(&s.ans)
	if s.denial != http.StatusTooManyRequests && !s.ans.RefundRefused {
		describeForNginx(w.Header(), s, status)
		status = s.denial
	}
	s.body = quotafields.AppendDenial(s.body[:0], &s.ans, status)
	jsonhttp.WriteText(w, status, quotafields.ContentType(&s.ans), s.body)
}

// authStatus returns the status of a denial for the client of a proxy. It is never 5xx, because proxies then fail open.
func authStatus(ans *request.Answer) int {
	if status := quotafields.ClientStatus(ans, quotafields.Status(ans)); status < http.StatusInternalServerError {
		return status
	}
	return http.StatusTooManyRequests
}

// describeForNginx puts the answer for the client into headers. nginx needs the status 403, because it treats others as
// a failure of the enforcer, and it drops the body. X-RateLimit-Status has only the two values that all configurations know.
func describeForNginx(header http.Header, s *scratch, status int) {
	known := "429"
	if s.ans.Conflict != "" || s.ans.Refusal != nil {
		known = "400"
	}
	header.Set("X-RateLimit-Status", known)
	if s.ans.OnDeny() != nil || s.ans.Refusal != nil {
		s.body = append(strconv.AppendInt(s.body[:0], int64(status), 10), ' ')
		header.Set("X-RateLimit-Denial", string(quotafields.AppendDenial(s.body, &s.ans, status)))
	}
}

// appendOnDeny adds the answer for the client to the problem of a check, if the limit has onDeny. The check keeps its own
// status, because applications may take any other one for a failure, and admit the request.
func appendOnDeny(problem []byte, ans *request.Answer, status int) []byte {
	if ans.OnDeny() == nil {
		return problem
	}
	status = quotafields.ClientStatus(ans, status)
	b := strconv.AppendInt(append(problem[:len(problem)-1], `,"onDeny":{"status":`...), int64(status), 10)
	b = append(append(append(b, `,"contentType":"`...), quotafields.ContentType(ans)...), `","body":`...)
	return append(quotafields.AppendDenial(b, ans, status), "}}"...)
}
