package pricelist

import (
	"math"
	"math/big"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
)

func FuzzParse(f *testing.F) {
	for _, text := range []string{
		"0", "15", "0.25", "007.5", "0.000001", "999999999.999999",
		"", ".", "1.", ".5", "-1", "+1", "1.-5", "1e3", "1_0", "0x1", "1.2.3", " 1", "1\n", "0,5", "0.0000001", "1000000000", "٣",
	} {
		f.Add(text)
	}
	valid := regexp.MustCompile(`^[0-9]{1,9}([.][0-9]{1,6})?$`) // as in the CRD
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Parse(text)
		if valid.MatchString(text) != (err == nil) {
			t.Fatalf("%q has the error %v", text, err)
		}
		if err != nil {
			return
		}
		if want, _ := new(big.Rat).SetString(text); want.Cmp(big.NewRat(int64(got), million)) != 0 {
			t.Errorf("%q is %d millionths", text, got)
		}
	})
}

func TestACostIsRoundedUpOnce(t *testing.T) {
	for name, c := range map[string]struct {
		rates Rates
		usage request.Usage
		want  int64
	}{
		"nothing":                  {Rates{1, 1, 1, 1}, request.Usage{}, 0},
		"a free model":             {Rates{}, request.Usage{Input: 5, Output: 5}, 0},
		"four tiny parts":          {Rates{1, 1, 1, 1}, request.Usage{Input: 1, CachedInput: 1, CacheWrite: 1, Output: 1}, 1},
		"a whole number":           {Rates{Input: 250_000, Output: 2e6}, request.Usage{Input: 100, Output: 50}, 125},
		"a total, as output":       {Rates{Input: 1e6, Output: 3e6}, request.Usage{Input: 10, Overlap: 10, Output: 100}, 300},
		"a total, expensive input": {Rates{Input: 3e6, Output: 1e6}, request.Usage{Input: 10, Overlap: 10, Output: 100}, 120},
		"a product beyond 64 bits": {Rates{Output: 1e9}, request.Usage{Output: 1e15}, 1e18},
		"a result beyond 63 bits":  {Rates{Output: 1e10}, request.Usage{Output: 1e15}, math.MaxInt64},
		"just beyond":              {Rates{Input: 1, Output: 1e6}, request.Usage{Input: 1, Output: math.MaxInt64}, math.MaxInt64},
	} {
		if got := c.rates.cost(&c.usage); got != c.want {
			t.Errorf("%s costs %d, want %d", name, got, c.want)
		}
	}
}

func TestACostIsExactForAllNumbers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := new(big.Int)
		draw := func() (int64, Price) {
			tokens := rapid.Int64().Draw(t, "tokens")
			price := rapid.Int64Range(0, 1e15-1).Draw(t, "price")
			want.Add(want, new(big.Int).Mul(big.NewInt(max(0, tokens)), big.NewInt(price)))
			return tokens, Price(price)
		}
		var u request.Usage
		var r Rates
		u.Input, r.Input = draw()
		u.CachedInput, r.CachedInput = draw()
		u.CacheWrite, r.CacheWrite = draw()
		u.Output, r.Output = draw()
		u.Overlap = rapid.Int64Range(0, max(0, min(u.Input, u.Output))).Draw(t, "overlap")
		want.Sub(want, new(big.Int).Mul(big.NewInt(u.Overlap), big.NewInt(int64(min(r.Input, r.Output)))))
		want.Add(want, big.NewInt(million-1))
		want.Div(want, big.NewInt(million))
		if !want.IsInt64() {
			want.SetInt64(math.MaxInt64)
		}
		if got := r.cost(&u); got != want.Int64() {
			t.Fatalf("the cost is %d, want %v", got, want)
		}
	})
}

func TestTheLongestPatternWinsInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		patterns := rapid.SliceOfDistinct(rapid.StringMatching(`[abB]{1,4}\*?`), strings.ToLower).Draw(t, "patterns")
		patterns = rapid.Permutation(append(patterns, "*")).Draw(t, "order")
		model := rapid.StringMatching(`[abA]{0,5}`).Draw(t, "model")
		var l List
		want := 0
		best := -1
		for i, pattern := range patterns {
			if err := l.Add(i, pattern, Rates{}); err != nil {
				t.Fatal(err)
			}
			text, isPrefix := strings.CutSuffix(strings.ToLower(pattern), "*")
			rank := -1
			if isPrefix && strings.HasPrefix(strings.ToLower(model), text) {
				rank = len(text)
			} else if strings.EqualFold(model, text) {
				rank = math.MaxInt
			}
			if rank > best {
				want = i
				best = rank
			}
		}
		if got := l.Position(model); got != want {
			t.Fatalf("%q matches %s, want %s", model, patterns[got], patterns[want])
		}
	})
}

func TestWhichModelSetsThePrice(t *testing.T) {
	var l List
	for pattern, price := range map[string]Price{"gpt*": 5, "gpt-mini": 1, "gpt-mini-2024*": 3, "small": 2, "large": 10, "large-lite": 4, "*": 50} {
		if err := l.Add(0, pattern, Rates{Output: price * million}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		why, requested, reported string
		want                     int64
	}{
		{"both agree", "small", "small", 2},
		{"another case", "SMALL", "Small", 2},
		{"no model", "", "", 50},
		{"an unlisted model", "other", "other", 50},
		{"only the request names one", "small", "", 2},
		{"only the response names one", "", "small", 2},
		{"a deployment", "production", "small-2026-08-07", 2},
		{"an alias", "small", "tiny", 2},
		{"the server ignores the request", "small", "large", 10},
		{"a cheaper response", "large", "small", 10},
		{"the name of a file", "small", "models/Large-q4.gguf", 10},
		{"the longest model in that name", "small", "models/large-lite.gguf", 4},
		{"such a name lowers no price", "large", "small-q4.gguf", 10},
		{"nor that of *", "", "small-pro", 50},
		{"a date hides no name", "gpt-mini", "gpt-mini-2026-08-07", 1},
		{"a short date", "", "gpt-mini@20260807", 1},
		{"a pattern for the date", "gpt-mini", "gpt-mini-2024-01-01", 3},
		{"a date that the client has chosen", "small-2026-08-07", "small-2026-08-07", 2},
		{"it does not fall to a shorter prefix", "gpt-mini-2026-08-07", "gpt-mini-2026-08-07", 1},
		{"the same through a router", "vendor/small-2026-08-07", "small-2026-08-07", 2},
		{"a model within a word", "small", "/enlarge/x.gguf", 2},
		{"a model that begins a word", "small", "/larger/x.gguf", 2},
		{"a number that is no date", "", "gpt-mini-12345678", 5},
	} {
		if got := l.Cost(&request.Response{RequestedModel: c.requested, Usage: request.Usage{Output: 1, Model: c.reported}}); got != c.want {
			t.Errorf("%s: %q answered by %q costs %d, want %d", c.why, c.requested, c.reported, got, c.want)
		}
	}
}
