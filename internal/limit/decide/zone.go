package decide

import (
	"math"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Zone is a time zone for calendar windows. It is immutable, and nil means UTC. Params compare zones by their
// address, so make one Zone for each name.
//
// It has a table of all offsets until limit.Never. For dates after the last entry of its database, a time.Location
// would parse a rule at each call.
type Zone struct {
	name    string
	offsets []zoneOffset // the last one begins at limit.Never

	// index has the position in offsets for every 417 days.
	index [math.MaxInt64>>zoneIndexShift + 1]uint16
}

const zoneIndexShift = 55

// zoneOffset is a time in which the clocks of a zone are not changed.
type zoneOffset struct {
	from   limit.Instant
	offset limit.Span    // from UTC
	shown  limit.Instant // the latest local time before from
}

// NewZone returns the zone of a location.
func NewZone(location *time.Location) *Zone {
	z := &Zone{name: location.String()}
	for at := limit.Instant(0); at != limit.Never; {
		t := at.Time().In(location)
		_, seconds := t.Zone()
		z.add(at, limit.Span(seconds)*limit.Second)
		_, end := t.ZoneBounds()
		if end.IsZero() {
			break
		}
		if !end.After(t) { // ZoneBounds ends a leap year one day early
			end = t.Add(24 * time.Hour)
		}
		at = limit.InstantOf(end)
	}
	z.offsets = append(z.offsets, zoneOffset{from: limit.Never})
	position := uint16(0)
	for i := range z.index {
		for z.offsets[position+1].from <= limit.Instant(i)<<zoneIndexShift {
			position++
		}
		z.index[i] = position
	}
	return z
}

func (z *Zone) add(from limit.Instant, offset limit.Span) {
	next := zoneOffset{from: from, offset: offset}
	if len(z.offsets) > 0 {
		last := &z.offsets[len(z.offsets)-1]
		if last.offset == offset {
			return
		}
		next.shown = max(last.shown, from.Add(last.offset-1))
	}
	z.offsets = append(z.offsets, next)
}

// Name returns the name of the zone, or "" for nil.
func (z *Zone) Name() string {
	if z == nil {
		return ""
	}
	return z.name
}

// find returns the position of the offset at an instant, which is not negative.
func (z *Zone) find(now limit.Instant) int {
	i := int(z.index[now>>zoneIndexShift])
	for i+2 < len(z.offsets) && z.offsets[i+1].from <= now {
		i++
	}
	return i
}

// Local returns the latest time that the clocks of the zone have shown by now, as if it were a time of UTC. It
// stands still while they repeat an hour, so a day never begins twice.
func (z *Zone) Local(now limit.Instant) limit.Instant {
	if z == nil {
		return now
	}
	o := &z.offsets[z.find(now)]
	return max(o.shown, now.Add(o.offset))
}

// instant returns when the clocks of the zone first reach a local time, or jump over it.
func (z *Zone) instant(local limit.Instant) limit.Instant {
	if local == limit.Never {
		return limit.Never
	}
	for i := z.find(max(0, local.Add(-limit.Day))); i+1 < len(z.offsets); i++ { // each offset is less than a day
		if at := max(z.offsets[i].from, local.Add(-z.offsets[i].offset)); at < z.offsets[i+1].from {
			return at
		}
	}
	return limit.Never
}
