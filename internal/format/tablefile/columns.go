package tablefile

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// Values stay text, because 1.000 may be a thousand, one, or a version. This file finds those that are probably not as intended.

// maxColumns bounds the columns of a Summary, because each row of JSON may have other ones.
const maxColumns = 256

// column has the first value of each kind that a column has.
type column struct {
	name   string
	rows   int // that have the column, even if it is empty
	values int // that are neither empty nor null
	zeros  int // among the values

	null      example // a database's mark for no value
	formatted example // a number with separators or an exponent
	decimal   example // a whole number with decimals
	localDate example // a date that is not in the order year, month, day

	notWhole, negative, notDay, notDate example
}

// example is a value and its line. The zero value means that the column has no such value.
type example struct {
	line  int
	value string
}

// nulls are the marks of databases, spreadsheets and scripts for no value. The function sluice.is_value has them too.
var nulls = []string{`\N`, "NULL", "null", "None", "NaN", "#N/A"}

// IsMissing reports whether a value is empty, or is what an export writes for a missing one.
func IsMissing(value string) bool { return value == "" || slices.Contains(nulls, value) }

var (
	// formatted matches a whole number as spreadsheets write it: 2,500,000 or 2.5E+06.
	formatted = regexp.MustCompile(`^(\d{1,3}([,' \x{a0}\x{202f}]\d{3})+|\d{1,3}(\.\d{3}){1,2}|\d([.,]\d+)?[eE]\+\d+)$`)

	isoDate = regexp.MustCompile(`^\d{4}-\d\d-\d\d$`)

	// localDate matches dates such as 12/15/2026, 15.12.26, 2026/12/15, 15-Dec-26 and Dec 15, 2026, which may have a time.
	localDate = regexp.MustCompile(`^(\d\d?[-./]\d\d?[-./]\d\d(\d\d)?|\d{4}[./年]\d\d?[./月]\d\d?日?|\d{4}-(\d-\d\d?|\d\d-\d)|` +
		`\d\d?\.?[- ]\pL{3,9}\.?,?[- ]\d\d(\d\d)?|\pL{3,9}\.? \d\d?,? \d{4})(,? .*)?$`)
)

// noteColumns adds the values of a row to the columns of the Summary.
func (s *Summary) noteColumns(line int, fields []table.Field) {
	for i, f := range fields {
		if i >= len(s.columns) || s.columns[i].name != f.Column {
			i = slices.IndexFunc(s.columns, func(c column) bool { return c.name == f.Column })
		}
		if i < 0 && len(s.columns) < maxColumns {
			i = len(s.columns)
			s.columns = append(s.columns, column{name: f.Column})
		}
		if i < 0 {
			continue
		}
		s.columns[i].rows++
		if f.Value != "" {
			s.columns[i].note(line, f.Value)
		}
	}
}

func (c *column) note(line int, value string) {
	keepFirst := func(e *example) {
		if e.line == 0 {
			*e = example{line, value}
		}
	}
	if slices.Contains(nulls, value) {
		keepFirst(&c.null)
		return
	}
	c.values++
	if value == "0" {
		c.zeros++
	}
	if c.notDate.line == 0 && !isoDate.MatchString(value) {
		keepFirst(&c.notDate)
	}
	startsWithDigit := value[0] >= '0' && value[0] <= '9'
	if c.notWhole.line == 0 || startsWithDigit {
		if n, isWhole := table.ParseWhole(value); isWhole {
			if strings.ContainsAny(value, ".,") {
				keepFirst(&c.decimal)
			}
			if n < 0 {
				keepFirst(&c.negative)
			}
			if !table.MayBeStartDay(n) {
				keepFirst(&c.notDay)
			}
			return
		}
		keepFirst(&c.notWhole)
	}
	switch {
	case !startsWithDigit && !strings.Contains(value, " "): // saves the patterns for most texts
	case formatted.MatchString(value):
		keepFirst(&c.formatted)
	case localDate.MatchString(value):
		keepFirst(&c.localDate)
	}
}

