package policytest

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

func TestRunReturnsTheFirstUnexpectedAnswerInVirtualTime(t *testing.T) {
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{{
		Namespace: "shop", Name: "api", Domain: "web",
		Limits: []policy.Limit{{Name: "a", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 2, Per: "1h"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	admitted := testfile.Expect{Outcome: "admitted"}
	denied := testfile.Expect{Outcome: "denied"}
	for name, c := range map[string]struct {
		steps []testfile.Step
		want  string // the failure
	}{
		"as expected":      {[]testfile.Step{{Repeat: 2, Expect: admitted}, {Repeat: 1, Expect: denied}}, ""},
		"the quota resets": {[]testfile.Step{{Repeat: 2, Expect: admitted}, {After: time.Hour, Repeat: 2, Expect: admitted}}, ""},
		"slow enough":      {[]testfile.Step{{Repeat: 5, Every: 30 * time.Minute, Expect: admitted}}, ""},
		"too fast":         {[]testfile.Step{{Repeat: 5, Every: 10 * time.Minute, Expect: admitted}}, "request 3 is denied after 20m0s"},
		"no denial":        {[]testfile.Step{{Repeat: 1, Expect: denied}}, "request 1 is admitted after 0s"},
	} {
		for i := range c.steps {
			c.steps[i].Request = &testfile.Request{Domain: "web", Fields: requestjson.Request{Method: "GET", Path: "/"}}
			c.steps[i].Response = &testfile.Response{Status: 200}
		}
		start := time.Date(2029, 1, 1, 0, 0, 0, 0, time.UTC)
		failure, err := Run(t.Context(), s, &testfile.Test{Start: start, Steps: c.steps})
		got := ""
		if failure != nil {
			got = fmt.Sprintf("request %d is %s after %v", failure.Number, failure.Got.Outcome, failure.Time.Sub(start))
		}
		if err != nil || got != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
