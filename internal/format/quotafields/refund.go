package quotafields

import "github.com/sluice-dev/sluice/internal/request"

// refundRefused is the beginning of the problem of a refused refund. No registered type fits it.
const refundRefused = `{"title":"Refund refused","status":`

// refundAdvice follows the name of the limit.
const refundAdvice = " refuses refunds: set refunds: Allow in its RateLimitPolicy, or reserve the tokens and settle the real cost"

// RefusedRefund returns the message for an answer with RefundRefused.
func RefusedRefund(ans *request.Answer) string {
	return "limit " + Name(ans.Verdict.Quota) + refundAdvice
}
