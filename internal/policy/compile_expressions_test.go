package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestACostFromTheResponse(t *testing.T) {
	for cost, want := range map[string]request.Needs{
		"size(request.path)":                       {},
		"response.status == 401 ? 1 : 0":           {Headers: true},
		"int(response.trailers['x-rows'])":         {Headers: true, Trailers: true},
		"usage.output * int(request.headers['x'])": {Headers: true, Usage: policy.Anthropic},
	} {
		p := plain()
		l := &p.Limits[0]
		p.Usage = policy.Anthropic
		l.Cost = cost
		l.Key = []string{"source.address"}
		l.Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 5, Per: "1s"}}}
		s, err := policy.Compile(policy.New("default", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		got := s.Domain(p.Domain).Limits[0]
		late := want.Headers
		if got.Needs != want || (got.Cost == nil) != late || (got.ResponseCost != nil) != late {
			t.Errorf("%s: needs %+v, Cost %v, ResponseCost %v", cost, got.Needs, got.Cost, got.ResponseCost)
		}
		if got.Lookups().Uses(expression.Header) != strings.Contains(cost, "request.headers") {
			t.Errorf("%s: the look-ups are %v", cost, got.Lookups())
		}
		for _, m := range s.Meters {
			if m.ResponseCost != late || m.Params.ChargesAlways() != late {
				t.Errorf("%s: variant %d has ResponseCost %t, and charges always: %t", cost, m.Variant, m.ResponseCost, m.Params.ChargesAlways())
			}
		}
	}
}

func TestCostsFromTheResponseThatCannotWork(t *testing.T) {
	for want, change := range map[string]func(*policy.Policy){
		"remove charge":                 func(p *policy.Policy) { p.Limits[0].Charge = policy.WhenAdmitted },
		"instead of inFlight":           func(p *policy.Policy) { p.Limits[0].InFlight = &policy.InFlight{Requests: 1, Timeout: "1m"} },
		"set spec.usage.format":         func(p *policy.Policy) { p.Targets = []policy.Target{{Kind: request.HTTPRoute, Name: "chat"}} },
		"use Auto, OpenAI or Anthropic": func(p *policy.Policy) { p.Usage = "Gemini" },
	} {
		p := plain()
		p.Limits[0].Cost = "usage.total"
		if err := policy.CompilePolicy(&p); err != nil {
			t.Fatalf("an application can report the usage without a format: %v", err)
		}
		change(&p)
		if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}

// issued has one token.
type issued struct{ issuer, subject string }

func (i issued) Claim(issuer, _ string) string {
	if issuer != i.issuer {
		return ""
	}
	return i.subject
}

func TestPoliciesOfTwoIssuersShareNoClaims(t *testing.T) {
	var policies []policy.Policy
	for _, issuer := range []string{"a", "b"} {
		p := plain()
		p.Name = issuer
		p.Issuer = issuer
		p.Limits[0].When = []string{"jwt['sub'] == 'alice'"}
		policies = append(policies, p)
	}
	s, err := policy.Compile(policy.New("default", policies))
	if err != nil {
		t.Fatal(err)
	}
	domain := s.Domain(policies[0].Domain)
	in := &expression.Input{HTTP: &request.HTTP{JWT: issued{"b", "alice"}}}
	if got := domain.PerRequest(in, new([]int)); len(got) != 1 || got[0] != 1 {
		t.Errorf("the index selects the limits %v, want only that of issuer b", got)
	}
	for _, l := range domain.Limits {
		if holds, _ := l.When[0].Eval(in); holds != (l.Quota.Policy == "b") {
			t.Errorf("the condition of issuer %s is %t", l.Quota.Policy, holds)
		}
	}
}
