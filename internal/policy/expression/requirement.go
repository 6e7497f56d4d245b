package expression

import (
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
)

// Requirement is a necessary condition. The value of the Lookup must be one of Values or, with
// Prefix, begin with one of them.
type Requirement struct {
	Lookup Lookup
	Values []string // sorted and unique; no prefix begins with another one
	Prefix bool
}

// Holds reports whether an input meets the requirement.
func (r *Requirement) Holds(in *Input) bool { return r.holdsFor(r.Lookup.Get(in)) }

func (r *Requirement) holdsFor(text string) bool {
	if !r.Prefix {
		return slices.Contains(r.Values, text)
	}
	return slices.ContainsFunc(r.Values, func(v string) bool { return strings.HasPrefix(text, v) })
}

// requirementsOf returns the necessary conditions for an expression to be true: equality with a
// literal, membership in a list of literals, or a prefix. There is at most one for each Lookup.
func requirementsOf(e ast.Expr) []Requirement {
	if e.Kind() != ast.CallKind {
		return nil
	}
	call := e.AsCall()
	switch args := call.Args(); call.FunctionName() {
	case operators.LogicalAnd:
		return allOf(requirementsOf(args[0]), requirementsOf(args[1]))
	case operators.LogicalOr:
		return oneOf(requirementsOf(args[0]), requirementsOf(args[1]))
	case operators.Equals:
		for i := range args {
			if value, ok := literalString(args[1-i]); ok {
				return require(args[i], false, value)
			}
		}
	case operators.In:
		if values, ok := literals(args[1], literalString); ok {
			return require(args[0], false, values...)
		}
	case overloads.StartsWith:
		if value, ok := literalString(args[0]); ok && value != "" {
			return require(call.Target(), true, value)
		}
	}
	return nil
}

func require(e ast.Expr, prefix bool, values ...string) []Requirement {
	lookup, ok := lookupOf(e)
	if !ok || lookup.From == Cookie || lookup.From == JSON || lookup.From == Row { // these can fail, and then the limit applies
		return nil
	}
	return []Requirement{{lookup, sortedSet(values), prefix}}
}

// allOf returns the requirements of both operands of &&. If both have one for the same Lookup, it
// returns the narrower one.
func allOf(left, right []Requirement) []Requirement {
	for _, r := range right {
		i := slices.IndexFunc(left, func(l Requirement) bool { return l.Lookup == r.Lookup })
		switch {
		case i < 0:
			left = append(left, r)
		case left[i].Prefix && !r.Prefix, left[i].Prefix == r.Prefix && len(r.Values) < len(left[i].Values):
			left[i] = r
		}
	}
	return left
}

// oneOf returns the requirements of ||. Only a Lookup with a requirement in both operands has one.
func oneOf(left, right []Requirement) []Requirement {
	var both []Requirement
	for _, l := range left {
		for _, r := range right {
			if l.Lookup != r.Lookup {
				continue
			}
			u := Requirement{l.Lookup, sortedSet(slices.Concat(l.Values, r.Values)), l.Prefix || r.Prefix}
			if u.Prefix {
				u.Values = shortest(u.Values)
			}
			if !u.Prefix || u.Values[0] != "" {
				both = append(both, u)
			}
		}
	}
	return both
}

// shortest removes sorted prefixes that begin with another one.
func shortest(prefixes []string) []string {
	kept := prefixes[:0]
	for _, p := range prefixes {
		if len(kept) == 0 || !strings.HasPrefix(p, kept[len(kept)-1]) {
			kept = append(kept, p)
		}
	}
	return kept
}
