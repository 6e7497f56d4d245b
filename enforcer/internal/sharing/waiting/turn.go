package waiting

import "github.com/sluice-dev/sluice/enforcer/limit"

// Waiter is woken when its request should be decided again. Wake must not block, and must not call the Table.
type Waiter interface{ Wake() }

// Turn is what one request remembers while it waits. Only the goroutine that decides the request may use it.
type Turn struct {
	// Began is when the request arrived, and MaxWait how long its caller lets it wait from then on.
	Began   limit.Instant
	MaxWait limit.Span

	// SlotLimit is the limit at which the request waits, or has waited, for a slot. It is 0 before that.
	SlotLimit uint64

	// Refused means that waiting cannot help the request, so it does not begin to.
	Refused bool

	// Waited is the time from Began to the end of the last wait.
	Waited limit.Span

	slot, tokens seat
	sleeper
}

// seat is the room that a request takes in the queue of a limit.
type seat struct {
	queue    *queue // nil: it has none
	deadline limit.Instant
}

// sleeper is a request in the line of a token bucket. Table.mu guards it.
type sleeper struct {
	place     Place[*Turn]
	counter   limit.Key
	waiter    Waiter
	wakeAt    limit.Instant // only for the oldest of a line
	position  int           // in Table.alarms
	pushedOut bool
}

// Waits reports whether the request has a place in a queue.
func (t *Turn) Waits() bool { return t.slot.queue != nil || t.tokens.queue != nil }

// WaitsForSlot reports whether that place is in the queue of SlotLimit.
func (t *Turn) WaitsForSlot() bool { return t.slot.queue != nil }

// Left returns how much longer a request that Waits may do so.
func (t *Turn) Left(now limit.Instant) limit.Span {
	if t.slot.queue != nil {
		return max(0, t.slot.deadline.Sub(now))
	}
	return max(0, t.tokens.deadline.Sub(now))
}

func (t *Turn) deadline(r Rule) limit.Instant { return t.Began.Add(min(t.MaxWait, r.UpTo)) }
