package policy

import (
	"strings"

	"github.com/sluice-dev/sluice/enforcer/expression"
)

// expressions compiles the expressions of one document after another. It reuses those that the
// last document had too, which are most of them. The zero value is ready.
type expressions struct {
	compiler expression.Compiler
	bools    memo[*expression.Bool]
	strings  memo[*expression.String]
	ints     memo[*expression.Int]
}

// begin starts the next document. It drops expressions that the last document did not use.
func (e *expressions) begin() {
	e.bools.rotate()
	e.strings.rotate()
	e.ints.rotate()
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
type memoKey struct{ source, issuer string }

// keyOf has the issuer only if it can matter, so that policies of different issuers share their other expressions.
func (e *expressions) keyOf(source string) memoKey {
	if strings.Contains(source, "jwt") {
		return memoKey{source, e.compiler.Issuer}
	}
	return memoKey{source: source}
}

// memo caches compiled expressions, for the current document and the one before.
type memo[E any] struct{ before, now map[memoKey]E }

func (m *memo[E]) rotate() { m.before, m.now = m.now, nil }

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
