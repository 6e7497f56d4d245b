package denial

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// gapsOf returns the gaps in the hour after noon. Each file has lines such as "a starting -5", with minutes after noon.
func gapsOf(t *testing.T, files ...string) string {
	t.Helper()
	c := NewCoverage()
	for i, file := range files {
		for line := range strings.SplitSeq(file, ", ") {
			var node, message string
			var minutes time.Duration
			if _, err := fmt.Sscan(line, &node, &message, &minutes); err != nil {
				t.Fatal(err)
			}
			c.Add(Source{File: fmt.Sprint("file", i)}, Entry{
				Message: strings.ReplaceAll(message, "_", " "), Time: noon.Add(minutes * time.Minute),
				Fields: map[string]string{"node": node, "self": node, "expected": "2"},
			})
		}
	}
	return strings.Join(c.Gaps(noon, noon.Add(time.Hour), func(t time.Time) string { return t.Format("15:04") }), "\n")
}

func TestGaps(t *testing.T) {
	const whole = "a starting -100, a denied 5"
	for _, c := range []struct {
		name  string
		files []string
		want  string
	}{
		{"whole logs", []string{whole, "b starting -100, b pool_changed -99"}, ""},
		{"an export of some hours", []string{"a denied -5, b denied 20, a denied 30"}, ""},
		{"a rollout", []string{whole + ", a stopped 11", "b starting 10"}, ""},
		{"a rollout of a StatefulSet, twice in the input", []string{whole + ", a stopped 10, a starting 11", "a stopped 10, a starting 11"}, ""},
		{"a crash on another day", []string{whole + ", a starting 2000"}, ""},
		{"a crash", []string{whole + ", a starting 10"}, "a crashed before 12:10"},
		{"a pod that started later", []string{whole, "b starting 600"}, "b started only at 22:00"},
		{"two new pods and one old", []string{whole + ", a stopped 11", "b starting 10", "c starting 12"}, "c started only at 12:12"},
		{"a pod without a successor", []string{whole + ", a stopped 10"}, "a stopped at 12:10"},
		{"a rotated log", []string{whole, "b denied 20"}, "the log of b lacks its start, and begins at 12:20"},
		{"a rotated log after another pod's", []string{whole + ", b denied 20"}, "the log of b lacks its start"},
		{"a missing pod", []string{whole + ", a pool_changed -99"}, "the pool had 2 enforcers, but the logs are from 1"},
		{"the tail of kubectl", []string{strings.Repeat("b denied -5, ", 10) + whole}, "add --tail=-1"},
		{"the limit of an export", []string{strings.Repeat("a denied -5, ", 99) + "a denied 5"}, "exactly 100 lines"},
	} {
		got := gapsOf(t, c.files...)
		if !strings.Contains(got, c.want) || strings.Contains(got, "\n") || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
