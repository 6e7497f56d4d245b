package plugin

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// testFailure describes the request that got an unexpected answer.
type testFailure struct {
	Number   int       `json:"number"` // within its step, from 1
	Repeat   int       `json:"repeat"`
	Time     time.Time `json:"time"`
	Request  string    `json:"request"`
	Expected string    `json:"expected"`
	Got      string    `json:"got"`
	Limits   []string  `json:"limits"`
}

func (s *suite) describe(f *testfile.Failure) *testFailure {
	out := &testFailure{
		Number: f.Number, Repeat: f.Step.Repeat, Time: f.Time,
		Request: testRequestText(f.Step.Request), Expected: f.Step.Expect.Written, Got: testAnswerText(&f.Got), Limits: []string{},
	}
	for i := range f.Got.Counts {
		c := &f.Got.Counts[i]
		text := c.Limit + ": " + testCountText(&c.Balance)
		l := s.snapshot.Limit(policy.Name{Namespace: c.Quota.Namespace, Policy: c.Quota.Policy, Limit: c.Quota.Limit})
		if _, waits := s.snapshot.Queues[l.ID]; waits && f.Step.Request.MaxWait == 0 {
			text += "; the request did not wait, because it has no maxWait"
		}
		out.Limits = append(out.Limits, text)
	}
	return out
}

func testRequestText(r *testfile.Request) string {
	f := &r.Fields
	parts := []string{domainText(r.Domain)}
	if f.Method != "" {
		parts = []string{fmt.Sprintf("%s %s%.200s from %s", f.Method, f.Host, f.Path, f.Source.Address), parts[0]}
	}
	add := func(name string, value any) {
		text, _ := json.Marshal(value) // it came from JSON, or has only strings
		parts = append(parts, fmt.Sprintf("%s %.200s", name, text))
	}
	if f.Source.Principal != "" {
		add("principal", f.Source.Principal)
	}
	if len(f.Headers) > 0 {
		add("headers", f.Headers)
	}
	if len(f.JWT) > 0 {
		add("claims", f.JWT)
	}
	for _, d := range f.Descriptors {
		var entries []string
		for _, e := range d.Entries {
			entries = append(entries, e.Key+"="+e.Value)
		}
		parts = append(parts, fmt.Sprintf("descriptor %.200s", strings.Join(entries, ",")))
	}
	if f.Cost != nil {
		add("cost", *f.Cost)
	}
	if len(r.Body) > 0 {
		parts = append(parts, fmt.Sprintf("body %.200s", r.Body))
	}
	return strings.Join(parts, ", ")
}

// testAnswerText writes an answer with the fields of expect.
func testAnswerText(a *testfile.Answer) string {
	text := fmt.Sprintf("{outcome: %s, status: %d", a.Outcome, a.Status)
	if a.Limit != "" {
		text += ", limit: " + a.Limit
	}
	if a.RetryAfter > 0 {
		text += fmt.Sprint(", retryAfter: ", a.RetryAfter)
	}
	if a.Waited > 0 {
		text += fmt.Sprint(", waited: ", a.Waited)
	}
	if a.WouldDeny != nil {
		text += ", wouldDeny: [" + strings.Join(a.WouldDeny, ", ") + "]"
	}
	if a.EmptyKey != "" {
		text += ", emptyKey: true"
	}
	if !a.Limited {
		return text + "} no limit applied; kubectl sluice explain shows why"
	}
	return strings.TrimSpace(text + "} " + a.Reason)
}

func testCountText(b *request.Balance) string {
	switch {
	case b.Deny:
		return "an override denies this client"
	case b.Unlimited:
		return "this client is unlimited"
	case b.Quota.FairShare:
		return fmt.Sprintf("%d remaining, of %d that all clients share", b.Left, b.Quota.Burst)
	}
	text := fmt.Sprintf("%d of %d used, %d remaining", b.Used+b.Held, b.Quota.Burst, b.Left)
	if b.Left == 0 && b.Used+b.Held < b.Quota.Burst {
		text += " because of a ban"
	}
	return text
}

// text returns the lines that report a result.
func (r *testResult) text() string {
	if r.Result == testError {
		return testError + " " + strings.ReplaceAll(printableLines(r.Error), "\n", "\n  ") + "\n"
	}
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(printable(fmt.Sprintf(format, args...)) + "\n") }
	line("%s %s:%d: %s", r.Result, r.File, r.Line, r.Name)
	if f := r.Failure; f != nil {
		line("  request %d of %d, at %s", f.Number, f.Repeat, f.Time.Format(time.RFC3339Nano))
		line("  sent:     %s", f.Request)
		line("  expected: %s", f.Expected)
		line("  got:      %s", f.Got)
		for _, l := range f.Limits {
			line("  limit:    %s", l)
		}
	}
	for _, warning := range r.Warnings {
		line("  warning:  %s", warning)
	}
	return b.String()
}

// printableLines is printable for a text with several lines.
func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return strings.Join(lines, "\n")
}
