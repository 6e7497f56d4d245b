package accesslog

import (
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// minUnix and maxUnix are the seconds of 1990 and 2200. A time outside of them is a mistake.
	minUnix, maxUnix = 631152000, 7258118400

	// maxDuration is longer than any request.
	maxDuration = 366 * limit.Day

	localLayout  = "02/Jan/2006:15:04:05 -0700"
	kibanaLayout = "Jan 2, 2006 @ 15:04:05"
)

// number parses up to 18 digits.
func number(text string) (n int64, ok bool) {
	if text == "" || len(text) > 18 {
		return 0, false
	}
	for i := range len(text) {
		if !isDigit(text[i]) {
			return 0, false
		}
		n = 10*n + int64(text[i]-'0')
	}
	return n, true
}

// fraction parses the digits after a decimal point, and returns billionths.
func fraction(text string) (billionths int64, rest string) {
	const digits = 9
	i := 0
	for ; i < len(text) && isDigit(text[i]); i++ {
		if i < digits {
			billionths = 10*billionths + int64(text[i]-'0')
		}
	}
	for range digits - i {
		billionths *= 10
	}
	return billionths, text[i:]
}

// seconds parses a number of seconds such as 0.012 without rounding.
func seconds(text string) (limit.Span, bool) {
	whole, digits, _ := strings.Cut(text, ".")
	n, ok := number(whole)
	nanos, rest := fraction(digits)
	return limit.Span(n)*limit.Second + limit.Span(nanos), ok && rest == "" && n <= maxUnix
}

// clock parses times. It keeps the last minute, because most lines have the same one.
type clock struct {
	minute, zone []byte
	unix         int64
}

// setTime reads a time as in the common format or RFC 3339, with or without a fraction, or seconds since 1970.
func (f *fields) setTime(text string) error {
	layout := localLayout
	cut := len("02/Jan/2006:15:04:")
	if len(text) > 4 && text[4] == '-' {
		layout = time.RFC3339
		cut = len("2006-01-02T15:04:")
	} else if len(text) < 3 || text[2] != '/' {
		return f.setUnixTime(text)
	}
	if len(text) < cut+3 {
		return errTime
	}
	second, ok := number(text[cut : cut+2])
	nanos := int64(0)
	zone := text[cut+2:]
	f.whole = zone[0] != '.'
	if !f.whole {
		nanos, zone = fraction(zone[1:])
	}
	if !ok || second > 60 || !f.clock.set(layout, text[:cut], zone) {
		return errTime
	}
	f.time = limit.Instant((f.clock.unix+second)*int64(limit.Second) + nanos)
	return nil
}

// setLocalTime reads a time like setTime, but one without a zone.
func (f *fields) setLocalTime(text string) error {
	zone := " +0000"
	if hasShape(text, "0000-") {
		zone = "Z"
	}
	start := len(f.scratch)
	f.scratch = append(append(f.scratch, text...), zone...)
	f.local = true
	return f.setTime(view(f.scratch[start:]))
}

// setExportedTime reads a time like setTime, or as Grafana, Kibana and databases export it. Dates such as 03/02/2026 are
// ambiguous, so they are errors.
func (f *fields) setExportedTime(text string) error {
	start := len(f.scratch)
	if hasShape(text, "0000-00-00 00:") {
		clock, zone, _ := strings.Cut(text[len("2006-01-02 "):], " ")
		if zone == "UTC" {
			zone = "Z"
		}
		f.scratch = append(append(append(append(f.scratch, text[:len("2006-01-02")]...), 'T'), clock...), zone...)
		text = view(f.scratch[start:])
	} else if strings.Contains(text, " @ ") {
		t, err := time.Parse(kibanaLayout, text)
		if err != nil {
			return errTime
		}
		f.scratch = t.AppendFormat(f.scratch, "2006-01-02T15:04:05.000000000")
		text = view(f.scratch[start:])
	}
	set := f.setTime
	if hasShape(text, "0000-00-00T") && !strings.ContainsAny(text[len("2006-01-02T"):], "Z+-") {
		set = f.setLocalTime
	}
	if err := set(text); err != nil {
		return err
	}
	// An export of a log with whole seconds often adds .000 to each time.
	f.fractions = f.fractions || limit.Span(f.time)%limit.Second != 0
	f.whole = f.whole || !f.fractions
	return nil
}

// setUnixTime reads seconds, milliseconds, microseconds or nanoseconds since 1970. The number of digits tells which.
func (f *fields) setUnixTime(text string) error {
	since, ok := seconds(text)
	whole, _, dot := strings.Cut(text, ".")
	if len(whole) == 13 || len(whole) == 16 || len(whole) == 19 {
		nanos, rest := fraction(whole[10:])
		since, ok = seconds(whole[:10])
		since += limit.Span(nanos)
		ok = ok && rest == ""
		dot = true
	}
	if !ok || since < minUnix*limit.Second {
		return errTime
	}
	f.time = limit.Instant(since)
	f.whole = !dot
	return nil
}

// set moves the clock to a minute, and reports whether that is valid.
func (c *clock) set(layout, minute, zone string) bool {
	if string(c.minute) == minute && string(c.zone) == zone {
		return true
	}
	if layout == time.RFC3339 && len(zone) == len("+0100") {
		layout = "2006-01-02T15:04:05-0700"
	} else if layout == time.RFC3339 && len(zone) == len("+01") {
		layout = "2006-01-02T15:04:05-07"
	}
	var room [64]byte
	t, err := time.ParseInLocation(layout, view(append(append(append(room[:0], minute...), "00"...), zone...)), time.UTC)
	if err != nil || t.Unix() < minUnix || t.Unix() > maxUnix {
		return false
	}
	c.minute = append(c.minute[:0], minute...)
	c.zone = append(c.zone[:0], zone...)
	c.unix = t.Unix()
	return true
}

// milliseconds parses a whole number of them.
func milliseconds(text string) (limit.Span, bool) {
	n, ok := number(text)
	return limit.Span(n) * limit.Millisecond, ok && n <= int64(maxDuration/limit.Millisecond)
}

// setDuration takes the results of a function that parses a duration.
func (f *fields) setDuration(d limit.Span, ok bool) {
	if ok && 0 <= d && d <= maxDuration {
		f.duration = d
		f.timed = true
	}
}
