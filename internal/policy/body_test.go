package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestLimitsThatCannotReadTheBody(t *testing.T) {
	const model = "request.json['model']"
	for want, change := range map[string]func(*policy.Limit){
		"remove wait": func(l *policy.Limit) {
			l.Key = []string{model}
			l.Wait = &policy.Wait{UpTo: "1s"}
		},
		"remove slot": func(l *policy.Limit) {
			l.Rate = policy.Rate{}
			l.InFlight = &policy.InFlight{Requests: 1, Timeout: "1m", Slot: model}
		},
	} {
		p := plain()
		change(&p.Limits[0])
		if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}

func TestTheIndexKeepsLimitsWhoseBodyIsUnknown(t *testing.T) {
	p := plain()
	first := p.Limits[0]
	p.Limits = nil
	for model := range strings.SplitSeq("abcdefghijklmnopqrst", "") { // enough for an index
		first.Name = model
		first.When = []string{"request.json['model'] == '" + model + "'"}
		p.Limits = append(p.Limits, first)
	}
	s, err := policy.Compile(policy.New("default", []policy.Policy{p}))
	if err != nil {
		t.Fatal(err)
	}
	for want, body := range map[int]request.Lookup{len(p.Limits): nil, 1: request.Values{"model": "c"}, 0: request.Values{}} {
		if got := match.Applied(s.Domain(p.Domain), &request.Request{Cost: 1, HTTP: &request.HTTP{JSON: body}}); len(got) != want {
			t.Errorf("with the body %v, %d limits apply, want %d", body, len(got), want)
		}
	}
}
