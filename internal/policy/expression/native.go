package expression

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
)

// These functions compile expressions with common shapes to native functions. They return nil for
// other shapes. A native function fails only through Input.fail, and then the whole expression does, also in the
// interpreter. So && and || need not absorb errors, as they do in CEL.

func nativeString(e ast.Expr) func(*Input) string {
	if s, ok := literalString(e); ok {
		return func(*Input) string { return s }
	}
	if lookup, ok := lookupOf(e); ok {
		return lookup.reader()
	}
	if e.Kind() != ast.CallKind {
		return nil
	}
	call := e.AsCall()
	switch args := call.Args(); call.FunctionName() {
	case operators.Conditional:
		return nativeChoice(args, nativeString)
	case operators.Add:
		return nativeTexts(nativeString(args[0]), args[1], func(a, b string) string { return a + b })
	case "lowerAscii":
		return nativeMap(call.Target(), lowerASCII)
	case "upperAscii":
		return nativeMap(call.Target(), upperASCII)
	case sha256Function:
		return nativeMap(args[0], hashOf)
	case networkFunction:
		return nativeNetwork(call)
	case anyCaseFunction:
		return nativeAnyCase(call)
	case queryFunction:
		p, _ := entryParameterOf(e) // checkQuery has rejected other forms
		return p.get
	case operators.Index:
		return nativeValue(call)
	}
	return nil
}

func nativeInt(e ast.Expr) func(*Input) int64 {
	switch e.Kind() {
	case ast.LiteralKind:
		if n, ok := literalInt(e); ok {
			return func(*Input) int64 { return n }
		}
	case ast.IdentKind:
		if place := placeOf(e.AsIdent()); place.numeric() {
			return place.number
		}
	case ast.CallKind:
		call := e.AsCall()
		switch args := call.Args(); call.FunctionName() {
		case operators.Conditional:
			return nativeChoice(args, nativeInt)
		case overloads.Size:
			if call.IsMemberFunction() {
				return nativeMap(call.Target(), countRunes)
			}
			return nativeMap(args[0], countRunes)
		}
	}
	return nil
}

func nativeBool(e ast.Expr) func(*Input) bool {
	switch e.Kind() {
	case ast.LiteralKind:
		if b, ok := e.AsLiteral().(types.Bool); ok {
			return func(*Input) bool { return bool(b) }
		}
	case ast.CallKind:
		if c := e.AsCall(); c.IsMemberFunction() {
			return nativeTest(c)
		}
		return nativeOperator(e.AsCall())
	}
	return nil
}

func nativeOperator(c ast.CallExpr) func(*Input) bool {
	args := c.Args()
	switch c.FunctionName() {
	case operators.LogicalNot:
		return nativeNot(nativeBool(args[0]))
	case operators.LogicalAnd:
		return nativePair(args, func(a, b func(*Input) bool) func(*Input) bool {
			return func(in *Input) bool { return a(in) && b(in) }
		})
	case operators.LogicalOr:
		return nativePair(args, func(a, b func(*Input) bool) func(*Input) bool {
			return func(in *Input) bool { return a(in) || b(in) }
		})
	case operators.Conditional:
		return nativeChoice(args, nativeBool)
	case operators.Equals:
		return nativeEquals(args)
	case operators.NotEquals:
		return nativeNot(nativeEquals(args))
	case operators.In:
		return nativeIn(args[0], args[1])
	case operators.Less:
		return nativeOrder(args, func(a, b int64) bool { return a < b })
	case operators.LessEquals:
		return nativeOrder(args, func(a, b int64) bool { return a <= b })
	case operators.Greater:
		return nativeOrder(args, func(a, b int64) bool { return a > b })
	case operators.GreaterEquals:
		return nativeOrder(args, func(a, b int64) bool { return a >= b })
	}
	return nil
}

// nativeOrder compiles a comparison of two numbers, or of two texts such as dates.
func nativeOrder(args []ast.Expr, holds func(a, b int64) bool) func(*Input) bool {
	if a := nativeString(args[0]); a != nil {
		return nativeTexts(a, args[1], func(a, b string) bool { return holds(int64(strings.Compare(a, b)), 0) })
	}
	return nativeInfix(args, nativeInt, holds)
}

// nativeTest compiles text.function(part).
func nativeTest(c ast.CallExpr) func(*Input) bool {
	var test func(text, part string) bool
	switch c.FunctionName() {
	case overloads.StartsWith:
		test = strings.HasPrefix
	case overloads.EndsWith:
		test = strings.HasSuffix
	case overloads.Contains:
		test = strings.Contains
	case overloads.Matches:
		return nativeMatches(c)
	case inNetworkFunction:
		return nativeInNetwork(c)
	default:
		return nil
	}
	text := nativeString(c.Target())
	if text == nil {
		return nil
	}
	switch part, literal := literalString(c.Args()[0]); {
	case !literal:
		return nativeTexts(text, c.Args()[0], test)
	case c.FunctionName() == overloads.Contains:
		return func(in *Input) bool {
			s := text(in)
			return in.spendOn(len(s)) && strings.Contains(s, part)
		}
	default:
		return func(in *Input) bool { return test(text(in), part) }
	}
}

