package quotafields

import (
	"strconv"

	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/headers"
)

// appendConflict is AppendProblem for an answer with a Conflict. No registered type fits it.
func appendConflict(b []byte, ans *request.Answer, status int) []byte {
	b = strconv.AppendInt(append(b, `{"title":"Conflicting headers","status":`...), int64(status), 10)
	b = appendText(append(b, `,"detail":"`...), headers.ConflictMessage(ans.Conflict))
	b = appendName(append(b, `","outcome":"denied","limit":"`...), ans.Verdict.Quota)
	return append(b, `"}`...)
}
