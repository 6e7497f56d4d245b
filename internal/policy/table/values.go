package table

import (
	"slices"
	"strconv"
	"strings"
)

// Reads says which columns of a table some expressions read. The lists are sorted.
type Reads struct {
	Columns []string
	Numbers []string // the columns that int() converts
	Days    []string // the columns whose number is a start day, without any fallback
	Dates   []string // the columns that are compared with period.start
	Credits []string // the columns of credits.bought and credits.pack
}

// Union returns what r or other expressions read.
func (r Reads) Union(o Reads) Reads {
	union := func(a, b []string) []string {
		all := slices.Concat(a, b)
		slices.Sort(all)
		return slices.Compact(all)
	}
	return Reads{
		Columns: union(r.Columns, o.Columns), Numbers: union(r.Numbers, o.Numbers),
		Days: union(r.Days, o.Days), Dates: union(r.Dates, o.Dates), Credits: union(r.Credits, o.Credits),
	}
}

// SpelledAs returns the columns that r reads of a table with some columns.
func (r Reads) SpelledAs(columns []string) Reads {
	spell := func(names []string) (all []string) {
		for _, name := range names {
			all = append(all, Spelling(columns, name))
		}
		return all
	}
	return Reads{}.Union(Reads{spell(r.Columns), spell(r.Numbers), spell(r.Days), spell(r.Dates), spell(r.Credits)})
}

// Spelling returns the column that Row.Get reads for a name. Without one, it returns the name. The function sluice.spelling does the same.
func Spelling(columns []string, name string) string {
	matches := func(column string) bool { return strings.EqualFold(column, name) }
	i := slices.IndexFunc(columns, matches)
	if i < 0 || slices.ContainsFunc(columns[i+1:], matches) {
		return name
	}
	return columns[i]
}

// IsUnixTime reports whether a number is a time from 2001 to 2255. That leaves out milliseconds, and dates such as 20261215.
func IsUnixTime(n int64) bool { return n >= 1_000_000_000 && n <= 9_000_000_000 }

// MayBeStartDay reports whether a number can give the start day of a month.
func MayBeStartDay(n int64) bool { return n >= 1 && n <= 31 || IsUnixTime(n) }

// ParseWhole reads a whole number, also as a column of decimals has it: 2000.00 or 2000,00. It refuses 2.000 and 2,000,
// which are two thousand in some countries and two in others.
func ParseWhole(text string) (n int64, ok bool) {
	if at := strings.IndexAny(text, ".,"); at >= 0 {
		whole, decimals := text[:at], text[at+1:]
		digits := strings.TrimLeft(whole, "+-")
		mayBeThousands := len(decimals) == 3 && len(digits) <= 3 && digits != "0"
		if decimals == "" || strings.Trim(decimals, "0") != "" || mayBeThousands {
			return 0, false
		}
		text = whole
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}
