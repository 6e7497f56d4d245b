// Package decide decides whether a counter has enough tokens for a request. Each algorithm is a
// pure function of a state of 24 bytes. It uses integers only: it never rounds in favor of a
// client, and errors do not accumulate.
package decide

import (
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Algorithm is a way to count a rate. The zero value is not valid.
type Algorithm uint8

// The algorithms.
const (
	// Bucket is a token bucket. It holds up to burst tokens, is full at first, and refills
	// evenly.
	Bucket Algorithm = iota + 1
	// Sliding counts the time of length per before now. It estimates this by sub-windows.
	Sliding
	// Fixed counts consecutive windows of length per since the epoch.
	Fixed
	// CalendarFixed counts each day, week, month or year of the calendar.
	CalendarFixed
	// Strict counts the time of length per before now, and never too little.
	Strict
)

// Bounds of the parameters. Within them, no calculation in this package overflows.
const (
	// MaxRequests is the highest rate and burst of a token bucket or a sliding window.
	MaxRequests = limit.Amount(1_000_000_000)

	// MaxFixedRequests is the highest rate of a fixed or calendar window, and so the highest cost. A float64 holds
	// nine times as much without rounding.
	MaxFixedRequests = limit.Amount(1_000_000_000_000_000)
	// MinPer and MaxPer are the bounds of per.
	MinPer = limit.Millisecond
	MaxPer = 8784 * limit.Hour
	// MaxFill is the longest time in which an empty bucket may refill.
	MaxFill = 100 * 366 * limit.Day
)

// Params is an algorithm with its parameters. It is an immutable, comparable value. A State is
// valid for all Params that are equal. The zero value is not valid: use a constructor.
type Params struct {
	algorithm Algorithm
	calendar  Calendar
	daysLate  uint8  // by which a week or month begins after its first day
	requests  uint64 // tokens per `per`
	per       uint64 // nanoseconds; 0 for a calendar window
	burst     uint64 // tokens; equals requests in a window
	highest   uint64 // cost that Take may admit: burst, or 0 with ChargeAlways

	// For a bucket: by how much one token, or the whole burst, delays the time when it is full.
	token, fill span

	zone *Zone // of a calendar window
}

// TokenBucket returns a bucket of burst tokens that refills by requests per per. The algorithm is
// the virtual scheduling form of GCRA (ITU-T I.371).
func TokenBucket(requests limit.Amount, per limit.Span, burst limit.Amount) (Params, error) {
	if err := checkRate(requests, MaxRequests, per); err != nil {
		return Params{}, err
	}
	if burst < 1 || burst > MaxRequests {
		return Params{}, fmt.Errorf("burst is %d: use 1 to %d", burst, MaxRequests)
	}
	return newBucket(requests, per, burst)
}

func newBucket(requests limit.Amount, per limit.Span, burst limit.Amount) (Params, error) {
	p := Params{algorithm: Bucket, requests: uint64(requests), per: uint64(per), burst: uint64(burst), highest: uint64(burst)}
	p.token = p.spanOf(1)
	p.fill = p.spanOf(p.burst)
	if p.fill.ns > uint64(MaxFill) {
		return Params{}, fmt.Errorf("a burst of %d at %d per %v takes more than 100 years to refill: use a smaller burst or a higher rate", burst, requests, per.Duration())
	}
	return p, nil
}

// SlidingWindow returns a window over the last per. It needs constant space, because it
// estimates: in the oldest of its sub-windows, it assumes that requests arrived evenly. With
// steady traffic, each interval of length per has at most requests tokens. A client that sends
// bursts at chosen moments can get almost twice as many. Below 64 requests, it also
// keeps the times of the first and last token in each sub-window, so that rounding denies no steady client.
func SlidingWindow(requests limit.Amount, per limit.Span) (Params, error) {
	if err := checkRate(requests, MaxRequests, per); err != nil {
		return Params{}, err
	}
	return Params{algorithm: Sliding, requests: uint64(requests), per: uint64(per), burst: uint64(requests), highest: uint64(requests)}, nil
}

// StrictWindow returns a sliding window that admits at most requests tokens in each interval of length per. In return,
// a token is in use for up to 1/48 longer than per. From 64 requests on, up to 1/16 of them may return later still.
func StrictWindow(requests limit.Amount, per limit.Span) (Params, error) {
	p, err := SlidingWindow(requests, per)
	if err == nil {
		p.algorithm = Strict
	}
	return p, err
}

// FixedWindow returns a window that admits requests tokens in each interval of length per since
// the epoch.
func FixedWindow(requests limit.Amount, per limit.Span) (Params, error) {
	if err := checkRate(requests, MaxFixedRequests, per); err != nil {
		return Params{}, err
	}
	return Params{algorithm: Fixed, requests: uint64(requests), per: uint64(per), burst: uint64(requests), highest: uint64(requests)}, nil
}

// CalendarWindow returns a window that admits requests tokens in each period of the UTC calendar.
func CalendarWindow(requests limit.Amount, c Calendar) (Params, error) {
	if err := checkRate(requests, MaxFixedRequests, limit.Day); err != nil {
		return Params{}, err
	}
	if c < Day || c > Never {
		return Params{}, fmt.Errorf("calendar period %d: use Day, Week, Month or Year", c)
	}
	return Params{algorithm: CalendarFixed, calendar: c, requests: uint64(requests), burst: uint64(requests), highest: uint64(requests)}, nil
}

// StartingOn returns a calendar window whose periods begin at midnight in a zone, on a day of the week (1 is Monday)
// or of the month. In a month that lacks the day, the period begins on the last day. Days and years need day 1.
func (p Params) StartingOn(day int, zone *Zone) (Params, error) {
	switch last := p.calendar.LastStartDay(); {
	case p.algorithm != CalendarFixed:
		return Params{}, errors.New("timeZone and startDay belong to a rate per Day, Week, Month or Year: remove them, or use one of these")
	case day != 1 && last == 1:
		return Params{}, fmt.Errorf("startDay belongs to a rate per Week or Month, not per %s: remove it", p.calendar)
	case day < 1 || day > last:
		return Params{}, fmt.Errorf("startDay is %d: use 1 to %d with per: %s", day, last, p.calendar)
	}
	p.daysLate = uint8(day - 1)
	p.zone = zone
	return p, nil
}

// With returns a fixed window with another number of tokens and another start day. It ignores a value that is not valid for p,
// and returns other algorithms as they are.
func (p Params) With(requests limit.Amount, startDay int) Params {
	if p.IsFixed() && requests >= 1 && requests <= MaxFixedRequests {
		p.requests = uint64(requests)
		p.burst = uint64(requests)
		if !p.ChargesAlways() {
			p.highest = p.burst
		}
	}
	if startDay >= 1 && startDay <= p.calendar.LastStartDay() {
		p.daysLate = uint8(startDay - 1)
	}
	return p
}

// SamePeriods reports whether the periods of two rates have the same length and begin at the same times.
func (p *Params) SamePeriods(o *Params) bool {
	return p.per == o.per && p.calendar == o.calendar && p.daysLate == o.daysLate && p.Zone() == o.Zone()
}

// Part returns a token bucket with 1/n of the rate and of the burst, and at least one token.
func (p *Params) Part(n limit.Amount) Params {
	per := limit.Span(min(float64(p.Per())*float64(n), float64(MaxPer)))
	part, err := newBucket(p.Requests(), per, max(1, p.Burst()/n))
	if err != nil { // the bucket would need over 100 years to fill: allow one token in the longest time
		part, _ = newBucket(1, MaxPer, 1)
	}
	if p.ChargesAlways() {
		return part.ChargeAlways()
	}
	return part
}

func checkRate(requests, maxRequests limit.Amount, per limit.Span) error {
	if requests < 1 || requests > maxRequests {
		return fmt.Errorf("requests is %d: use 1 to %d", requests, maxRequests)
	}
	if per < MinPer || per > MaxPer {
		return fmt.Errorf("per is %v: use 1ms to 8784h", per.Duration())
	}
	return nil
}

// ChargeAlways returns p for costs that are known only after the work: Take charges the whole
// cost, also if it denies. It admits while one token is left.
func (p Params) ChargeAlways() Params {
	p.highest = 0
	return p
}

// ChargeWhenAdmitted undoes ChargeAlways.
func (p Params) ChargeWhenAdmitted() Params {
	p.highest = p.burst
	return p
}

// ChargesAlways reports whether ChargeAlways made p.
func (p *Params) ChargesAlways() bool { return p.highest == 0 }

// Algorithm returns the algorithm of p.
func (p *Params) Algorithm() Algorithm { return p.algorithm }

// Requests returns the number of tokens granted in each Per.
func (p *Params) Requests() limit.Amount { return limit.Amount(p.requests) }

// Burst returns the highest cost of a single request.
func (p *Params) Burst() limit.Amount { return limit.Amount(p.burst) }

// Per returns the time for Requests tokens. For a calendar period it is the usual length: 1, 7,
// 30 or 365 days.
func (p *Params) Per() limit.Span {
	if p.algorithm == CalendarFixed {
		return p.calendar.Nominal()
	}
	return limit.Span(p.per)
}

// Calendar returns the calendar period, or 0 if p has none.
func (p *Params) Calendar() Calendar { return p.calendar }

// StartDay returns the day of the week or month on which a calendar period begins, from 1.
func (p *Params) StartDay() int { return int(p.daysLate) + 1 }

// Zone returns the time zone of a calendar period, or nil for UTC.
func (p *Params) Zone() *Zone { return p.zone }

// Slides reports whether the algorithm is Sliding or Strict.
func (p *Params) Slides() bool { return p.algorithm == Sliding || p.algorithm == Strict }

// IsFixed reports whether the algorithm is Fixed or CalendarFixed.
func (p *Params) IsFixed() bool { return p.algorithm == Fixed || p.algorithm == CalendarFixed }
