// Package waiting has the requests that wait at one node, for a slot or for tokens. It bounds their memory, and counts
// how their waits end. The order in which slots are granted is in package fair.
package waiting

import "github.com/sluice-dev/sluice/enforcer/limit"

// Rule is the field wait of a limit.
type Rule struct {
	UpTo     limit.Span
	Requests int // of all clients together
}

// End is how a wait has ended.
type End uint8

// The ends. Their number is Ends.
const (
	Served   End = iota // the request has got what it waited for
	TimedOut            // it has waited as long as the limit or its caller allow
	Full                // the queue was full, when it arrived or later
	Left                // its caller has left

	Ends = Left + 1
)

// Bounds are the upper bounds of Stats.Waits. No wait is longer than the last one by more than a timer's delay.
var Bounds = [...]limit.Span{
	10 * limit.Millisecond, 25 * limit.Millisecond, 50 * limit.Millisecond, 100 * limit.Millisecond, 250 * limit.Millisecond,
	500 * limit.Millisecond, limit.Second, 2500 * limit.Millisecond, 5 * limit.Second, 10 * limit.Second, 30 * limit.Second, limit.Minute,
}

// Stats describes the requests of one limit at one node. The sums over all nodes describe the pool.
type Stats struct {
	Waiting int          // now
	Ended   [Ends]uint64 // since the start of the node

	// Waits counts the Served requests by their first bound that is not below their wait. WaitTime is the sum of these waits.
	// They include the requests that could have waited for a slot, and got one at once.
	Waits    [len(Bounds)]uint64
	WaitTime limit.Span

	// CouldNotWait counts requests that the limit denied at once, because their callers had declared no time to wait.
	CouldNotWait uint64
}

// Client describes one client of a limit with slots, as their owner sees it.
type Client struct {
	Key            limit.Key
	Variant        uint16
	InUse, Waiting int
	Wait           limit.Span // of its oldest waiting request
}