// nativeMatches compiles text.matches(pattern).
func nativeMatches(c ast.CallExpr) func(*Input) bool {
	text := nativeString(c.Target())
	if text == nil {
		return nil
	}
	source, _ := literalString(patternOf(c))
	p, err := compilePattern(source)
	if err != nil {
		return nil
	}
	return func(in *Input) bool { return p.match(in, text(in)) }
}

func nativeEquals(args []ast.Expr) func(*Input) bool {
	left, right := args[0], args[1]
	if keys := nativeKeysEqual(left, right); keys != nil {
		return keys
	}
	if _, ok := literalString(left); ok {
		left, right = right, left
	}
	if a := nativeString(left); a != nil {
		if value, ok := literalString(right); ok {
			if l, ok := lookupOf(left); ok && value == "" && l.From.hasReadings() { // one reading then stands for a whole list
				return func(in *Input) bool { return !l.Present(in) }
			}
			return func(in *Input) bool { return a(in) == value }
		}
		return nativeTexts(a, right, func(a, b string) bool { return a == b })
	}
	return nativeInfix(args, nativeInt, func(a, b int64) bool { return a == b })
}

// nativeIn compiles `value in [literals]`, and `'name' in variable`. A search in a short list is
// faster than a map.
func nativeIn(element, list ast.Expr) func(*Input) bool {
	const short = 8
	if list.Kind() == ast.IdentKind {
		name, ok := literalString(element)
		if place := placeOf(list.AsIdent()); ok && place.named() {
			l := Lookup{From: place, Name: name}
			return func(in *Input) bool { return l.in(in).Present(in) }
		}
		return nil
	}
	if numbers, ok := literals(list, literalInt); ok && len(numbers) > 0 {
		return nativeInNumbers(nativeInt(element), numbers)
	}
	text := nativeString(element)
	if name, ok := valuesOf(list); ok && text != nil {
		return nativeInValues(text, name)
	}
	values, ok := literals(list, literalString)
	if text == nil || !ok {
		return nil
	}
	if len(values) <= short {
		return func(in *Input) bool { return slices.Contains(values, text(in)) }
	}
	set := make(map[string]struct{}, len(values))
	for _, v := range values {
		set[v] = struct{}{}
	}
	return func(in *Input) bool {
		s := text(in)
		if len(s) > utf8.UTFMax*MaxSource { // longer than any literal, and slow to hash
			return false
		}
		_, found := set[s]
		return found
	}
}

func nativeInNumbers(number func(*Input) int64, numbers []int64) func(*Input) bool {
	if number == nil {
		return nil
	}
	return func(in *Input) bool { return slices.Contains(numbers, number(in)) }
}

func nativeNot(f func(*Input) bool) func(*Input) bool {
	if f == nil {
		return nil
	}
	return func(in *Input) bool { return !f(in) }
}

func nativePair(args []ast.Expr, join func(a, b func(*Input) bool) func(*Input) bool) func(*Input) bool {
	a, b := nativeBool(args[0]), nativeBool(args[1])
	if a == nil || b == nil {
		return nil
	}
	return join(a, b)
}

// nativeChoice compiles condition ? yes : no. It compiles the condition last, because nativeEquals tries two types:
// otherwise the time would double with each nested choice.
func nativeChoice[T any](args []ast.Expr, native func(ast.Expr) func(*Input) T) func(*Input) T {
	yes, no := native(args[1]), native(args[2])
	if yes == nil || no == nil {
		return nil
	}
	condition := nativeBool(args[0])
	if condition == nil {
		return nil
	}
	return func(in *Input) T {
		if condition(in) {
			return yes(in)
		}
		return no(in)
	}
}

// nativeInfix compiles an operator with two operands.
func nativeInfix[A, T any](args []ast.Expr, native func(ast.Expr) func(*Input) A, operator func(a, b A) T) func(*Input) T {
	a, b := native(args[0]), native(args[1])
	if a == nil || b == nil {
		return nil
	}
	return func(in *Input) T { return operator(a(in), b(in)) }
}

// nativeTexts compiles a function that reads all of two texts. A may be nil.
func nativeTexts[T any](a func(*Input) string, second ast.Expr, function func(a, b string) T) func(*Input) T {
	b := nativeString(second)
	if a == nil || b == nil {
		return nil
	}
	return func(in *Input) (value T) {
		x := a(in)
		y := b(in)
		if in.spendOn(len(x) + len(y)) {
			value = function(x, y)
		}
		return value
	}
}

// nativeMap compiles a function that reads all of a text.
func nativeMap[T any](text ast.Expr, function func(string) T) func(*Input) T {
	f := nativeString(text)
	if f == nil {
		return nil
	}
	return func(in *Input) (value T) {
		if s := f(in); in.spendOn(len(s)) {
			value = function(s)
		}
		return value
	}
}

func countRunes(s string) int64 { return int64(utf8.RuneCountInString(s)) }
