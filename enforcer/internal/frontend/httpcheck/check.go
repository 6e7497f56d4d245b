package httpcheck

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// maxBody is the maximum size of the JSON body of a check.
const maxBody = 64 << 10

// fill copies a request and its field wait to the scratch.
func (s *scratch) fill(c *requestjson.Request, waitField string) error {
	wait, err := maxwait.Parse("wait", waitField)
	if err != nil {
		return err
	}
	s.allowWait(wait)
	return c.Fill(&s.req, &s.http)
}

// allowWait lets the request wait its turn, but not beyond the caller's deadline.
func (s *scratch) allowWait(wait time.Duration) {
	s.req.MaxWait = min(limit.Span(wait), cmp.Or(s.req.Patience, limit.Forever))
}

// readCheck fills the request in the scratch from the JSON body.
func readCheck(r *http.Request, s *scratch) error {
	var c struct {
		requestjson.Request
		Wait string `json:"wait,omitempty"` // a duration such as 5s
	}
	if err := requestjson.Decode(http.MaxBytesReader(nil, r.Body, maxBody), &c); err != nil {
		return fmt.Errorf("the body is not a check: %w", err)
	}
	return s.fill(&c.Request, c.Wait)
}

// writeCheck writes 200 with the answer, or 429, 403 or 503 with the answer as a problem.
func writeCheck(w http.ResponseWriter, s *scratch) {
	writeAnswer(w, s, func(body []byte) []byte { return body })
}

// writeAnswer is writeCheck with more members in the body.
func writeAnswer(w http.ResponseWriter, s *scratch, extend func(body []byte) []byte) {
	code := http.StatusOK
	mediaType := jsonhttp.Type
	if s.ans.Outcome == request.Denied {
		code = s.status(&s.ans)
		mediaType = jsonhttp.ProblemType
		s.body = appendOnDeny(quotafields.AppendProblem(s.body[:0], &s.ans, code), &s.ans, code)
	} else {
		s.body = quotafields.AppendAnswer(s.body[:0], &s.ans)
	}
	s.body = extend(quotafields.AppendLimits(s.body, &s.ans))
	jsonhttp.WriteText(w, code, mediaType, s.body)
}
