// Package table keeps the rows that expressions read as row['column'], such as the plan of each customer.
//
// A Table is immutable, so requests read it without a lock. Its rows are divided among many parts, and a change copies
// only the parts that it touches. A part has no pointer to a row, so the garbage collector does not visit them.
package table

import (
	"encoding/binary"
	"hash/maphash"
	"iter"
	"math/bits"
	"slices"
	"strings"
)

// Parts is the number of parts. It makes a part of a million rows about 100 kB large.
const Parts = 1024

// Table has rows by their keys. It is immutable and safe for concurrent use. Make one with an Editor.
type Table struct {
	seed    maphash.Seed
	columns []string // names, by their number in a row
	parts   [Parts]*part
	rows    int
	bytes   int64
}

// part has the rows whose keys have the same hash modulo Parts.
type part struct {
	entries string   // for each row its key and its fields, both as texts
	slots   []uint32 // hash table: the offset of an entry plus 1, or 0
	rows    int
}

// Len returns the number of rows.
func (t *Table) Len() int { return t.rows }

// Bytes returns the memory of the rows.
func (t *Table) Bytes() int64 { return t.bytes }

// Columns returns the columns that a row has or has had, even without a value. It omits those after the first 255. Don't change the result.
func (t *Table) Columns() []string { return t.columns }

// All yields the rows.
func (t *Table) All() iter.Seq2[string, Row] {
	return func(yield func(string, Row) bool) {
		for _, p := range t.parts {
			if !t.yieldPart(p, yield) {
				return
			}
		}
	}
}

// Part yields the rows of one of the Parts.
func (t *Table) Part(number int) iter.Seq2[string, Row] {
	return func(yield func(string, Row) bool) { t.yieldPart(t.parts[number], yield) }
}

// Lineage is the same for tables that come from each other by edits. Only those have each key in the same part.
func (t *Table) Lineage() uint64 { return maphash.String(t.seed, "lineage") }

// ChangedSince yields at least the rows that an earlier version lacks, or has with other values.
func (t *Table) ChangedSince(old *Table) iter.Seq2[string, Row] {
	shared := min(len(t.columns), len(old.columns))
	sameNumbers := slices.Equal(t.columns[:shared], old.columns[:shared])
	return func(yield func(string, Row) bool) {
		yieldChanged := func(key string, row Row) bool {
			before, found := old.Find(key)
			return found && sameNumbers && before.fields == row.fields || yield(key, row)
		}
		for i, p := range t.parts {
			if p != old.parts[i] && !t.yieldPart(p, yieldChanged) {
				return
			}
		}
	}
}

// yieldPart yields the rows of a part, which may be nil. It returns false if yield does.
func (t *Table) yieldPart(p *part, yield func(string, Row) bool) bool {
	if p == nil {
		return true
	}
	for rest := p.entries; rest != ""; {
		var key, fields string
		key, fields, rest = cutEntry(rest)
		if !yield(key, Row{t, fields}) {
			return false
		}
	}
	return true
}

// Find returns the row of a key. Without one, it returns the zero Row.
func (t *Table) Find(key string) (_ Row, found bool) {
	hash := maphash.String(t.seed, key)
	p := t.parts[hash%Parts]
	if p == nil {
		return Row{}, false
	}
	slot := p.slots[p.search(hash, key)]
	if slot == 0 {
		return Row{}, false
	}
	_, fields, _ := cutEntry(p.entries[slot-1:])
	return Row{t, fields}, true
}

// search returns the slot of a key, or the empty one where it belongs.
func (p *part) search(hash uint64, key string) int {
	first, _ := bits.Mul64(hash, uint64(len(p.slots)))
	for i := int(first); ; i++ {
		if i == len(p.slots) {
			i = 0
		}
		if p.slots[i] == 0 {
			return i
		}
		if other, _ := cutText(p.entries[p.slots[i]-1:]); other == key {
			return i
		}
	}
}

func (p *part) bytes() int64 {
	const overhead, slotBytes = 64, 4
	if p == nil {
		return 0
	}
	return int64(overhead + len(p.entries) + slotBytes*len(p.slots))
}

// Row is one row of a Table. In the zero value, all columns are "".
type Row struct {
	table  *Table
	fields string // for each the number of its column, or unnumbered and its name; then its value
}

// unnumbered marks a column that came after a table had used all other numbers.
const unnumbered = 255

// Get returns the value of a column, or "". The name may be in another letter case, unless two columns of the row differ only in case.
// Other rows play no part, so the result does not depend on which ones an enforcer has seen before.
func (r Row) Get(column string) string {
	value := ""
	matches := 0
	for rest := r.fields; rest != ""; {
		var f Field
		f, rest = r.cutField(rest)
		if f.Column == column {
			return f.Value
		}
		if strings.EqualFold(f.Column, column) {
			value = f.Value
			matches++
		}
	}
	if matches > 1 {
		return ""
	}
	return value
}

// AppendFields appends the columns that have a value, and empty ones that differ from another only in case.
func (r Row) AppendFields(fields []Field) []Field {
	for rest := r.fields; rest != ""; {
		var f Field
		f, rest = r.cutField(rest)
		fields = append(fields, f)
	}
	return fields
}

func (r Row) cutField(fields string) (f Field, rest string) {
	if number := fields[0]; number == unnumbered {
		f.Column, rest = cutText(fields[1:])
	} else {
		f.Column = r.table.columns[number]
		rest = fields[1:]
	}
	f.Value, rest = cutText(rest)
	return f, rest
}

// appendText appends a text after its length. The length is a varint, and the bounds of a row keep it within two bytes.
func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func cutText(s string) (text, rest string) {
	start := 1
	n := int(s[0])
	if n >= 0x80 {
		start = 2
		n = n&0x7f | int(s[1])<<7
	}
	return s[start : start+n], s[start+n:]
}

func cutEntry(s string) (key, fields, rest string) {
	key, rest = cutText(s)
	fields, rest = cutText(rest)
	return key, fields, rest
}
