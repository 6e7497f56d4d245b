package suggest

import (
	"math/big"
	"sort"
	"strconv"
)

// roundNumbers returns the values that a limit may have, up to the first one that is at least n: 1, 2, 3, 4, 5, 6, 8, 10,
// 12, 15, 20, 25, 30, 40 and so on. From 3 on, each is at most a third above the one before.
func roundNumbers(n int64) []int64 {
	var all []int64
	for scale := int64(1); ; scale *= 10 {
		for _, tenths := range []int64{10, 12, 15, 20, 25, 30, 40, 50, 60, 80} {
			if tenths*scale%10 != 0 {
				continue
			}
			all = append(all, tenths*scale/10)
			if all[len(all)-1] >= n {
				return all
			}
		}
	}
}

// roundUp returns the lowest round number that is at least n.
func roundUp(n int64) int64 {
	all := roundNumbers(n)
	return all[len(all)-1]
}

// mayDeny returns how many of some clients may be denied, if a percentage of them must not be. It computes with
// decimals, so that 99.9 % of 1,000 are exactly 999.
func mayDeny(clients int, untouched float64) int {
	part, _ := new(big.Rat).SetString(strconv.FormatFloat(untouched, 'f', -1, 64))
	part.Sub(big.NewRat(100, 1), part).Mul(part, big.NewRat(int64(clients), 100))
	return int(new(big.Int).Quo(part.Num(), part.Denom()).Int64())
}

// denied returns the number of clients that exceed at least one of the limits.
func denied(clients []*client, limits counts) (n int) {
	for _, c := range clients {
		if c.exceeds(limits) {
			n++
		}
	}
	return n
}

// choose returns round limits for the shortest n periods, which together deny at most allowed clients. None of them
// can be lowered to the next round number without denying more. Allowed is less than the number of clients.
//
// The 99th percentile of each period would not do: each period has its own outliers, so three such limits deny up to 3 %.
// So choose first finds the lowest percentile that all periods can have in common. Then it lowers one limit after the
// other, as far as the rest of allowed permits.
func choose(clients []*client, sorted [len(periods)][]int64, n, allowed int) counts {
	withoutTop := func(outliers int) (limits counts) {
		for i := range n {
			limits[i] = roundUp(sorted[i][len(clients)-1-outliers])
		}
		return limits
	}
	limits := withoutTop(sort.Search(allowed, func(outliers int) bool { return denied(clients, withoutTop(outliers+1)) > allowed }))
	for lowered := true; lowered; {
		lowered = false
		for i := range n {
			steps := roundNumbers(limits[i])
			if len(steps) == 1 {
				continue
			}
			lower := limits
			lower[i] = steps[len(steps)-2]
			if denied(clients, lower) <= allowed {
				limits = lower
				lowered = true
			}
		}
	}
	return limits
}

// isImplied reports whether another limit already denies all that the limit of period i denies. For example,
// 2 per second imply 120 per minute, and 5 per hour imply 5 per minute.
func isImplied(limits counts, i int) bool {
	for j, other := range limits {
		windows := max(1, int64(periods[i].length/periods[j].length))
		if j != i && other > 0 && other*windows <= limits[i] {
			return true
		}
	}
	return false
}
