package plugin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

// scriptedLimiter gives one answer after the other. An answer has a status for each descriptor: the rest
// of a limit of 3, or "over".
func scriptedLimiter(t *testing.T, answers []string) string {
	var next atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		overall := "OK"
		statuses := []string(nil)
		for rest := range strings.FieldsSeq(answers[next.Add(1)-1]) {
			code := "OK"
			if rest == "over" {
				overall = "OVER_LIMIT"
				code = "OVER_LIMIT"
				rest = "0"
			}
			statuses = append(statuses, fmt.Sprintf(`{"code": %q, "limitRemaining": %s, "currentLimit": {"requestsPerUnit": 3, "unit": "DAY"}}`, code, rest))
		}
		fmt.Fprintf(w, `{"overallCode": %q, "statuses": [%s]}`, overall, strings.Join(statuses, ","))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// scriptedComparison compares calls. Each step has the keys of the descriptors, and both answers.
func scriptedComparison(t *testing.T, steps ...[3]string) plugin.Compare {
	var calls, before, after []string
	for _, step := range steps {
		descriptors := `{"entries": [{"key": "` + strings.ReplaceAll(step[0], " ", `"}]}, {"entries": [{"key": "`) + `"}]}`
		calls = append(calls, `{"domain": "web", "descriptors": [`+descriptors+`]}`)
		before = append(before, step[1])
		after = append(after, step[2])
	}
	path := filepath.Join(t.TempDir(), "calls")
	if err := os.WriteFile(path, []byte(strings.Join(calls, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return plugin.Compare{Old: scriptedLimiter(t, before), New: scriptedLimiter(t, after), Calls: path}
}

func TestCompareExpectsThatPoliciesChargeLess(t *testing.T) {
	shows(t, plugin.Options{}, scriptedComparison(t,
		[3]string{"a full", "2 over", "3 over"}, [3]string{"a", "1", "2"}, [3]string{"a a", "0 over", "1 1"}, [3]string{"a", "over", "0"},
	), `
      4 calls
      1 denied by both
      0 denied only by the old limiter
      0 denied only by the new limiter
      0 with the same decision, but other statuses
      4 differ as expected: policies charge no denied call, and each counter once in a call
`)
}

func TestCompareNamesTheRulesThatDiffer(t *testing.T) {
	out, err := run(t, plugin.Options{}, scriptedComparison(t,
		[3]string{"a b full", "2 2 over", "3 3 over"},
		[3]string{"a", "1", "over"},                                                        // drift never makes a policy deny more
		[3]string{"b", "2", "2"}, [3]string{"b", "over", "1"}, [3]string{"b", "over", "0"}, // the counts were equal again
	))
	if want := "by rule:\n      2 web: b\n      1 web: a\n"; err == nil || !strings.HasSuffix(out, want) || strings.Count(out, "  old: ") != 2 {
		t.Errorf("%s(%v), want one example for each rule, and %q", out, err, want)
	}
}

func TestCompareReadsPatternsAndMetadata(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	rules := "domain: web\ndescriptors: [{key: path, value: '/a/*/b', metadata: {a: b}, rate_limit: {unit: day, requests_per_unit: 3}}]"
	if err := os.WriteFile(path, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	limiter := func(answer string) string { return serve(t, map[string]string{"POST /json": answer}).URL }
	out, _ := run(t, plugin.Options{}, plugin.Compare{
		Old: limiter(`{"overallCode": "OVER_LIMIT", "statuses": [{"code": "OVER_LIMIT"}]}`), New: limiter(`{"overallCode": "OK", "statuses": [{"code": "OK"}]}`),
		Config: path, Count: 40,
	})
	if !strings.Contains(out, " web: path_/a/*/b\n") {
		t.Errorf("no call fits the pattern:\n%s", out)
	}
}
