package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// parseTime reads --at. A time without a zone has that of now, and one without a day or a year is the latest such time. IsDay
// means that the result is the beginning of a whole day.
func parseTime(text string, now time.Time) (_ time.Time, isDay bool, _ error) {
	trimmed := strings.TrimSpace(dateHeader.ReplaceAllString(text, ""))
	if t, ok := parseInstant(strings.ToLower(trimmed), now); ok {
		return t, false, nil
	}
	rest, zone := cutZone(clockWords.Replace(trimmed), now)
	now = now.In(zone)
	rest, clock, hasClock := cutClock(strings.ToLower(rest))
	rest = strings.Join(strings.Fields(fillers.ReplaceAllString(rest, "$1 ")), " ")
	day, ok := parseDay(rest, now)
	if !ok || rest == "" && !hasClock || clockRange.MatchString(text) {
		return time.Time{}, false, fmt.Errorf("--at %q: write yesterday, '2h ago', a day such as 2026-03-02, "+
			"or a time such as 14:05, 'March 2 2pm' or 2026-03-02T14:05+01:00", text)
	}
	t := time.Date(day.Year(), day.Month(), day.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), zone)
	if rest == "" && t.After(now) {
		t = t.AddDate(0, 0, -1)
	}
	return t, !hasClock, nil
}

var (
	clockWords  = strings.NewReplacer("noon", "12:00", "a.m.", "am", "p.m.", "pm")
	dateHeader  = regexp.MustCompile(`(?i)^[<\s]*date:|[\[\]]`)
	fillers     = regexp.MustCompile(`(\d)(?:st|nd|rd|th)\b|\b(?:at|on|of|last|around)\b|[,@]`)
	unixTime    = regexp.MustCompile(`^@?(\d{10})(\.\d+|\d{3}|\d{6}|\d{9})?$`)
	unitWord    = regexp.MustCompile(`\s*(?:(h)(?:ours?|rs?)|(m)in(?:ute)?s?|(s)ec(?:ond)?s?)\b`)
	article     = regexp.MustCompile(`^an? `)
	daysAgo     = regexp.MustCompile(`^(\d{1,4}) ?d(?:ays?)? ago$`)
	clockTime   = regexp.MustCompile(`(^|\s|\dt|\d{4}:)(\d\d?(?:(?::\d\d){1,2}(?:[.,]\d+)?(?: ?[ap]m)?| ?[ap]m))\b`)
	zoneOffset  = regexp.MustCompile(`(?i)(:\d\d(?:[.,]\d+)?|[ap]m) ?(?:z|(?:utc|gmt)?([+-])([01]?\d):?([0-5]\d)?)\b(?: \(.*\)| [a-z]{3,4}$)?`)
	clockRange  = regexp.MustCompile(`(^|\s)\d\d?:\d\d ?-\d\d?:\d\d$`) // looks like a time with an offset
	weekdayWord = regexp.MustCompile(`^(mon|tues?|wed(nes)?|thu(rs)?|fri|sat(ur)?|sun)(day)?\b ?`)
)

// parseInstant reads "now", a Unix time, and a duration before now.
func parseInstant(text string, now time.Time) (time.Time, bool) {
	if text == "now" {
		return now, true
	}
	if m := unixTime.FindStringSubmatch(text); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64) // it has ten digits
		return time.Unix(seconds, 0).In(now.Location()), true
	}
	length, isPast := strings.CutSuffix(text, "ago")
	if !isPast {
		length, isPast = strings.CutPrefix(strings.TrimPrefix(text, "now"), "-")
	}
	length = unitWord.ReplaceAllString(article.ReplaceAllString(length, "1"), "$1$2$3")
	d, err := time.ParseDuration(strings.ReplaceAll(length, " ", ""))
	return now.Add(-d), isPast && err == nil && d >= 0
}

// zoneHours has the common abbreviations that mean only one zone. CST and IST mean several.
var zoneHours = map[string]int{
	"UTC": 0, "GMT": 0, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "AEST": 10, "AEDT": 11,
	"EST": -5, "EDT": -4, "CDT": -5, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7,
}

// cutZone removes an offset after the time of day, or the name of a zone.
func cutZone(text string, now time.Time) (rest string, _ *time.Location) {
	if m := zoneOffset.FindStringSubmatch(text); m != nil {
		rest = strings.Replace(text, m[0], m[1], 1)
		offset, _ := time.ParseDuration(m[2] + "0" + m[3] + "h0" + m[4] + "m") // the pattern has checked it
		if offset == 0 {
			return rest, time.UTC
		}
		return rest, time.FixedZone("", int(offset.Seconds()))
	}
	words := strings.Fields(text)
	for i, word := range words {
		if zone := zoneNamed(word, now); zone != nil {
			return strings.Join(slices.Delete(words, i, i+1), " "), zone
		}
	}
	return text, now.Location()
}

// zoneNamed returns the zone with an abbreviation, or with a name such as Europe/Berlin. It returns nil for any other word.
func zoneNamed(word string, now time.Time) *time.Location {
	upper := strings.ToUpper(word)
	if own, offset := now.Zone(); upper == own {
		return time.FixedZone(own, offset)
	}
	if hours, ok := zoneHours[upper]; ok {
		return time.FixedZone(upper, hours*int(time.Hour/time.Second))
	}
	if zone, err := time.LoadLocation(word); err == nil {
		return zone
	}
	return nil
}

// cutClock removes the time of day from a text in lower case.
func cutClock(text string) (rest string, clock time.Time, ok bool) {
	m := clockTime.FindStringSubmatch(text)
	if m == nil {
		return text, clock, false
	}
	for _, layout := range []string{"15:04:05", "15:04", "3:04:05pm", "3:04pm", "3pm"} {
		if t, err := time.Parse(layout, strings.ReplaceAll(m[2], " ", "")); err == nil {
			return strings.Replace(text, m[0], strings.TrimRight(m[1], "t:")+" ", 1), t, true
		}
	}
	return text, clock, false
}

// parseDay returns a time on the day that a text names. Dates such as 03/02/2026 are ambiguous, so it refuses them.
func parseDay(text string, now time.Time) (time.Time, bool) {
	switch text {
	case "", "today":
		return now, true
	case "yesterday":
		return now.AddDate(0, 0, -1), true
	}
	if m := daysAgo.FindStringSubmatch(text); m != nil {
		days, _ := strconv.Atoi(m[1]) // the pattern has checked it
		return now.AddDate(0, 0, -days), true
	}
	date := weekdayWord.ReplaceAllString(text, "")
	if date == "" {
		day := now.AddDate(0, 0, -1)
		for !strings.EqualFold(day.Format("Mon"), text[:3]) {
			day = day.AddDate(0, 0, -1)
		}
		return day, true
	}
	for _, layout := range []string{"2006-1-2", "2006/1/2", "2.1.2006", "2/Jan/2006", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006"} {
		if day, err := time.Parse(layout, date); err == nil {
			return day, true
		}
		for _, year := range []int{now.Year(), now.Year() - 1} {
			day, err := time.ParseInLocation(layout, fmt.Sprint(date, " ", year), now.Location())
			if err == nil && !day.After(now) {
				return day, true
			}
		}
	}
	return time.Time{}, false
}
