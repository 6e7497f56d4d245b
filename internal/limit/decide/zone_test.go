package decide_test

import (
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

var zoneNames = []string{
	"America/Los_Angeles", "Europe/Berlin", "Asia/Kolkata", "Asia/Kathmandu", "Australia/Lord_Howe", "Pacific/Chatham", "America/Havana",
	"America/Santiago", "America/St_Johns", "Pacific/Apia", "Pacific/Kiritimati", "Africa/Casablanca", "Etc/GMT+12", "UTC",
}

func location(name string) *time.Location {
	l, err := time.LoadLocation(name)
	if err != nil {
		panic(err)
	}
	return l
}

var zones = sync.OnceValue(func() map[string]*decide.Zone {
	all := map[string]*decide.Zone{}
	for _, name := range zoneNames {
		all[name] = decide.NewZone(location(name))
	}
	return all
})

func zone(name string) *decide.Zone { return zones()[name] }

func instant(t *testing.T, text string) limit.Instant {
	t.Helper()
	at, err := time.Parse("2006-01-02 15:04 -0700", text)
	if err != nil {
		t.Fatal(err)
	}
	return limit.InstantOf(at)
}

func TestPeriodsInAZone(t *testing.T) {
	for _, c := range []struct {
		name, zone  string
		per         decide.Calendar
		day         int
		from, until string
	}{
		{"a day of 23 hours", "America/Los_Angeles", decide.Day, 1, "2025-03-09 00:00 -0800", "2025-03-10 00:00 -0700"},
		{"a day of 25 hours", "America/Los_Angeles", decide.Day, 1, "2025-11-02 00:00 -0700", "2025-11-03 00:00 -0800"},
		{"a day of 23.5 hours", "Australia/Lord_Howe", decide.Day, 1, "2025-10-05 00:00 +1030", "2025-10-06 00:00 +1100"},
		{"an offset of 45 minutes", "Asia/Kathmandu", decide.Day, 1, "2025-06-01 00:00 +0545", "2025-06-02 00:00 +0545"},
		{"a missing midnight", "America/Havana", decide.Day, 1, "2025-03-09 01:00 -0400", "2025-03-10 00:00 -0400"},
		{"a repeated midnight", "America/Havana", decide.Day, 1, "2024-11-03 00:00 -0400", "2024-11-04 00:00 -0500"},
		{"clocks go back at midnight", "America/Santiago", decide.Day, 1, "2024-04-06 00:00 -0300", "2024-04-07 00:00 -0400"},
		{"clocks go back into yesterday", "America/St_Johns", decide.Day, 1, "2010-11-07 00:00 -0230", "2010-11-08 00:00 -0330"},
		{"before a missing day", "Pacific/Apia", decide.Day, 1, "2011-12-29 00:00 -1000", "2011-12-31 00:00 +1400"},
		{"a week from Sunday", "Europe/Berlin", decide.Week, 7, "2025-03-30 00:00 +0100", "2025-04-06 00:00 +0200"},
		{"a month from day 15", "Europe/Berlin", decide.Month, 15, "2025-12-15 00:00 +0100", "2026-01-15 00:00 +0100"},
		{"day 31 before February", "", decide.Month, 31, "2025-01-31 00:00 +0000", "2025-02-28 00:00 +0000"},
		{"day 31 after February", "", decide.Month, 31, "2025-02-28 00:00 +0000", "2025-03-31 00:00 +0000"},
		{"day 30 in a leap year", "Asia/Kolkata", decide.Month, 30, "2028-02-29 00:00 +0530", "2028-03-30 00:00 +0530"},
		{"a leap year beyond the database", "Europe/Berlin", decide.Year, 1, "2096-01-01 00:00 +0100", "2097-01-01 00:00 +0100"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := must(calendar(1, c.per).StartingOn(c.day, zone(c.zone)))
			from := instant(t, c.from)
			until := instant(t, c.until)
			if got := p.WindowEnd(from - 1); got != from {
				t.Errorf("the period begins at %v, want %v", got.Time(), from.Time())
			}
			state, _ := p.Take(decide.State{}, from, 1)
			for now := from; now < until; now = now.Add(10 * limit.Minute) {
				end := p.WindowEnd(now)
				retry := p.RetryAfter(state, now, 1)
				if end != until || now.Add(retry) != until {
					t.Fatalf("at %v the period ends at %v, and the retry is in %v, want %v", now.Time(), end.Time(), retry.Duration(), until.Time())
				}
			}
			if before, after := p.Used(state, until-1), p.Used(state, until); before != 1 || after != 0 {
				t.Errorf("%d tokens are used just before the end and %d at it, want 1 and 0", before, after)
			}
		})
	}
}

// The model walks through the days with package time, until one begins a period.
func TestPeriodsAgreeWithPackageTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(zoneNames).Draw(t, "zone")
		per := decide.Calendar(rapid.IntRange(1, 4).Draw(t, "per"))
		day := rapid.IntRange(1, map[decide.Calendar]int{decide.Day: 1, decide.Week: 7, decide.Month: 31, decide.Year: 1}[per]).Draw(t, "day")
		now := start.Add(limit.Span(rapid.IntRange(0, 230*365).Draw(t, "days"))*limit.Day + limit.Span(rapid.IntRange(0, 24*60).Draw(t, "minutes"))*limit.Minute)
		in := location(name)
		dateAt := func(at limit.Instant) time.Time {
			year, month, day := at.Time().In(in).Date()
			return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
		}
		begins := func(d time.Time) bool {
			switch per {
			case decide.Week:
				return int(d.Weekday()) == day%7
			case decide.Month:
				return d.Day() == day || d.Day() < day && d.AddDate(0, 0, 1).Day() == 1
			}
			return per == decide.Day || d.YearDay() == 1
		}
		want := dateAt(now).AddDate(0, 0, 1)
		for !begins(want) {
			want = want.AddDate(0, 0, 1)
		}
		p := must(calendar(1, per).StartingOn(day, zone(name)))
		if end := p.WindowEnd(now); !dateAt(end).Equal(want) || !dateAt(end-1).Before(want) {
			t.Fatalf("at %v the period ends at %v, want the beginning of %v", now.Time().In(in), end.Time().In(in), want.Format(time.DateOnly))
		}
	})
}

// Tokens that are in use at a change of the zone or day stay so until the new period ends.
func TestAnotherZoneOrDayKeepsUsedTokens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		month := func(label string) decide.Params {
			in := zone(rapid.SampledFrom(zoneNames).Draw(t, label+" zone"))
			return must(calendar(10, decide.Month).StartingOn(rapid.IntRange(1, 31).Draw(t, label+" day"), in))
		}
		from, to := month("old"), month("new")
		now := start.Add(limit.Span(rapid.IntRange(0, 400*24).Draw(t, "hours")) * limit.Hour)
		state := decide.Rescale(from.Debit(decide.State{}, now, 7), now, &from, &to)
		end := to.WindowEnd(now)
		if before, after := to.Used(state, end-1), to.Used(state, end); before != 7 || after != 0 {
			t.Fatalf("%d tokens are used just before the new period ends and %d at its end, want 7 and 0", before, after)
		}
	})
}
