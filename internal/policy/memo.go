package policy

import (
	"cmp"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// expressions compiles the expressions of one document after another. It reuses those that the
// last document had too, which are most of them. The zero value is ready.
type expressions struct {
	compiler expression.Compiler
	bools    memo[*expression.Bool]
	strings  memo[*expression.String]
	ints     memo[*expression.Int]
	tables   map[expression.Table]*expression.Table // of the current document
	earlier  map[expression.Table]*expression.Table
}

// begin starts the next document. It drops expressions that the last document did not use.
func (e *expressions) begin() {
	e.bools.rotate()
	e.strings.rotate()
	e.ints.rotate()
	e.earlier = e.tables
	e.tables = nil
}

// useTable makes the next expressions read a table. Equal tables have the same address, so that their expressions are reused.
func (e *expressions) useTable(key *expression.String, rows *table.Current) {
	t := expression.Table{Key: key, Rows: rows}
	if e.tables == nil {
		e.tables = map[expression.Table]*expression.Table{}
	}
	e.tables[t] = cmp.Or(e.tables[t], e.earlier[t], &t)
	e.compiler.Table = e.tables[t]
}

func (e *expressions) bool(source string) (*expression.Bool, error) {
	return e.bools.get(e.keyOf(source), e.compiler.Bool)
}

func (e *expressions) string(source string) (*expression.String, error) {
	return e.strings.get(e.keyOf(source), e.compiler.String)
}

func (e *expressions) int(source string) (*expression.Int, error) {
	return e.ints.get(e.keyOf(source), e.compiler.Int)
}

// memoKey identifies a compiled expression.
type memoKey struct {
	source, issuer string
	table          *expression.Table
}

// keyOf has the issuer and the table only if they can matter, so that policies share their other expressions.
func (e *expressions) keyOf(source string) memoKey {
	key := memoKey{source: source}
	if strings.Contains(source, "jwt") {
		key.issuer = e.compiler.Issuer
	}
	if strings.Contains(source, "row") {
		key.table = e.compiler.Table
	}
	return key
}

// memo caches compiled expressions, for the current document and the one before.
type memo[E any] struct{ before, now map[memoKey]E }

func (m *memo[E]) rotate() {
	m.before = m.now
	m.now = nil
}

func (m *memo[E]) get(key memoKey, compile func(string) (E, error)) (compiled E, err error) {
	if compiled, ok := m.now[key]; ok {
		return compiled, nil
	}
	compiled, ok := m.before[key]
	if !ok {
		compiled, err = compile(key.source)
	}
	if err != nil {
		return compiled, err
	}
	if m.now == nil {
		m.now = map[memoKey]E{}
	}
	m.now[key] = compiled
	return compiled, nil
}