// Columns returns the columns that any row has.
func (s Summary) Columns() (names []string) {
	for i := range s.columns {
		names = append(names, s.columns[i].name)
	}
	return names
}

// Lacks returns those of some columns that no row has. A file without rows lacks none.
func (s Summary) Lacks(columns []string) []string {
	if s.Rows == 0 {
		return nil
	}
	has := s.Columns()
	return slices.DeleteFunc(slices.Clone(columns), func(name string) bool { return slices.Contains(has, table.Spelling(has, name)) })
}

// MostRowsHave reports whether more than half of the rows have a column, even an empty one. In CSV, all rows have each column.
func (s Summary) MostRowsHave(name string) bool {
	name = table.Spelling(s.Columns(), name)
	return slices.ContainsFunc(s.columns, func(c column) bool { return c.name == name && 2*c.rows > s.Rows })
}

// Values returns the number of rows with a value in a column, and of those whose value is not 0.
func (s Summary) Values(name string) (all, nonzero int) {
	name = table.Spelling(s.Columns(), name)
	if i := slices.IndexFunc(s.columns, func(c column) bool { return c.name == name }); i >= 0 {
		return s.columns[i].values, s.columns[i].values - s.columns[i].zeros
	}
	return 0, 0
}

// Warnings describes the first value of each kind in each column that is valid, but probably not as intended. It is stricter with
// the columns that policies are known to read as numbers or dates.
func (s Summary) Warnings(reads table.Reads) (all []string) {
	reads = reads.SpelledAs(s.Columns())
	for i := range s.columns {
		c := &s.columns[i]
		warn := func(e example, problem string) {
			if e.line > 0 {
				all = append(all, fmt.Sprintf("%s: column %.40q has %.40q, which %s", s.placeOf(e), c.name, e.value, problem))
			}
		}
		if c.null.line > 0 {
			all = append(all, fmt.Sprintf("%s: column %.40q has %s, which policies read as that text: if it means no value, "+
				"export an empty field instead, as psql does with --csv", s.placeOf(c.null), c.name, c.null.value))
		}
		switch {
		case slices.Contains(reads.Numbers, c.name):
			warn(c.notWhole, "int() cannot read: a policy needs this number, so export it as plain digits")
			warn(c.negative, "is no valid quota: for a plan without a limit, use an override with unlimited")
		case slices.Contains(reads.Columns, c.name):
			const asText = "a policy reads as that text: if it is an ID, a program has changed it, so export the column as text"
			warn(c.decimal, asText)
			warn(c.formatted, asText)
		default:
			warn(c.formatted, "int() cannot read: if a policy needs this number, export it as plain digits")
		}
		if slices.Contains(reads.Days, c.name) {
			warn(c.notDay, "is no billing day: export the day of the month, or a Unix time in seconds")
			if without := s.Rows - c.values; without > 0 {
				all = append(all, fmt.Sprintf("%s: column %.40q is empty in %d rows, whose clients get at most rate.requests: give each a billing day", s.name, c.name, without))
			}
		}
		if slices.Contains(reads.Dates, c.name) {
			warn(c.notDate, "cannot be compared with period.today or period.start: export the date without a time, in the form 2026-12-15")
		} else {
			warn(c.localDate, "expressions cannot read as a date: if a policy needs it, export it in the form 2026-12-15")
		}
	}
	return all
}

func (s Summary) placeOf(e example) string {
	if s.hasNoLines {
		return s.name
	}
	return fmt.Sprintf("%s:%d", s.name, e.line)
}

// CheckRows returns the Warnings for rows from any source, but only about the columns that policies read. They name no row,
// because its key may be a secret.
func CheckRows(name table.Name, rows iter.Seq2[string, table.Row], reads table.Reads) []string {
	s := Summary{name: "table " + name.String(), hasNoLines: true}
	fields := make([]table.Field, len(reads.Columns))
	for _, row := range rows {
		for i, column := range reads.Columns {
			fields[i] = table.Field{Column: column, Value: row.Get(column)}
		}
		s.Rows++
		s.noteColumns(s.Rows, fields)
	}
	return s.Warnings(reads)
}
