package request

// OnDeny says what HTTP clients learn of a limit. It is immutable. The zero value changes nothing.
type OnDeny struct {
	Status  int    // of a denial; 0 means 429
	Message string // replaces the explanation of a denial, unless it is empty
	Format  ErrorFormat

	// HideQuota keeps the name and the numbers of the limit out of headers and bodies.
	HideQuota bool
}

// ErrorFormat is the API whose errors and quota headers a client expects.
type ErrorFormat uint8

// The formats.
const (
	FormatProblem ErrorFormat = iota // RFC 9457
	FormatOpenAI
	FormatAnthropic
	FormatJSONRPC
)

// Hidden reports whether HTTP clients must not learn the name and the numbers of the limit.
func (q *Quota) Hidden() bool { return q.OnDeny != nil && q.OnDeny.HideQuota }

// OnDeny returns the settings of the limit that has denied the request, or nil.
func (a *Answer) OnDeny() *OnDeny {
	if a.Outcome != Denied || a.Verdict.Quota == nil {
		return nil
	}
	return a.Verdict.Quota.OnDeny
}
