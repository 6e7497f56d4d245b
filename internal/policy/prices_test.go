package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// priced returns a policy whose only limit costs usage.price.
func priced() policy.Policy {
	p := plain()
	p.Limits[0].Cost = "usage.price"
	p.Prices = []policy.Price{{Model: "*", Input: "1", Output: "2"}, {Model: "small", Input: "0.1", Output: "0.2"}}
	return p
}

func TestErrorsInPrices(t *testing.T) {
	for want, change := range map[string]func(*policy.Policy){
		"spec.limits[0].cost: usage.price needs a price list: add": func(p *policy.Policy) { p.Prices = nil },
		"spec.usage.prices: a model that is not listed":            func(p *policy.Policy) { p.Prices = p.Prices[1:] },
		"spec.usage.prices: 257 entries":                           func(p *policy.Policy) { p.Prices = make([]policy.Price, 257) },
		`spec.usage.prices[1].model: "*": an earlier entry`:        func(p *policy.Policy) { p.Prices[1].Model = "*" },
		`spec.usage.prices[1].model: "a*b": write the name`:        func(p *policy.Policy) { p.Prices[1].Model = "a*b" },
		`spec.usage.prices[1].model: "": write the name`:           func(p *policy.Policy) { p.Prices[1].Model = "" },
		"spec.usage.prices[1].model: 254 characters":               func(p *policy.Policy) { p.Prices[1].Model = strings.Repeat("m", 254) },
		`spec.usage.prices[1].input: "-1": write a number`:         func(p *policy.Policy) { p.Prices[1].Input = "-1" },
		`spec.usage.prices[1].output: "": write a number`:          func(p *policy.Policy) { p.Prices[1].Output = "" },
		`spec.usage.prices[1].cachedInput: "0.0000001": write`:     func(p *policy.Policy) { p.Prices[1].CachedInput = "0.0000001" },
		`spec.usage.prices[1].cacheWrite: "$3": write`:             func(p *policy.Policy) { p.Prices[1].CacheWrite = "$3" },
		`spec.usage.prices[2].model: "Small": an earlier entry`: func(p *policy.Policy) {
			p.Prices = append(p.Prices, policy.Price{Model: "Small", Input: "1", Output: "1"})
		},
		"spec.limits[0].when[0]: 1:1: usage.price is known only after": func(p *policy.Policy) { p.Limits[0].When = []string{"usage.price > 0"} },
	} {
		p := priced()
		change(&p)
		if all := policy.Errors(policy.CompilePolicy(&p)); len(all) != 1 || !strings.HasPrefix(all[0].Detail(), want) {
			t.Errorf("the errors are %v, want %s", all, want)
		}
	}
}

// The compiler reuses expressions with the same source, also from the last document.
func TestEachPolicyHasItsOwnPrices(t *testing.T) {
	response := &request.Response{Usage: request.Usage{Input: 1, CachedInput: 10, CacheWrite: 100}}
	for _, cost := range []string{"usage.price", "[usage.price][0]"} { // native, and in the interpreter
		var compiler policy.Compiler
		for _, prices := range [][]int64{{2, 3}, {5, 2}} {
			var policies []policy.Policy
			for i, price := range prices {
				p := priced()
				p.Name = fmt.Sprint("p", i)
				p.Limits[0].Cost = cost
				p.Prices[0].Input = fmt.Sprint(price)
				policies = append(policies, p)
			}
			s, err := compiler.Compile(policy.New("default", policies))
			if err != nil {
				t.Fatal(err)
			}
			for i, l := range s.Domain("web").Limits {
				if got, err := match.ResponseCost(l, &expression.Input{Response: response}); got != 111*prices[i] {
					t.Errorf("%s is %d (%v) with the price %d", cost, got, err, prices[i])
				}
			}
		}
	}
}
