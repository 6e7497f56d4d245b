package engine_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// ordinary returns the limits of a policy of make scale.
func ordinary(n int) []policy.Limit {
	writes := perClient("writes", 10, "1m", 0)
	writes.When = []string{fmt.Sprintf("request.path.startsWith('/team-%d/')", n), "request.method != 'GET'"}
	writes.Overrides = []policy.Override{{Key: []string{fmt.Sprint("batch-", n)}, Rate: &policy.Rate{Requests: 100, Per: "1m"}}}
	return []policy.Limit{perClient("per-client", 100, "1s", 0), writes}
}

// withOverrides returns a limit with as many overrides as it can have.
func withOverrides(l policy.Limit, format string, o policy.Override) []policy.Limit {
	for i := range policy.MaxOverrides {
		o.Key = []string{fmt.Sprintf(format, i)}
		l.Overrides = append(l.Overrides, o)
	}
	return []policy.Limit{l}
}

// branchingPrices returns a full price list in which each name parts from another one, which takes the most memory.
func branchingPrices() []policy.Price {
	all := []policy.Price{{Model: "*", Input: "1", Output: "1"}}
	for i := range policy.MaxPrices - 1 {
		all = append(all, policy.Price{Model: fmt.Sprintf("M%08b", i), Input: "1", Output: "1"})
	}
	return all
}

func TestMemoryIsNotUnderestimated(t *testing.T) {
	suite.Only(t, suite.Long)
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	rate := &policy.Rate{Requests: 5, Per: "24h"}
	fair := perClient("fair", 100, "1s", 0)
	fair.Algorithm = policy.FairShare
	spending := total("l", 1, "24h")
	spending.Cost = "usage.price"
	when := func(format string) func(int) []policy.Limit {
		return func(n int) []policy.Limit {
			l := total("l", 1, "1s")
			l.When = []string{strings.ReplaceAll(format, "#", fmt.Sprint(n))}
			return []policy.Limit{l}
		}
	}
	list := ""
	for i := range 90 {
		list += fmt.Sprintf("'%d-#',", i)
	}
	for name, c := range map[string]struct {
		policies int
		limits   func(n int) []policy.Limit
	}{
		"ordinary":        {1000, ordinary},
		"one plain limit": {1000, func(int) []policy.Limit { return []policy.Limit{total("l", 1, "1s")} }},
		"one long limit":  {1000, func(int) []policy.Limit { return []policy.Limit{total("l", 1, "24h")} }},
		"own numbers":     {1000, func(int) []policy.Limit { return []policy.Limit{ownNumbers("Exact")} }},
		"plans": {20, func(int) []policy.Limit {
			return withOverrides(perClient("l", 1, "24h", 0), "c%d", policy.Override{When: []string{isPro}, Rate: rate})
		}},
		"FairShare": {1000, func(int) []policy.Limit { return []policy.Limit{fair} }},
		"an index":  {1000, when("descriptor['e#'].startsWith('#')")},
		"a header":  {1000, when("request.headers['x-team-#'] != ''")},
		"a list":    {200, when("request.path in [" + list + "]")},
		"rates": {20, func(int) []policy.Limit {
			return withOverrides(perClient("l", 1, "24h", 0), "c%d", policy.Override{Rate: rate})
		}},
		"long names": {20, func(int) []policy.Limit {
			return withOverrides(perClient("l", 1, "1s", 0), "%0253d", policy.Override{Deny: true})
		}},
		"networks": {20, func(int) []policy.Limit {
			return withOverrides(perClient("l", 1, "1s", 0), "10.0.%d.0/24", policy.Override{Deny: true, Networks: true})
		}},
		"weights": {20, func(int) []policy.Limit { return withOverrides(fair, "c%d*", policy.Override{Weight: 2}) }},
		"prices":  {20, func(int) []policy.Limit { return []policy.Limit{spending} }},
	} {
		var measurer policy.Measurer
		var policies []policy.Policy
		estimate := int64(0)
		for n := range c.policies {
			id := fmt.Sprintf("policy-%05d", n)
			p := policy.Policy{Namespace: "shop", Name: id, UID: fmt.Sprintf("%036d", n), Domain: "shop." + id, Limits: c.limits(n)}
			if name == "prices" {
				p.Prices = branchingPrices()
			}
			size, err := measurer.Measure(&p)
			if err != nil {
				t.Fatal(err)
			}
			policies = append(policies, p)
			estimate += size.Memory
		}
		encoded, err := policy.Encode(policy.New("default", policies))
		if err != nil {
			t.Fatal(err)
		}
		e := newEngine(t, nil)
		compiler := new(policy.Compiler)
		if _, err := compiler.Compile(policy.New("default", policies[:1])); err != nil { // creates the environment of CEL
			t.Fatal(err)
		}
		before := memory.Live()
		document, err := policy.Decode(encoded)
		if err != nil {
			t.Fatal(err)
		}
		snapshot, err := compiler.Compile(document)
		if err != nil {
			t.Fatal(err)
		}
		e.Driver().SetPolicy(start, snapshot)
		heap := memory.Live() - before
		runtime.KeepAlive([]any{e, compiler, encoded, policies})
		t.Logf("%s: a policy takes %d bytes, and its estimate is %d", name, heap/int64(c.policies), estimate/int64(c.policies))
		if estimate < heap {
			t.Errorf("%s: the estimate is %d bytes, but the heap has grown by %d", name, estimate, heap)
		}
		if name == "ordinary" && estimate/int64(c.policies)*11_000 > policy.MaxNamespaceMemory {
			t.Errorf("11,000 ordinary policies of %d bytes do not fit into one namespace", estimate/int64(c.policies))
		}
	}
}
