package queueing

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Waiter is woken when its request should be decided again. Wake must not block, and must not call the Table.
type Waiter interface{ Wake() }

// Turn is what one request remembers while it waits. Only the goroutine that decides the request may use it.
type Turn struct {
	// Began is when the request arrived, and MaxWait how long its caller lets it wait from then on.
	Began   limit.Instant
	MaxWait limit.Span

	// Bytes is the size of the request's headers and other texts.
	Bytes int

	// Waited is the time from Began to the end of the last wait.
	Waited limit.Span

	// WaitedInTime is the part of Waited that the caller and the limits allowed. The rest was spent waiting for a slow owner.
	WaitedInTime limit.Span

	Stage      Stage
	Stops      []Stop // the stops that it has reached
	Beginnings int    // how often it has given up all stops, and begun again

	Loads *Loads // that have ordered its stops
	Moves bool   // new Loads have made it begin again, and it has not reached a shared limit since

	StopsForTokens bool // at all its buckets with exact sharing, usually because one has denied it

	atStop, inLine seat
	lastDeadline   limit.Instant // of the latest seat, which it may have left
	sleeper
}

// Stage is how far a request has come. The package comment has the transitions.
type Stage uint8

// The stages.
const (
	Arriving Stage = iota
	AtStops
	Passed
	Refused
)

// Stop is a request in the queue at the owner of a counter.
type Stop struct {
	Client  limit.Key
	Variant uint16 // of the client's override, which the owner applies
	Hold    limit.Key
	State   StopState
	Cost    limit.Amount // the tokens that it asks for

	ForSlot     bool // otherwise it is for tokens
	TakesAtOnce bool // instead of having it kept; true at the last stop, except for a reservation of 0
}

// StopState is what a request has at one Stop. The package comment has the transitions.
type StopState uint8

// The states of a Stop.
const (
	InLine StopState = iota
	Kept
	Taken
	PushedOut
)

// HadTurn reports whether the request has got what it waited for.
func (s *Stop) HadTurn() bool { return s.State == Kept || s.State == Taken }

// seat is the room that a request takes in the queue of a limit.
type seat struct {
	queue    *queue // nil: it has none
	deadline limit.Instant
}

// sleeper is a request in the line of a token bucket at this node. Table.mu guards it.
type sleeper struct {
	place     Place[*Turn]
	counter   limit.Key
	waiter    Waiter
	wakeAt    limit.Instant // only for the oldest of a line
	position  int           // in Table.alarms
	pushedOut bool
}

// Waits reports whether the request has a place in a queue.
func (t *Turn) Waits() bool { return t.atStop.queue != nil || t.inLine.queue != nil }

// HadTurnFor reports whether an owner has kept or granted a hold at one of the request's stops.
func (t *Turn) HadTurnFor(hold limit.Key) bool {
	return slices.ContainsFunc(t.Stops, func(s Stop) bool { return s.Hold == hold && s.HadTurn() })
}

// Left returns how much longer a request that Waits may do so.
func (t *Turn) Left(now limit.Instant) limit.Span {
	if t.atStop.queue != nil {
		return max(0, t.atStop.deadline.Sub(now))
	}
	return max(0, t.inLine.deadline.Sub(now))
}

// Unused returns how much longer a request could have waited in the last queue that it has joined, or 0 if it has joined none.
func (t *Turn) Unused(now limit.Instant) limit.Span { return max(0, t.lastDeadline.Sub(now)) }

func (t *Turn) deadline(r Rule) limit.Instant { return t.Began.Add(min(t.MaxWait, r.UpTo)) }

// yield returns what is left of a Bucket.Yield when a token is due. The token must be due by the request's deadline.
func (t *Turn) yield(r Rule, due limit.Instant, longest limit.Span) limit.Span {
	deadline := t.deadline(r)
	left := deadline.Sub(due)
	longest = min(longest, deadline.Sub(t.Began)/2) // the request must not sleep until its deadline
	return limit.Span(float64(longest) * float64(left) / float64(deadline.Sub(t.Began)))
}
