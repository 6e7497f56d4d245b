package page

import (
	"encoding/json"
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
)

// formats are the functions of the template.
var formats = template.FuncMap{
	"number": number, "percent": percent, "step": step, "period": period, "join": strings.Join,
	"int64": func(n int) int64 { return int64(n) },
	"minus": func(a, b int64) int64 { return a - b },
	"json": func(value any) (string, error) {
		text, err := json.Marshal(value)
		return string(text), err
	},
	"others": func(l replay.Limit) int64 { return l.DeniedClients - int64(len(l.MostDenied)) },
}

// number returns a count with commas between thousands.
func number(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// percent returns a part of a whole. Only nothing is 0 %, and only everything is 100 %.
func percent(part, whole int64) string {
	p := 100 * float64(part) / float64(max(1, whole))
	switch {
	case part == 0 || part == whole:
		return fmt.Sprintf("%.0f\u00a0%%", p)
	case p < 0.01:
		return "<\u00a00.01\u00a0%"
	case p < 1:
		return fmt.Sprintf("%.2f\u00a0%%", p)
	}
	return fmt.Sprintf("%.1f\u00a0%%", min(p, 99.9))
}

// step returns the length of a step, to follow the word "per".
func step(seconds int64) string {
	n := seconds
	unit := "second"
	for _, larger := range []struct {
		name    string
		seconds int64
	}{{"minute", 60}, {"hour", 60 * 60}, {"day", 24 * 60 * 60}} {
		if seconds%larger.seconds == 0 {
			n = seconds / larger.seconds
			unit = larger.name
		}
	}
	if n == 1 {
		return unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}

// period returns two times in UTC. It repeats neither the date nor the time.
func period(first, last time.Time) string {
	from, to := first.UTC().Format(time.DateTime), last.UTC().Format(time.DateTime)
	switch date := len(time.DateOnly) + 1; {
	case from == to:
		return from
	case from[:date] == to[:date]:
		return from + " to " + to[date:]
	}
	return from + " to " + to
}
