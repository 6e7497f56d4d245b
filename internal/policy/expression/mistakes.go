package expression

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
)

// This file finds valid expressions that cannot do what their author meant. They are not errors, because policies with
// them may be in force.

// mistakeIn returns the first such part of a checked expression, or nil.
func mistakeIn(tree *ast.AST) (first *Error) {
	ast.PreOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if first == nil && e.Kind() == ast.CallKind {
			if text := mistakeInCall(e.AsCall()); text != "" {
				first = errorAt(tree, e, "%s", text)
			}
		}
	}))
	return first
}

func mistakeInCall(call ast.CallExpr) string {
	switch args := call.Args(); call.FunctionName() {
	case operators.Equals, operators.NotEquals:
		return cmp.Or(neverMatches(args[0], operators.Equals, args[1]), neverMatches(args[1], operators.Equals, args[0]))
	case operators.In:
		for i := 0; args[1].Kind() == ast.ListKind && i < args[1].AsList().Size(); i++ {
			if text := neverMatches(args[0], operators.Equals, args[1].AsList().Elements()[i]); text != "" {
				return text
			}
		}
	case overloads.StartsWith, overloads.EndsWith, overloads.Contains:
		return neverMatches(call.Target(), call.FunctionName(), args[0])
	case overloads.Matches:
		if call.IsMemberFunction() {
			return routerNotation(call.Target(), args[0])
		}
	case operators.LogicalAnd:
		if text := Contradiction(conjuncts(args[0]), conjuncts(args[1])); text != "" {
			return text + ": write || to accept either"
		}
	case operators.LogicalOr:
		left, a := excludes(args[0])
		if right, b := excludes(args[1]); left.From != 0 && left == right && a != b {
			return fmt.Sprintf("%s always differs from %s or from %s: write && to exclude both", left.Variable(), quote(a), quote(b))
		}
	}
	return ""
}

// conjuncts returns the requirements of all operands of &&.
func conjuncts(e ast.Expr) []Requirement {
	if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.LogicalAnd {
		return append(conjuncts(e.AsCall().Args()[0]), conjuncts(e.AsCall().Args()[1])...)
	}
	return requirementsOf(e)
}

// excludes returns the parts of value != 'literal'. For other expressions the Lookup is zero.
func excludes(e ast.Expr) (_ Lookup, literal string) {
	if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.NotEquals {
		lookup, isLookup := lookupOf(e.AsCall().Args()[0])
		if literal, ok := literalString(e.AsCall().Args()[1]); ok && isLookup {
			return lookup, literal
		}
	}
	return Lookup{}, ""
}

// Contradiction describes why no request meets two lists of requirements, or returns "".
func Contradiction(first, second []Requirement) string {
	for _, a := range first {
		for _, b := range second {
			if a.Lookup == b.Lookup && len(a.Values) > 0 && len(b.Values) > 0 && !a.accepts(b.Values) && !b.accepts(a.Values) {
				return fmt.Sprintf("%s cannot %s and also %s", a.Lookup.Variable(), a.describe(), b.describe())
			}
		}
	}
	return ""
}

// accepts reports whether any of some texts meets the requirement.
func (r *Requirement) accepts(texts []string) bool { return slices.ContainsFunc(texts, r.holdsFor) }

func (r *Requirement) describe() string {
	text := "be " + quote(r.Values[0])
	if r.Prefix {
		text = "begin with " + quote(r.Values[0])
	}
	if len(r.Values) > 1 {
		text += fmt.Sprintf(" (or one of %d more)", len(r.Values)-1)
	}
	return text
}

// quote returns a literal for a message: short, and without control characters.
func quote(text string) string { return quoteAll(fmt.Sprintf("%.60s", text)) }

// quoteAll is quote for a text that must not be cut.
func quoteAll(text string) string {
	escaped := fmt.Sprintf("%q", text)
	return "'" + strings.ReplaceAll(escaped[1:len(escaped)-1], "'", `\'`) + "'"
}

// keyMistake returns the mistake of a text that is the name of a variable in quotes, or nil.
func keyMistake(root ast.Expr) *Error {
	text, _ := literalString(root)
	if name, _, _ := strings.Cut(text, "["); placeOf(name) == 0 {
		return nil
	}
	return &Error{Line: 1, Column: 1, Message: fmt.Sprintf("%s is a constant text, the same for all clients: remove the inner quotes", quote(text))}
}
