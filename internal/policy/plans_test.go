package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// paid returns a policy with a table and a monthly quota.
func paid() policy.Policy {
	return policy.Policy{
		Namespace: "shop", Name: "api", Domain: "api", Table: &policy.Table{Name: "customers", Key: "jwt['sub']"},
		Limits: []policy.Limit{{
			Name: "quota", Key: []string{"row['org']"}, Algorithm: policy.FixedWindow,
			Rate: policy.Rate{Requests: 100, Per: "Month", From: policy.RateFrom{Requests: "int(row['quota'])", StartDay: "int(row['day'])"}},
		}},
	}
}

func TestErrorsInPlans(t *testing.T) {
	plan := func(when string) []policy.Override { return []policy.Override{{When: []string{when}, Deny: true}} }
	for want, change := range map[string]func(*policy.Policy, *policy.Limit){
		"only the limits of a policy with spec.table": func(p *policy.Policy, _ *policy.Limit) { p.Table = nil },
		"spec.table.key: 1:1: only the limits":        func(p *policy.Policy, _ *policy.Limit) { p.Table.Key = "row['x']" },
		"spec.table.key: the row must be known":       func(p *policy.Policy, _ *policy.Limit) { p.Table.Key = "request.json['user']" },
		"spec.table.name: a table needs":              func(p *policy.Policy, _ *policy.Limit) { p.Table.Name = "" },
		"rate.from: with sharing Local":               func(_ *policy.Policy, l *policy.Limit) { l.Sharing = "Local" },
		"rate.from: this field needs a period":        func(_ *policy.Policy, l *policy.Limit) { l.Rate.Per = "59s" },
		"notifyAt: this field needs a period": func(_ *policy.Policy, l *policy.Limit) {
			l.Rate.Per = "1m"
			l.NotifyAt = []int32{80}
		},
		"scope Global needs more than a minute": func(_ *policy.Policy, l *policy.Limit) {
			l.Rate.Per = "1m"
			l.Scope = policy.ScopeGlobal
		},
		"rate.from: this field needs a rate": func(_ *policy.Policy, l *policy.Limit) {
			l.Algorithm = policy.TokenBucket
			l.Rate.Per = "1h"
		},
		"from.startDay: startDay belongs":               func(_ *policy.Policy, l *policy.Limit) { l.Rate.Per = "Day" },
		"from.startDay: period.start depends":           func(_ *policy.Policy, l *policy.Limit) { l.Rate.From.StartDay = "size(period.start)" },
		"from.requests: the rate must be known":         func(_ *policy.Policy, l *policy.Limit) { l.Rate.From.Requests = "usage.total" },
		"from.requests: 1:1: this is of type string":    func(_ *policy.Policy, l *policy.Limit) { l.Rate.From.Requests = "row['quota']" },
		"cost: only rate.from.requests":                 func(_ *policy.Policy, l *policy.Limit) { l.Cost = "size(period.start)" },
		"when[0]: 1:1: only rate.from.requests":         func(_ *policy.Policy, l *policy.Limit) { l.Overrides = plan("period.start == ''") },
		"overrides[0].when[0]: this reads a descriptor": func(_ *policy.Policy, l *policy.Limit) { l.Overrides = plan("descriptor['plan'] == ''") },
		"overrides[0].key: 0 patterns":                  func(_ *policy.Policy, l *policy.Limit) { l.Overrides = []policy.Override{{Deny: true}} },
		"notifyAt: [80 101]":                            func(_ *policy.Policy, l *policy.Limit) { l.NotifyAt = []int32{80, 101} },
		"wait": func(_ *policy.Policy, l *policy.Limit) {
			l.Algorithm = policy.TokenBucket
			l.Rate = policy.Rate{Requests: 10, Per: "1s"}
			l.Wait = &policy.Wait{UpTo: "1s"}
			l.Overrides = plan("request.json['model'] == 'large'")
		},
		"a condition matches any number": func(_ *policy.Policy, l *policy.Limit) {
			l.Algorithm = policy.FairShare
			l.Rate = policy.Rate{Requests: 10, Per: "1s"}
			l.Overrides = []policy.Override{{When: []string{"row['plan'] == 'pro'"}, Minimum: 2}}
		},
	} {
		p := paid()
		change(&p, &p.Limits[0])
		if err := policy.CompilePolicy(&p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}

// Callers send only what limits read.
func TestALimitReadsWhatItsPlansAndItsTableRead(t *testing.T) {
	p := paid()
	p.Limits[0].Overrides = []policy.Override{{When: []string{"request.headers['x-plan'] == 'pro'"}, Unlimited: true}}
	s, err := policy.Compile(policy.New("default", []policy.Policy{p}))
	if err != nil {
		t.Fatal(err)
	}
	d := s.Domain("api")
	if !d.Limits[0].Reads.JWT || !d.Lookups().Has(expression.Lookup{From: expression.Claim, Name: "sub"}) || d.HeaderReader("x-plan") == nil {
		t.Errorf("the limit reads %+v and %v", d.Limits[0].Reads, d.Lookups())
	}
}

// The compiler reuses expressions with the same source, also from the last document.
func TestEachNamespaceReadsItsOwnTable(t *testing.T) {
	shop, other := paid(), paid()
	shop.Table.Key = "'a'"
	other.Namespace = "other"
	other.Domain = "other"
	other.Table.Key = "'a'"
	compiler := policy.Compiler{Tables: new(table.Set)}
	for _, namespace := range []string{"shop", "other"} {
		e := table.New()
		if err := e.Put("a", []table.Field{{Column: "org", Value: namespace}}); err != nil {
			t.Fatal(err)
		}
		compiler.Tables.Of(table.Name{Namespace: namespace, Name: "customers"}).Store(e.Table())
	}
	for _, policies := range [][]policy.Policy{{shop}, {other}, {other, shop}} {
		s, err := compiler.Compile(policy.New("default", policies))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range policies {
			if org, err := s.Domain(p.Domain).Limits[0].Key[0].Eval(&expression.Input{}); org != p.Namespace {
				t.Errorf("%s reads %q (%v)", p.Namespace, org, err)
			}
		}
	}
}
