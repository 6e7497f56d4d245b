package policy

import (
	"cmp"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/request"
)

// OnDeny shapes what HTTP clients get from a limit.
type OnDeny struct {
	Status       int32  `json:"status,omitempty"` // 0: 429
	Message      string `json:"message,omitempty"`
	Format       string `json:"format,omitempty"`       // Problem, OpenAI, Anthropic or JSONRPC; empty: Problem
	QuotaHeaders string `json:"quotaHeaders,omitempty"` // Show or Hide; empty: Show
}

// Values of the fields of OnDeny, beside OpenAI and Anthropic.
const (
	Problem = "Problem"
	JSONRPC = "JSONRPC"

	QuotaShow = "Show"
	QuotaHide = "Hide"
)

// maxMessage is the most characters of OnDeny.Message. nginx gets the body of a denial in a header, and admits the
// request if the headers exceed 4 KiB. JSON takes up to six bytes for a character.
const maxMessage = 256

// compileOnDeny returns nil for a limit without the field.
func compileOnDeny(f *faults, field string, on *OnDeny) *request.OnDeny {
	if on == nil {
		return nil
	}
	field += ".onDeny"
	out := &request.OnDeny{Status: int(on.Status), Message: on.Message, HideQuota: on.QuotaHeaders == QuotaHide}
	switch cmp.Or(on.Format, Problem) {
	case Problem:
	case OpenAI:
		out.Format = request.FormatOpenAI
	case Anthropic:
		out.Format = request.FormatAnthropic
	case JSONRPC:
		out.Format = request.FormatJSONRPC
	default:
		f.add(field+".format", "%q: use Problem, OpenAI, Anthropic or JSONRPC", on.Format)
	}
	switch n := utf8.RuneCountInString(on.Message); {
	case on.Status != 0 && (on.Status < 400 || on.Status > 599):
		f.add(field+".status", "%d: use 400 to 599", on.Status)
	case n > maxMessage:
		f.add(field+".message", "%d characters: use at most %d", n, maxMessage)
	case on.QuotaHeaders != "" && on.QuotaHeaders != QuotaShow && !out.HideQuota:
		f.add(field+".quotaHeaders", "%q: use Show or Hide", on.QuotaHeaders)
	}
	return out
}
