package estimate

import "github.com/sluice-dev/sluice/internal/limit"

// overflowLog records refill that was lost because the bucket was full. Late reports are
// refunded from it: with an immediate report, the bucket would have had room for that refill.
//
//	refund = min(reported tokens, overflow since the node used them)
//
// For example, a full bucket of 1,000 tokens is refilled with 100 per second. A node uses 50
// tokens and reports them 0.1 s later. Meanwhile, 10 tokens have overflowed. They are refunded,
// so the level is 960 and not 950. Each token of overflow is refunded once.
type overflowLog struct {
	recent   [overflowSlots]float32 // tokens, a ring of time slots
	newest   int64                  // number of the newest slot
	longTerm float64                // tokens within overflowLongTime, recent ones included
	total    float64                // tokens since the log began
}

// slotAt returns the number of the slot that contains t.
func slotAt(t limit.Instant) int64 { return int64(t) / int64(overflowSlotTime) }

// slotStart returns the time at which a slot begins.
func slotStart(slot int64) limit.Instant { return limit.Instant(slot * int64(overflowSlotTime)) }

// fill records the overflow of a bucket that has been full for a long time.
func (o *overflowLog) fill(rate float64, now limit.Instant) {
	o.newest = slotAt(now)
	for i := range o.recent {
		o.recent[i] = float32(rate * seconds(overflowSlotTime))
	}
	o.recent[o.newest%overflowSlots] = float32(rate * seconds(now.Sub(slotStart(o.newest))))
	o.longTerm = rate * overflowLongTime
	o.total = o.longTerm
}

// add records tokens that overflowed evenly during the last span.
func (o *overflowLog) add(tokens, rate float64, span limit.Span, now limit.Instant) {
	o.advance(now)
	span = max(1, span)
	began := now.Add(-span)
	end := now
	for slot := o.newest; slot > o.newest-overflowSlots && end > began; slot-- {
		start := max(slotStart(slot), began)
		o.recent[slot%overflowSlots] += float32(tokens * float64(end.Sub(start)) / float64(span))
		end = start
	}
	o.longTerm = min(o.longTerm+tokens, overflowLongTime*rate)
	o.total += tokens
}

// advance empties the slots that have begun since the last call.
func (o *overflowLog) advance(now limit.Instant) {
	slot := slotAt(now)
	for range min(max(0, slot-o.newest), overflowSlots) {
		o.newest++
		o.recent[o.newest%overflowSlots] = 0
	}
	o.newest = max(o.newest, slot)
}

// refund removes overflow for tokens that a node used evenly during the last age, and returns
// how much. Rate is the refill in tokens per second.
func (o *overflowLog) refund(tokens, rate float64, age limit.Span, now limit.Instant) float64 {
	o.advance(now)
	older := 0.0
	if age > overflowRecentTime {
		older = o.refundOlder(tokens * (1 - float64(overflowRecentTime)/float64(age)))
		tokens -= older
		age = overflowRecentTime
	}
	return older + o.refundRecent(tokens, rate, now.Add(-age))
}

// refundOlder refunds tokens that were used before the time of the slots. Only overflow before
// that time counts.
func (o *overflowLog) refundOlder(tokens float64) float64 {
	older := o.longTerm
	for _, slot := range o.recent {
		older -= float64(slot)
	}
	refund := min(max(0, older), tokens)
	o.longTerm -= refund
	return refund
}

// refundRecent refunds tokens from the overflow since a time. It takes the oldest overflow
// first, because later usage can be refunded from later overflow only.
func (o *overflowLog) refundRecent(tokens, rate float64, since limit.Instant) (refund float64) {
	first := slotAt(since)
	for n := max(first, o.newest-overflowSlots+1); n <= o.newest && refund < tokens; n++ {
		slot := &o.recent[n%overflowSlots]
		part := min(float64(*slot), tokens-refund)
		if n == first { // without the overflow that can be older
			older := rate * seconds(since.Sub(slotStart(n)))
			part = min(part, max(0, float64(*slot)-older))
		}
		*slot -= float32(part)
		refund += part
	}
	o.longTerm = max(0, o.longTerm-refund)
	return refund
}
