package main

import (
	"testing"
	"time"
)

var sundayNight = time.Date(2026, time.March, 1, 0, 30, 0, 0, time.FixedZone("", 3600))

func TestParseTime(t *testing.T) {
	for want, texts := range map[string][]string{
		"2026-02-28T00:00:00+01:00": {"Yesterday", "Saturday", "last sat", "1 day ago", "Feb 28", "28th of February"},
		"2026-03-01T00:00:00+01:00": {"today", "2026/3/1", "01.03.2026", "March 1, 2026"},
		"2025-12-24T00:00:00+01:00": {"2025-12-24", "Dec 24"},
		"2026-03-01T00:30:00+01:00": {"now", "0:30", "12:30am", "1772321400", "1772321400123"},
		"2026-02-28T23:30:00+01:00": {"1h ago", "an hour ago", "60 minutes ago", "-1h", "now-1h", "23:30"},
		"2026-02-28T12:00:00+01:00": {"noon", "yesterday at noon"},
		"2026-02-28T14:00:00+01:00": {"14:00", "2pm", "2 p.m.", "yesterday 14:00", "2 PM yesterday", "2026-02-28 14:00", "Feb 28 14:00 CET", "14:00 UTC+1"},
		"2026-01-05T14:05:06Z": {
			"2026-01-05 14:05:06 UTC", "2026-01-05T14:05:06.789Z", "Mon, 05 Jan 2026 14:05:06 GMT", "< date: Mon, 05 Jan 2026 14:05:06 GMT\r",
			"Mon Jan  5 14:05:06 UTC 2026", "[05/Jan/2026:14:05:06 +0000]", "2026-01-05 14:05:06.1 +0000 UTC", "Jan 5, 2026 @ 14:05:06.000 utc",
		},
		"2026-01-05T14:05:06-08:00": {"2026-01-05 14:05:06 -0800", "Jan 5 2:05:06 pm PST", "Mon Jan 05 2026 14:05:06 GMT-0800 (Pacific Standard Time)"},
		"2026-01-05T14:05:00+05:30": {"2026-01-05T14:05+05:30", "2026-01-05 14:05 Asia/Kolkata"},
	} {
		for _, text := range texts {
			got, isDay, err := parseTime(text, sundayNight)
			if err != nil || got.Format(time.RFC3339) != want || isDay != (got.Format(time.TimeOnly) == "00:00:00") {
				t.Errorf("%s: %v, %t, %v; want %s", text, got, isDay, err, want)
			}
		}
	}
}

func TestParseTimeDoesNotGuess(t *testing.T) {
	for _, text := range []string{"03/02/2026", "14:05 IST", "25:00", "2026-02-30", "14", "2h", "UTC", "yesterday afternoon", "13pm", "14:00-15:00", " "} {
		if got, _, err := parseTime(text, sundayNight); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func FuzzParseTime(f *testing.F) {
	f.Add("yesterday 2:05pm +01:00")
	f.Fuzz(func(t *testing.T, text string) {
		got, _, err := parseTime(text, sundayNight)
		if err != nil || got.Year() < 2000 {
			return
		}
		if again, _, err := parseTime(got.Format(time.RFC3339Nano), sundayNight); err != nil || !again.Equal(got) {
			t.Errorf("%q is %v, which is read as %v, %v", text, got, again, err)
		}
	})
}
