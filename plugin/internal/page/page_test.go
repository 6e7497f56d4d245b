package page

import (
	"errors"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
)

func written(t *testing.T, r *replay.Result) string {
	t.Helper()
	var out strings.Builder
	if err := Replay(r).Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// result has the text in every field that a log or a policy fills.
func result(text string) *replay.Result {
	at := time.Date(2026, 3, 9, 8, 0, 0, 0, time.UTC)
	series := replay.Series{Requests: []int64{12000, 345}, Denied: []int64{0, 100}}
	return &replay.Result{
		Policies: []string{text}, Requests: 12345, Denied: 100, Enforced: 1, Start: at, StepSeconds: 300, Series: series,
		Log:      replay.Log{Formats: []string{text}, First: at, Last: at.Add(time.Hour), Samples: []replay.Sample{{File: text, Reason: text, Text: text}}},
		Warnings: []replay.Warning{{Message: text}},
		Limits: []replay.Limit{
			{
				Name: text, Rate: text, Key: []string{text}, Requests: 12345, Denied: 100, Clients: 40, DeniedClients: 3, Series: series,
				MostDenied: []replay.Client{{Key: []string{text, ""}, Requests: 100, Denied: 100, FirstDenied: at, LastDenied: at.Add(24 * time.Hour)}},
			},
			{Name: text, Skipped: text},
			{Name: text},
		},
	}
}

func TestThePageHasTheFigures(t *testing.T) {
	page := strings.ReplaceAll(html.UnescapeString(written(t, result("x"))), "\u00a0", " ")
	for _, want := range []string{
		"100 of 12,345 requests would be denied (0.81 %)", "would deny 1 (< 0.01 %)", "2026-03-09 08:00:00 to 09:00:00 UTC",
		"from 3 of 40 clients", "100 (100 %)", "(empty)", "2026-03-09 08:00:00 to 2026-03-10 08:00:00", "not shown: 2.",
		"Requests per 5 minutes", `{"requests":[12000,345],"denied":[0,100]}`, "Not replayed: x", "applies to no request",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if page := written(t, &replay.Result{}); !strings.Contains(page, "0 of 0 requests") || strings.Contains(page, "0001") {
		t.Errorf("the page of an empty log:\n%s", page)
	}
}

func TestTextFromTheLogAddsNoMarkup(t *testing.T) {
	tags := func(text string) string {
		return strings.Join(regexp.MustCompile(`<[^>]*>`).FindAllString(written(t, result(text)), -1), "")
	}
	if tags(`"'></title></script><img src=x onerror=alert(1)><!--`) != tags("x") {
		t.Error("the text has changed the tags of the page")
	}
}

func TestThePolicyAllowsOnlyTheStyleAndTheScript(t *testing.T) {
	page := written(t, result("x"))
	inner := func(pattern string) string { return regexp.MustCompile(`(?s)` + pattern).FindStringSubmatch(page)[1] }
	got := html.UnescapeString(inner(`Content-Security-Policy" content="(.*?)"`))
	if want := "default-src 'none'; style-src " + hash(inner(`<style>(.*)</style>`)) + "; script-src " + hash(inner(`<script>(.*)</script>`)) + ";"; !strings.HasPrefix(got, want) {
		t.Errorf("the policy is %s, want %s", got, want)
	}
}

type fullDisk struct{}

var errFull = errors.New("no space left")

func (fullDisk) Write([]byte) (int, error) { return 0, errFull }

func TestWriteReportsErrors(t *testing.T) {
	if err := Replay(result("x")).Write(fullDisk{}); !errors.Is(err, errFull) {
		t.Errorf("got %v, want %v", err, errFull)
	}
}
