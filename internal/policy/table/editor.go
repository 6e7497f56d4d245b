package table

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// Bounds of a row. The SQL functions that write rows have the same ones.
const (
	MaxKeyBytes = 255
	MaxColumns  = 64
	MaxRowBytes = 4096 // of all names and values
)

// Field is one column of a row.
type Field struct{ Column, Value string }

// Check reports a row that is beyond the bounds.
func Check(key string, fields []Field) error {
	size := 0
	for _, f := range fields {
		size += len(f.Column) + len(f.Value)
	}
	switch {
	case key == "":
		return errors.New("the key is empty: give the row a key")
	case len(key) > MaxKeyBytes:
		return fmt.Errorf("the key has %d bytes: use at most %d, or a hash of it", len(key), MaxKeyBytes)
	case len(fields) > MaxColumns:
		return fmt.Errorf("the row has %d columns: use at most %d", len(fields), MaxColumns)
	case size > MaxRowBytes:
		return fmt.Errorf("the names and values of the row have %d bytes: use at most %d", size, MaxRowBytes)
	}
	return nil
}

// deleted stands for the fields in the entry of a deleted row. No row has such fields.
const deleted = "\xff"

// Editor collects changes, and makes a Table with them. It is not safe for concurrent use.
type Editor struct {
	next    Table
	changes [Parts][]byte // entries, in the order of their calls
	changed int64         // their bytes
	fields  []byte
}

// New returns an Editor that begins without rows.
func New() *Editor { return &Editor{next: Table{seed: maphash.MakeSeed()}} }

// Edit returns an Editor that begins with the rows of t.
func (t *Table) Edit() *Editor {
	e := &Editor{next: *t}
	e.next.columns = slices.Clip(t.columns)
	return e
}

// Put adds a row, or replaces the one with the same key. It returns the error of Check.
func (e *Editor) Put(key string, fields []Field) error {
	if err := Check(key, fields); err != nil {
		return err
	}
	e.fields = e.fields[:0]
	for _, f := range fields {
		withColumn := e.appendColumn(e.fields, f.Column) // also without a value, for Table.Columns
		if f.Value != "" || hasTwin(fields, f.Column) {
			e.fields = appendText(withColumn, f.Value)
		}
	}
	e.change(key, e.fields)
	return nil
}

// hasTwin reports whether the name of a field differs from a column's only in case. The row then keeps the column even if it is empty,
// or Row.Get would return the twin's value.
func hasTwin(fields []Field, column string) bool {
	return slices.ContainsFunc(fields, func(f Field) bool { return f.Column != column && strings.EqualFold(f.Column, column) })
}

// Delete removes the row of a key, if there is one.
func (e *Editor) Delete(key string) {
	if len(key) <= MaxKeyBytes {
		e.change(key, []byte(deleted))
	}
}

func (e *Editor) appendColumn(b []byte, name string) []byte {
	number := slices.Index(e.next.columns, name)
	if number < 0 && len(e.next.columns) == unnumbered {
		return appendText(append(b, unnumbered), name)
	}
	if number < 0 {
		number = len(e.next.columns)
		e.next.columns = append(e.next.columns, strings.Clone(name))
	}
	return append(b, byte(number))
}

func (e *Editor) change(key string, fields []byte) {
	entries := &e.changes[maphash.String(e.next.seed, key)%Parts]
	before := len(*entries)
	*entries = appendText(appendText(*entries, key), fields)
	e.changed += int64(len(*entries) - before)
}

// Bytes estimates Table.Bytes as if no change replaced a row. Use it to stop loading a table that is too large.
func (e *Editor) Bytes() int64 { return e.next.bytes + e.changed }

// Table returns the rows with all changes so far. The Editor can go on afterwards.
func (e *Editor) Table() *Table {
	for i, entries := range e.changes {
		if entries == nil {
			continue
		}
		old := e.next.parts[i]
		if old == nil {
			old = &part{}
		} else {
			e.next.bytes -= old.bytes()
		}
		p := e.newPart(old.entries + string(entries))
		if p != nil {
			e.next.rows += p.rows
		}
		e.next.rows -= old.rows
		e.next.bytes += p.bytes()
		e.next.parts[i] = p
		e.changes[i] = nil
	}
	e.changed = 0
	t := e.next
	return &t
}

// newPart returns the part with the last entry of each key, or nil if it has no rows.
func (e *Editor) newPart(entries string) *part {
	all, complete := e.index(entries)
	if complete {
		return all
	}
	var kept []byte
	for _, slot := range all.slots {
		if slot == 0 {
			continue
		}
		if key, fields, _ := cutEntry(entries[slot-1:]); fields != deleted {
			kept = appendText(appendText(kept, key), fields)
		}
	}
	if kept == nil {
		return nil
	}
	p, _ := e.index(string(kept))
	return p
}

// index returns a part whose slots point to the last entry of each key. Complete means that each entry is a row.
func (e *Editor) index(entries string) (p *part, complete bool) {
	p = &part{entries: entries}
	complete = true
	for rest := entries; rest != ""; p.rows++ {
		_, _, rest = cutEntry(rest)
	}
	p.slots = make([]uint32, 2*p.rows)
	for rest := entries; rest != ""; {
		var key, fields string
		offset := len(entries) - len(rest)
		key, fields, rest = cutEntry(rest)
		slot := &p.slots[p.search(maphash.String(e.next.seed, key), key)]
		complete = complete && *slot == 0 && fields != deleted
		*slot = uint32(offset + 1)
	}
	return p, complete
}
