package expression

import (
	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/checker"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
)

// Size is what an expression needs from an enforcer. It depends only on the source.
type Size struct {
	// Memory is an upper bound on the bytes of the compiled expression.
	Memory int64

	// Cost is the work of each evaluation, apart from what a Budget counts.
	Cost Cost

	// Typical estimates the steps that a Budget counts for a request with short texts.
	Typical int64
}

// Bytes of compiled expressions. TestMemoryIsNotUnderestimated compares them with the heap.
const (
	expressionBytes  = 256
	nativeNodeBytes  = 64 // a closure, or a literal in a list, a set and a requirement
	programBytes     = 16 << 10
	programNodeBytes = 320
	sourceByteBytes  = 4 // the text of literals and names, which CEL copies
)

const (
	// typicalText is the length of the texts and lists for Size.Typical.
	typicalText = 32

	// typicalCookies is the length of the Cookie header for Size.Typical.
	typicalCookies = 256

	// textSteps is the work of a native function on a text of up to shortText bytes.
	textSteps = 24
)

// sizeOf measures a checked expression as if it were native.
func sizeOf(tree *cel.Ast) Size {
	s := Size{Memory: expressionBytes + sourceByteBytes*int64(len(tree.Source().Content()))}
	for _, e := range nodesOf(tree) {
		s.Memory += nativeNodeBytes
		s.Cost.Fixed++
		switch e.Kind() {
		case ast.IdentKind:
			place := placeIn(tree.NativeRep(), e)
			s.Cost.Add(CostOf(place))
			if place == Cookie {
				s.Typical += typicalCookies
			}
		case ast.CallKind:
			s.addCall(e.AsCall())
		}
	}
	return s
}

func (s *Size) addCall(call ast.CallExpr) {
	switch call.FunctionName() {
	case overloads.Matches:
		source, _ := literalString(patternOf(call))
		if p, err := parsePattern(source); err == nil { // checkPattern has reported the error
			s.Memory += p.memory
			if p.prefix == "" { // few of the patterns with a prefix run for one request
				s.Typical += p.stepsFor(typicalText)
			}
		}
		s.Cost.Fixed += textSteps
	case queryFunction:
		s.Cost.Fixed += CostOf(Query).Fixed
	case sha256Function:
		s.Cost.Fixed += 3 * textSteps
	case networkFunction, inNetworkFunction, valuesFunction, keysFunction, anyCaseFunction,
		overloads.Contains, overloads.Size, operators.Add, "lowerAscii", "upperAscii":
		s.Cost.Fixed += textSteps
	}
}

// interpreted changes the result of sizeOf for an expression that runs in the interpreter. A Budget counts all its work.
func (s *Size) interpreted(env *cel.Env, tree *cel.Ast) {
	s.Memory += programBytes + programNodeBytes*int64(len(nodesOf(tree)))
	s.Cost = Cost{Fixed: 1}
	cost, _ := env.EstimateCost(tree, sizes{&checker.SizeEstimate{Max: typicalText}}) // check has reported the error
	s.Typical += startSteps + stepsPerUnit*int64(min(cost.Max, MaxCost))
}

// dropPatterns makes all regular expressions empty, so that compiling them takes no memory.
func dropPatterns(tree *cel.Ast) {
	for _, e := range nodesOf(tree) {
		if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == overloads.Matches {
			patternOf(e.AsCall()).SetKindCase(ast.NewExprFactory().NewLiteral(0, types.String("")))
		}
	}
}

func nodesOf(tree *cel.Ast) (all []ast.Expr) {
	ast.PostOrderVisit(tree.NativeRep().Expr(), ast.NewExprVisitor(func(e ast.Expr) { all = append(all, e) }))
	return all
}

// patternOf returns the pattern of text.matches(pattern) or matches(text, pattern).
func patternOf(matches ast.CallExpr) ast.Expr { return matches.Args()[len(matches.Args())-1] }
