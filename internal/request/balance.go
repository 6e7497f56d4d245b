package request

import (
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Balance is what one client has of one limit, in tokens or slots.
type Balance struct {
	Quota *Quota

	// Descriptor is the position of the descriptor that the limit applies to, or -1 for the request as a whole.
	Descriptor int

	// Deny and Unlimited are overrides. With them, the client has no counter, and the fields below are zero.
	Deny, Unlimited bool

	// Used includes a debt, but not the open holds. Held is the sum of their estimates. With algorithm
	// FairShare, a client has no fixed quota, and Used is 0.
	Used, Held, Left limit.Amount

	// ResetAt is when the client has its whole quota again. It is 0 if it has that now, and for slots and credits.
	// With a debt at a FixedWindow, it is the first renewal that leaves the client tokens.
	ResetAt limit.Instant

	// Approximate means that the limit has no usage records. The figures are then what one enforcer knows,
	// and Used includes the holds.
	Approximate bool
}

// ResetTime returns ResetAt in UTC, rounded up to a millisecond. It returns the zero Time for 0.
func (b *Balance) ResetTime() time.Time {
	if b.ResetAt == 0 {
		return time.Time{}
	}
	return b.ResetAt.Time().Add(time.Millisecond - 1).Truncate(time.Millisecond).UTC()
}
