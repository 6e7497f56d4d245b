package request

import "github.com/sluice-dev/sluice/internal/limit"

// CreditsSuffix turns the name of a limit into that of its credits. No limit in a policy can have such a name.
const CreditsSuffix = ".credits"

// Name returns the name under which the tokens of a quota are shown: that of its limit, or that of the limit's credits.
func (q *Quota) Name() string {
	if q.Credits {
		return q.Limit + CreditsSuffix
	}
	return q.Limit
}

// Shortfall says why credits cannot pay. It is zero if the client has nothing to do with credits.
type Shortfall uint8

// The shortfalls.
const (
	CreditsUsedUp Shortfall = iota + 1
	TooFewCredits           // for the cost of this request
)

// Insight is what a dry run knows about a limit beyond its Verdict.
type Insight struct {
	// Owner is the only node that knows the exact count. It is "" if the counter has no owner, or if the owner is unknown.
	Owner limit.NodeID

	// Credits is nil unless the limit has credits for the client.
	Credits *CreditsInsight
}

// CreditsInsight describes the credits of a client in a dry run.
type CreditsInsight struct {
	Owner limit.NodeID

	// Left is what the client has before the request.
	Bought, Left limit.Amount

	// Needed means that the quota has no room for the request, and Enough that the credits have.
	Needed, Enough bool
}
