package denial

import (
	"errors"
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
		{"a rotated log before a restart", []string{whole, "b denied 20, b stopped 21, b starting 22"}, "the log of b lacks its start"},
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

func TestGapsThatOtherMembersReveal(t *testing.T) {
	line := func(clock, rest string) string {
		return fmt.Sprintf("time=%sT%s:00Z level=INFO msg=%s\n", noon.Format(time.DateOnly), clock, rest)
	}
	sees := func(clock, state string) string {
		return line(clock, `"pool changed" self=a:1 members="[{Name:b Address:b:1 State:`+state+` Zone: Guest:false}]" node=a`)
	}
	ofA := line("09:00", "starting node=a") + sees("09:01", "Alive")
	ofBoth := ofA + line("09:00", "starting node=b")
	inJSON := `{"time":"` + noon.Add(time.Minute).Format(time.RFC3339) + `","msg":"pool changed","node":"a","self":"a:1",` +
		`"members":[{"Name":"b","Address":"b:1","State":2,"Guest":false}]}`
	for name, c := range map[string]struct{ log, want string }{
		"whole logs":                     {ofBoth, ""},
		"a missing pod":                  {ofA, "b was in the pool"},
		"a pod that left earlier":        {ofA + sees("10:00", "Unreachable"), ""},
		"a crash":                        {ofBoth + sees("12:30", "Unreachable"), "b left the pool"},
		"a restart without its log":      {ofBoth + line("10:00", "stopped node=b") + sees("10:00", "Unreachable") + sees("10:02", "Alive"), "b was in the pool"},
		"a pod without a log of denials": {ofA + line("09:00", "starting denial_log=false node=b"), "b ran without"},
		"the same before a restart":      {ofA + line("09:00", "starting denial_log=false node=b") + line("10:00", "starting node=b"), ""},
		"a crash in JSON":                {ofBoth + inJSON, "b left the pool"},
		"a later crash and a new pod":    {ofBoth + sees("15:00", "Unreachable") + line("15:01", "starting node=c"), ""},
		"a rollout":                      {ofBoth + line("12:29", "starting node=c") + line("12:30", "stopped node=b") + sees("12:30", "Unreachable"), ""},
	} {
		coverage := NewCoverage()
		s := Scanner{Found: func(e Entry) { coverage.Add(Source{}, e) }, Damaged: func(_ int, err error) { t.Error(err) }}
		for text := range strings.SplitSeq(c.log, "\n") {
			s.Line(text)
		}
		got := coverage.Gaps(noon, noon.Add(time.Hour), time.Time.String)
		if len(got) != min(1, len(c.want)) || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAnExportWithFurtherPagesIsReported(t *testing.T) {
	const events = `[{"message":"level=INFO msg=ready"}]`
	for export, want := range map[string]error{
		`{"events":` + events + `,"NextToken":"a"}`:            errPaged,
		`{"hits":{"total":{"value":2},"hits":` + events + `}}`: errPaged,
		`{"hits":{"total":{"value":1},"hits":` + events + `}}`: nil,
	} {
		var got error
		s := Scanner{Found: func(Entry) {}, Damaged: func(_ int, err error) { got = err }}
		s.Line(export)
		if !errors.Is(got, want) {
			t.Errorf("%s: %v, want %v", export, got, want)
		}
	}
}
