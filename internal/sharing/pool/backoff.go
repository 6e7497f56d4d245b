package pool

import "github.com/sluice-dev/sluice/internal/limit"

// maxTimeout is the longest time between two retransmissions. Larger: a peer that returns gets its messages
// later. Smaller: more frames for a peer that has crashed.
const maxTimeout = 700 * limit.Millisecond

// forgetAfter is how long a pause in messages must be to make the round trip stale. Larger: long after a peer was slow, one
// lost frame makes a caller time out. Smaller: more duplicates for a distant peer that rarely gets a message.
const forgetAfter = 3 * limit.Second

// Backoff determines when a message to one peer counts as lost. The timeout grows with the round trip, and
// with the time for which the peer has answered nothing. Together with a window, this keeps retransmissions
// from overloading a slow peer further. The zero value is ready.
type Backoff struct {
	roundTrip    limit.Span    // moving average
	waitingSince limit.Instant // first message since the last answer; 0: none
	sentAt       limit.Instant // of the last message
}

// Sent notes a message that needs an answer.
func (b *Backoff) Sent(now limit.Instant) {
	if b.waitingSince == 0 || now.Sub(b.sentAt) > 2*maxTimeout { // the earlier ones were given up
		b.waitingSince = now
	}
	if now.Sub(b.sentAt) > forgetAfter {
		b.roundTrip = 0
	}
	b.sentAt = now
}

// Cancel notes that no message needs an answer any more.
func (b *Backoff) Cancel() { b.waitingSince = 0 }

// Answered notes the answer to a message.
func (b *Backoff) Answered(now, sentAt limit.Instant) {
	const weight = 8 // of the average against one sample, as in TCP
	b.roundTrip += (min(now.Sub(sentAt), maxTimeout) - b.roundTrip) / weight
	b.waitingSince = 0
}

// Silence returns for how long the peer has owed an answer.
func (b *Backoff) Silence(now limit.Instant) limit.Span {
	if b.waitingSince == 0 {
		return 0
	}
	return now.Sub(b.waitingSince)
}

// Timeout returns the age at which a message counts as lost. It is at least shortest.
func (b *Backoff) Timeout(now limit.Instant, shortest limit.Span) limit.Span {
	return max(shortest, min(max(2*b.roundTrip, b.Silence(now)/4), maxTimeout))
}
