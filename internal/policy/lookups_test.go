package policy_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

func domainWith(t *testing.T, limits ...policy.Limit) *policy.Domain {
	t.Helper()
	for i := range limits {
		limits[i].Name = string(rune('a' + i))
		limits[i].Algorithm = policy.TokenBucket
		if limits[i].InFlight == nil {
			limits[i].Rate = policy.Rate{Requests: 1, Per: "1s"}
		}
	}
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: limits}}})
	if err != nil {
		t.Fatal(err)
	}
	return s.Domain("web")
}

func TestWhatLimitsRead(t *testing.T) {
	d := domainWith(t,
		policy.Limit{
			When: []string{"request.path == '/' && 'x-beta' in request.headers"}, Cost: "int(request.query['n'])",
			Key: []string{"request.headers['x-key']", "source.address + request.headers.tenant"},
		},
		policy.Limit{Key: []string{"descriptor.values('k')[0]"}, InFlight: &policy.InFlight{Requests: 1, Timeout: "1m", Slot: "request.headers['x-id']"}},
		policy.Limit{Key: []string{"request.headers['x-trial']"}, Mode: policy.Shadow},
	)
	header := func(name string) expression.Lookup { return expression.Lookup{From: expression.Header, Name: name} }
	if got, want := d.Limits[0].KeyLookups(), (expression.Lookups{{From: expression.SourceAddress}, header("tenant"), header("x-key")}); !slices.Equal(got, want) {
		t.Errorf("the key reads %v, want %v", got, want)
	}
	enforced := expression.Lookups{
		{From: expression.Path},
		{From: expression.SourceAddress},
		header("tenant"), header("x-beta"), header("x-id"), header("x-key"),
		{From: expression.Query, Name: "n"},
		{From: expression.DescriptorEntry, Name: "k"},
	}
	if got := d.EnforcedLookups(); !slices.Equal(got, enforced) {
		t.Errorf("the enforced limits read %v, want %v", got, enforced)
	}
	all := d.Lookups()
	if !all.Has(header("x-trial")) || all.Has(header("x-other")) || !all.Uses(expression.Query) || all.Uses(expression.Host) {
		t.Errorf("all limits read %v", all)
	}
	if d.HeaderReader("x-id") != d.Limits[1] || d.HeaderReader("x-trial") != nil {
		t.Errorf("x-id has the reader %v, and x-trial %v", d.HeaderReader("x-id"), d.HeaderReader("x-trial"))
	}
}

func TestAComputedNameCanBeAnyHeader(t *testing.T) {
	d := domainWith(t, policy.Limit{Key: []string{"request.headers[request.headers['x-which']]"}})
	if names, all := d.Lookups().Names(expression.Header); !all || !slices.Equal(names, []string{"x-which"}) {
		t.Errorf("the names are %q, and all is %v", names, all)
	}
	if !d.Lookups().Has(expression.Lookup{From: expression.Header, Name: "x-other"}) || d.HeaderReader("x-other") == nil {
		t.Error("no limit reads x-other")
	}
	if domainWith(t, policy.Limit{Key: []string{"request.query[request.host]"}}).EnforcesHeaders() {
		t.Error("a computed name of a parameter counts as a header")
	}
}
