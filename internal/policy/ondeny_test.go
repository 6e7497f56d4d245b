package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestErrorsInOnDeny(t *testing.T) {
	for want, on := range map[string]policy.OnDeny{
		"onDeny.status: 200":           {Status: 200},
		"onDeny.status: 600":           {Status: 600},
		"onDeny.message: 257":          {Message: strings.Repeat("é", 257)},
		`onDeny.format: "Auto"`:        {Format: policy.Auto},
		`onDeny.quotaHeaders: "Never"`: {QuotaHeaders: "Never"},
	} {
		p := plain()
		p.Limits[0].OnDeny = &on
		if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}

func TestOverridesHaveTheOnDenyOfTheirLimit(t *testing.T) {
	p := plain()
	l := &p.Limits[0]
	l.Key = []string{"request.path"}
	l.OnDeny = &policy.OnDeny{Status: 402, Message: "Pay.", Format: policy.Anthropic, QuotaHeaders: policy.QuotaHide}
	l.Overrides = []policy.Override{{Key: []string{"/a"}, Deny: true}, {Key: []string{"/b"}, Rate: &policy.Rate{Requests: 5, Per: "1s"}}}
	s, err := policy.Compile(policy.New("default", []policy.Policy{p}))
	if err != nil {
		t.Fatalf("want version 11: %v", err)
	}
	want := request.OnDeny{Status: 402, Message: "Pay.", Format: request.FormatAnthropic, HideQuota: true}
	for _, path := range []string{"/a", "/b", "/c"} {
		found := match.Applied(s.Domain(p.Domain), &request.Request{Cost: 1, HTTP: &request.HTTP{Path: path}})
		if on := found[0].Charge.Quota.OnDeny; on == nil || *on != want {
			t.Errorf("%s has %+v", path, on)
		}
	}
}

func TestALimitThatAnswersCallsCannotWait(t *testing.T) {
	p := plain()
	p.Limits[0].OnDeny = &policy.OnDeny{Format: policy.JSONRPC}
	p.Limits[0].Wait = &policy.Wait{UpTo: "1s"}
	if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), "could not have its id") {
		t.Errorf("the error is %v", err)
	}
}
