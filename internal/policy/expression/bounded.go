package expression

import (
	"fmt"
	"strings"

	"github.com/google/cel-go/checker"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/parser"
)

// named lists the functions that an expression may call by name. The interpreter checks the cost
// of a call only after it, so no function may return much more than its arguments. This excludes
// join, format and quote. The functions depend on their arguments only, which excludes
// time zones.
const named = "contains endsWith matches startsWith size " +
	"charAt indexOf lastIndexOf lowerAscii replace reverse split substring trim upperAscii " +
	"bool double int string uint " +
	networkFunction + " " + inNetworkFunction + " " + valuesFunction + " " + keysFunction + " " + anyCaseFunction + " " + sha256Function + " " + queryFunction

// checkBounded rejects expressions that the interpreter would stop too late.
func checkBounded(tree *ast.AST) error {
	root := ast.NavigateAST(tree)
	for _, e := range ast.MatchDescendants(root, ast.AllMatcher()) {
		if t := tree.GetType(e.ID()); !flat(t) {
			return errorAt(tree, e, "a value of type %s is not available: use texts, numbers, booleans, and lists or maps of them", t)
		}
		if e.Kind() != ast.CallKind {
			continue
		}
		if err := checkCall(tree, e); err != nil {
			return err
		}
	}
	return nil
}

// flat reports whether a type has at most one level of lists or maps. Nested values can share
// their elements, so a short expression could create a value that takes very long to compare.
func flat(t *types.Type) bool {
	switch t.Kind() {
	case types.BoolKind, types.IntKind, types.UintKind, types.DoubleKind, types.StringKind, types.TypeKind:
		return true
	case types.ListKind, types.MapKind:
		for _, p := range t.Parameters() {
			if k := p.Kind(); k == types.ListKind || k == types.MapKind || !flat(p) {
				return false
			}
		}
		return true
	}
	return false
}

func checkCall(tree *ast.AST, e ast.Expr) error {
	call := e.AsCall()
	switch function := call.FunctionName(); {
	case function == operators.Add && tree.GetType(e.ID()).Kind() == types.ListKind && !accumulates(call):
		// A sum refers to both lists, and CEL walks through all of them to find its size.
		return errorAt(tree, e, "lists cannot be added: write one list")
	case function == overloads.Matches:
		return checkPattern(tree, e)
	case function == replaceFunction:
		return checkReplace(tree, e)
	case function == networkFunction:
		return checkNetwork(tree, e)
	case function == inNetworkFunction:
		return checkInNetwork(tree, e)
	case function == keysFunction, function == anyCaseFunction:
		return checkSearch(tree, e)
	case function == queryFunction:
		return checkQuery(tree, e)
	case isOperator(function):
		return nil
	case !strings.Contains(" "+named+" ", " "+function+" "):
		return errorAt(tree, e, "%s", notAvailable(function))
	}
	return nil
}

// notAvailable returns the error for a call of an unknown function.
func notAvailable(function string) string {
	return fmt.Sprintf("the function %s is not available: use %s", function, strings.ReplaceAll(named, " ", ", "))
}

// accumulates reports whether a sum comes from the macros map and filter. It recognizes the name
// of their variable, which no source can contain.
func accumulates(sum ast.CallExpr) bool {
	left := sum.Args()[0]
	return left.Kind() == ast.IdentKind && left.AsIdent() == parser.HiddenAccumulatorName
}

func isOperator(function string) bool {
	_, found := operators.FindReverse(function)
	return found || function == operators.NotStrictlyFalse
}

// checkPattern requires that the pattern of matches is a literal, so that no client can send one.
func checkPattern(tree *ast.AST, e ast.Expr) error {
	arg := patternOf(e.AsCall())
	pattern, ok := literalString(arg)
	if !ok {
		return errorAt(tree, arg, "the pattern of matches must be a literal: write it in quotes")
	}
	if _, err := parsePattern(pattern); err != nil {
		return errorAt(tree, arg, "%s", err)
	}
	return nil
}

// sizes tells the cost estimate of CEL the size of all variables. With nil they can have any size, so
// its lower bound holds for every request.
type sizes struct{ all *checker.SizeEstimate }

// EstimateSize implements checker.CostEstimator.
func (s sizes) EstimateSize(checker.AstNode) *checker.SizeEstimate { return s.all }

// EstimateCallCost implements checker.CostEstimator.
func (s sizes) EstimateCallCost(function, _ string, _ *checker.AstNode, _ []checker.AstNode) *checker.CallEstimate {
	if s.all != nil && function == overloads.Matches { // sizeOf has a better estimate
		return &checker.CallEstimate{CostEstimate: checker.FixedCostEstimate(1)}
	}
	return nil
}
