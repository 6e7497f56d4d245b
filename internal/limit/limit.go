// Package limit has the basic types of the enforcer: points in time, lengths of time, amounts
// of tokens, keys and nodes. Their arithmetic saturates: a result that is too large becomes the
// largest value. So no input can make a limit overflow. The limits that users write are in package policy.
package limit

import (
	"encoding/hex"
	"math"
	"math/bits"
	"time"
)

// Instant is a point in time, in nanoseconds since 1970-01-01T00:00:00Z. It reaches the year
// 2262. The core never reads a clock; its callers pass every Instant. The Instants of one
// caller decrease only if its clock is set back.
type Instant int64

// Span is a length of time in nanoseconds. It may be negative.
type Span int64

// Common spans.
const (
	Millisecond = Span(time.Millisecond)
	Second      = Span(time.Second)
	Minute      = Span(time.Minute)
	Hour        = Span(time.Hour)
	Day         = 24 * Hour
	Forever     = Span(math.MaxInt64)
)

// Never is the last Instant. Use it for events that never happen.
const Never = Instant(math.MaxInt64)

// Add returns the Instant d after t. It saturates.
func (t Instant) Add(d Span) Instant { return Instant(add(int64(t), int64(d))) }

// Sub returns the Span from u to t. It saturates.
func (t Instant) Sub(u Instant) Span { return Span(sub(int64(t), int64(u))) }

// Time returns t as a time.Time in UTC.
func (t Instant) Time() time.Time { return time.Unix(0, int64(t)).UTC() }

// InstantOf returns the Instant of a time.Time. It saturates.
func InstantOf(t time.Time) Instant {
	switch {
	case t.Year() < 1678:
		return math.MinInt64
	case t.Year() > 2261:
		return Never
	}
	return Instant(t.UnixNano())
}

// Duration returns d as a time.Duration.
func (d Span) Duration() time.Duration { return time.Duration(d) }

// CeilSeconds returns d in seconds, rounded up, and 0 for a negative d. The header fields
// Retry-After and RateLimit need this form.
func (d Span) CeilSeconds() int64 {
	if d <= 0 {
		return 0
	}
	return int64((d-1)/Second) + 1
}

// Amount is a number of tokens. By default, a request costs one token. A negative cost refunds
// tokens. A negative level is an overdraft.
type Amount int64

// MaxAmount is the largest Amount. A remaining quota of MaxAmount means "unlimited".
const MaxAmount = Amount(math.MaxInt64)

// Add returns a+b. It saturates.
func (a Amount) Add(b Amount) Amount { return Amount(add(int64(a), int64(b))) }

// Sub returns a-b. It saturates.
func (a Amount) Sub(b Amount) Amount { return Amount(sub(int64(a), int64(b))) }

// NodeID is the name of an enforcer in its pool. In Kubernetes it is the name of the pod,
// elsewhere the value of --node-name. It is never empty in a running enforcer.
type NodeID string

// Key identifies one counter. It is the keyed hash of a limit and of the values of its key
// expressions. No counter has the zero Key.
type Key struct{ Hi, Lo uint64 }

// IsZero reports whether k is the zero Key.
func (k Key) IsZero() bool { return k == Key{} }

// Less orders keys. Code that takes several locks takes them in this order.
func (k Key) Less(o Key) bool {
	_, borrow := bits.Sub64(k.Lo, o.Lo, 0)
	_, borrow = bits.Sub64(k.Hi, o.Hi, borrow)
	return borrow == 1
}

// String returns k as 32 hexadecimal digits.
func (k Key) String() string {
	var b [16]byte
	for i := range 8 {
		b[i] = byte(k.Hi >> (56 - 8*i))
		b[8+i] = byte(k.Lo >> (56 - 8*i))
	}
	return hex.EncodeToString(b[:])
}

func add(a, b int64) int64 {
	c := a + b
	switch {
	case a > 0 && b > 0 && c < 0:
		return math.MaxInt64
	case a < 0 && b < 0 && c >= 0:
		return math.MinInt64
	}
	return c
}

func sub(a, b int64) int64 {
	c := a - b
	switch {
	case a >= 0 && b < 0 && c < 0:
		return math.MaxInt64
	case a < 0 && b > 0 && c >= 0:
		return math.MinInt64
	}
	return c
}
