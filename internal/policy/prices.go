package policy

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/policy/pricelist"
)

// MaxPrices is the highest length of Policy.Prices.
const MaxPrices = 256

// maxModel is the length of the longest pattern for a model, in characters.
const maxModel = 253

// compilePrices returns the price list of a policy, or nil if it has none.
func compilePrices(f *faults, prices []Price) *pricelist.List {
	const field = "spec.usage.prices"
	switch {
	case len(prices) == 0:
		return nil
	case len(prices) > MaxPrices:
		f.add(field, "%d entries: use at most %d, and give similar models one entry with a prefix, such as gpt-5*", len(prices), MaxPrices)
		return nil
	case !slices.ContainsFunc(prices, func(p Price) bool { return p.Model == "*" }):
		f.add(field, `a model that is not listed needs a price too: add an entry with model: "*"`)
	}
	list := new(pricelist.List)
	for i, p := range prices {
		at := fmt.Sprintf("%s[%d]", field, i)
		if n := utf8.RuneCountInString(p.Model); n > maxModel {
			f.add(at+".model", "%d characters: use at most %d", n, maxModel)
		} else if err := list.Add(i, p.Model, ratesOf(f, at, p)); err != nil {
			f.add(at+".model", "%q: %v", p.Model, err)
		}
	}
	return list
}

func ratesOf(f *faults, field string, p Price) pricelist.Rates {
	parse := func(name, text string) pricelist.Price {
		price, err := pricelist.Parse(text)
		if err != nil {
			f.addErr(field+"."+name, err)
		}
		return price
	}
	input := parse("input", p.Input)
	r := pricelist.Rates{Input: input, CachedInput: input, CacheWrite: input, Output: parse("output", p.Output)}
	if p.CachedInput != "" {
		r.CachedInput = parse("cachedInput", p.CachedInput)
	}
	if p.CacheWrite != "" {
		r.CacheWrite = parse("cacheWrite", p.CacheWrite)
	}
	return r
}
