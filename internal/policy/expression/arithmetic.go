package expression

import (
	"errors"
	"math"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
)

// ErrOverflow is the error of an expression with a number that does not fit into 64 bits. It has the text of CEL's error.
var ErrOverflow = errors.New("integer overflow")

var (
	errDivisionByZero = errors.New("division by zero")
	errNoNumber       = errors.New("type conversion error from 'string' to 'int'") // as in CEL
)

// nativeArithmetic compiles a whole cost, such as a sum of tokens times prices. Conditions have no native arithmetic,
// because && and || would have to absorb its errors.
func nativeArithmetic(e ast.Expr) func(*Input) int64 {
	if e.Kind() != ast.CallKind {
		return nativeInt(e)
	}
	var operator func(a, b int64) (int64, error)
	call := e.AsCall()
	switch call.FunctionName() {
	case operators.Conditional:
		return nativeChoice(call.Args(), nativeArithmetic)
	case overloads.TypeConvertInt:
		return nativeParse(call.Args()[0])
	case operators.Add:
		operator = add
	case operators.Subtract:
		operator = subtract
	case operators.Multiply:
		operator = multiply
	case operators.Divide:
		operator = divide
	default:
		return nativeInt(e)
	}
	a, b := nativeArithmetic(call.Args()[0]), nativeArithmetic(call.Args()[1])
	if a == nil || b == nil {
		return nil
	}
	return func(in *Input) int64 {
		n, err := operator(a(in), b(in))
		if err != nil {
			in.fail(err)
		}
		return n
	}
}

// nativeParse compiles int(text).
func nativeParse(arg ast.Expr) func(*Input) int64 {
	text := nativeString(arg)
	if text == nil {
		return nil
	}
	parse := parserFor(arg)
	return func(in *Input) int64 {
		s := text(in)
		if !in.spendOn(len(s)) {
			return 0
		}
		n, ok := parse(s)
		if !ok {
			in.fail(errNoNumber)
		}
		return n
	}
}

func add(a, b int64) (int64, error) {
	if sum := a + b; (sum > a) == (b > 0) {
		return sum, nil
	}
	return 0, ErrOverflow
}

func subtract(a, b int64) (int64, error) {
	if difference := a - b; (difference < a) == (b > 0) {
		return difference, nil
	}
	return 0, ErrOverflow
}

func multiply(a, b int64) (int64, error) {
	if product := a * b; a == 0 || product/a == b && (a != -1 || b != math.MinInt64) {
		return product, nil
	}
	return 0, ErrOverflow
}

func divide(a, b int64) (int64, error) {
	switch {
	case b == 0:
		return 0, errDivisionByZero
	case a == math.MinInt64 && b == -1:
		return 0, ErrOverflow
	}
	return a / b, nil
}
