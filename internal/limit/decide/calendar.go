package decide

import (
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Calendar is a period of the calendar. The zero value means no period.
type Calendar uint8

// The calendar periods. By default, a week begins on Monday (ISO 8601).
const (
	Day Calendar = iota + 1
	Week
	Month
	Year

	// Never has a single period, which does not end. It counts credits, and no policy can name it.
	Never
)

// String returns the name of the period, as in a policy.
func (c Calendar) String() string {
	switch c {
	case Day:
		return "Day"
	case Week:
		return "Week"
	case Month:
		return "Month"
	case Year:
		return "Year"
	case Never:
		return "Never"
	}
	return ""
}

// Nominal returns the usual length of the period: 1, 7, 30 or 365 days. For Never, it is ten years: more than any other window.
func (c Calendar) Nominal() limit.Span {
	switch c {
	case Day:
		return limit.Day
	case Week:
		return 7 * limit.Day
	case Month:
		return 30 * limit.Day
	case Year:
		return 365 * limit.Day
	case Never:
		return 10 * 365 * limit.Day
	}
	return 0
}

// LastStartDay returns the highest day on which the period can begin.
func (c Calendar) LastStartDay() int {
	switch c {
	case Week:
		return 7
	case Month:
		return 31
	}
	return 1
}

// The epoch was a Thursday. Its week began three days earlier.
const daysBeforeEpoch = 3

// number returns the number of the period that contains a local time. Weeks and months begin daysLate days after their
// first day. The period of the epoch is 0.
func (c Calendar) number(local limit.Instant, daysLate int) int64 {
	days := int64(local) / int64(limit.Day)
	switch c {
	case Never:
		return 0
	case Day:
		return days
	case Week:
		return (days + daysBeforeEpoch - int64(daysLate)) / 7
	}
	year, month, day := local.Time().Date()
	if c == Year {
		return int64(year - 1970)
	}
	number := int64(year-1970)*12 + int64(month-time.January)
	if day <= daysLate && day < firstDay(year, month, daysLate) {
		return max(0, number-1)
	}
	return number
}

// start returns the local time at which a period begins, or the highest instant after the year 2261.
func (c Calendar) start(number int64, daysLate int) limit.Instant {
	const lastDay = int64(limit.Never) / int64(limit.Day)
	switch c {
	case Never:
		if number > 0 {
			return limit.Never
		}
		return 0
	case Day, Week:
		days := number
		if c == Week {
			days = min(number, lastDay)*7 - daysBeforeEpoch + int64(daysLate)
		}
		if days > lastDay {
			return limit.Never
		}
		return limit.Instant(days * int64(limit.Day))
	}
	const lastYear = 2262
	year := 1970 + int(min(number, lastYear))
	month := time.January
	if c == Month {
		year = 1970 + int(min(number/12, lastYear))
		month = time.January + time.Month(number%12)
	}
	return limit.InstantOf(time.Date(year, month, firstDay(year, month, daysLate), 0, 0, 0, 0, time.UTC))
}

// firstDay returns the day of a month on which its period begins.
func firstDay(year int, month time.Month, daysLate int) int {
	const shortestMonth = 28
	if daysLate < shortestMonth {
		return daysLate + 1
	}
	return min(daysLate+1, time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day())
}
