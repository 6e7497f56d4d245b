package pricelist

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Price is what a million tokens cost, in millionths of the currency. It is below 10^15.
type Price uint64

const (
	million = 1_000_000

	// A price has at most so many digits before and after its point.
	maxDigits, maxDecimals = 9, 6
)

// Parse reads a decimal number such as 0.25.
func Parse(text string) (Price, error) {
	whole, decimals, hasPoint := strings.Cut(text, ".")
	if len(whole) >= 1 && len(whole) <= maxDigits && len(decimals) <= maxDecimals && hasPoint == (decimals != "") {
		digits := whole + decimals + strings.Repeat("0", maxDecimals-len(decimals))
		if n, err := strconv.ParseUint(digits, 10, 64); err == nil {
			return Price(n), nil
		}
	}
	return 0, fmt.Errorf(`%.40q: write a number from 0 to 999999999 with at most six decimals, such as "0.25"`, text)
}

// Rates has the price of each kind of token.
type Rates struct{ Input, CachedInput, CacheWrite, Output Price }

// cost returns the price of a usage in millionths, rounded up. A result beyond 63 bits is math.MaxInt64.
func (r *Rates) cost(u *request.Usage) int64 {
	var total sum
	total.add(u.Input, r.Input)
	total.add(u.CachedInput, r.CachedInput)
	total.add(u.CacheWrite, r.CacheWrite)
	total.add(u.Output, r.Output)
	total.subtract(u.Overlap, min(r.Input, r.Output)) // these tokens are in both counts, and keep the higher price
	return total.millionths()
}

// sum is a sum of tokens times prices, in 128 bits. Each product has at most 113.
type sum struct{ high, low uint64 }

func (s *sum) add(tokens int64, p Price) {
	high, low := bits.Mul64(uint64(max(0, tokens)), uint64(p))
	var carry uint64
	s.low, carry = bits.Add64(s.low, low, 0)
	s.high += high + carry
}

// subtract stops at 0.
func (s *sum) subtract(tokens int64, p Price) {
	high, low := bits.Mul64(uint64(max(0, tokens)), uint64(p))
	var borrow uint64
	s.low, borrow = bits.Sub64(s.low, low, 0)
	s.high, borrow = bits.Sub64(s.high, high, borrow)
	if borrow != 0 {
		*s = sum{}
	}
}

func (s *sum) millionths() int64 {
	if s.high >= million {
		return math.MaxInt64
	}
	quotient, rest := bits.Div64(s.high, s.low, million)
	if rest > 0 && quotient < math.MaxInt64 {
		quotient++
	}
	return int64(min(quotient, math.MaxInt64))
}
