// Package callerrate names the rate of a limit that a caller sends with its request, so that all nodes count it alike.
package callerrate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// Rate is the rate of a limit that a caller sent: a fixed window. The identity of its meter
// contains the whole rate. So a node that receives a report on such a counter can create the
// meter, without ever having seen the request.
type Rate struct {
	requests limit.Amount // 1 to math.MaxUint32
	millis   uint64       // length of the window; 0 for a calendar period
	calendar decide.Calendar
}

// The identity of a rate's meter:
//
//	Limit    bits 0 to 29: the low bits of the requests; the others: the low bits of the milliseconds
//	Variant  bit 0: the highest bit of the milliseconds; 1 to 3: the calendar period; 4 and 5: the high bits of the requests
//
// callerFlag is never set in the Variant of a policy's meter.
const (
	requestBits  = 30
	requestsMask = 1<<requestBits - 1
	callerFlag   = memquota.CallerFlag
)

// Of returns the rate of a quota. It limits the values to what an identity can hold, and
// rounds up to whole milliseconds. It returns false if the quota admits no request.
func Of(q *request.Quota) (Rate, bool) {
	r := Rate{requests: min(q.Requests, math.MaxUint32)}
	for c := decide.Day; q.Calendar != "" && c <= decide.Year; c++ {
		if c.String() == q.Calendar {
			r.calendar = c
		}
	}
	if r.calendar == 0 {
		per := min(max(q.Per, decide.MinPer), decide.MaxPer)
		r.millis = uint64((per + limit.Millisecond - 1) / limit.Millisecond)
	}
	return r, q.Requests >= 1
}

// ByID returns the rate of a meter. It returns false if the identity is not that of a rate.
func ByID(id uint64, variant uint16) (Rate, bool) {
	r := Rate{
		requests: limit.Amount(id&requestsMask | uint64(variant>>4&3)<<requestBits),
		millis:   id>>requestBits | uint64(variant&1)<<(64-requestBits),
		calendar: decide.Calendar(variant >> 1 & 7),
	}
	named, rest := r.ID()
	return r, variant&callerFlag != 0 && named == id && rest == variant && r.requests > 0
}

// IsLong reports whether the rate needs records, see record.Covers.
func (r Rate) IsLong() bool {
	return r.calendar != 0 || r.millis > uint64(limit.Minute/limit.Millisecond) || r.requests > decide.MaxRequests
}

// ID returns the identity of the rate's meter.
func (r Rate) ID() (id uint64, variant uint16) {
	return uint64(r.requests)&requestsMask | r.millis<<requestBits,
		callerFlag | uint16(r.requests>>requestBits)<<4 | uint16(r.calendar)<<1 | uint16(r.millis>>(64-requestBits))&1
}

// Meter returns the meter that counts by the rate.
func (r Rate) Meter() (account.Meter, error) {
	m := account.Meter{}
	m.Limit, m.Variant = r.ID()
	var err error
	if r.calendar != 0 {
		m.Params, err = decide.CalendarWindow(r.requests, r.calendar)
	} else {
		m.Params, err = decide.FixedWindow(r.requests, limit.Span(min(r.millis, uint64(decide.MaxPer/limit.Millisecond)))*limit.Millisecond)
	}
	return m, err
}
