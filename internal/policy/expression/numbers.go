package expression

import (
	"strconv"
	"strings"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/interpreter"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// This file converts texts to numbers. It accepts more than CEL does, because applications and databases do.

// intParser converts a text to an integer.
type intParser func(text string) (n int64, ok bool)

// parserFor returns the parser for int(e). A row and a request differ about 2.000, so a text from either gets neither's leniency.
func parserFor(e ast.Expr) intParser {
	var row, other bool
	ast.PreOrderVisit(e, ast.NewExprVisitor(func(part ast.Expr) {
		if part.Kind() == ast.IdentKind {
			isRow := placeOf(part.AsIdent()) == Row
			row = row || isRow
			other = other || !isRow
		}
	}))
	switch {
	case row && other:
		return parseDigits
	case row:
		return table.ParseWhole
	}
	return parseInt
}

func parseDigits(text string) (n int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

func parseInt(text string) (n int64, ok bool) { return parseDigits(plainInteger(text)) }

// plainInteger removes a fraction of zeros, and white space. In a query, the sign of +50 is a space.
func plainInteger(text string) string {
	text = strings.TrimSpace(text)
	if whole, fraction, found := strings.Cut(text, "."); found && strings.Trim(fraction, "0") == "" {
		return whole
	}
	return text
}

// parseNumbers makes the interpreter convert texts as native functions do.
func parseNumbers(tree *cel.Ast) cel.ProgramOption {
	parsers := map[int64]intParser{}
	for _, e := range nodesOf(tree) {
		if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == overloads.TypeConvertInt {
			parsers[e.ID()] = parserFor(e.AsCall().Args()[0])
		}
	}
	return cel.CustomDecoratorV2(func(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := step.(interpreter.InterpretableCall)
		if !ok {
			return step, nil
		}
		convert := conversionOf(call.OverloadID(), parsers[call.ID()])
		if convert == nil {
			return step, nil
		}
		return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
			text, _ := args[0].(types.String)
			return convert(string(text))
		}), nil
	})
}

// conversionOf returns the replacement of an overload, or nil if that converts no text to a number.
func conversionOf(overload string, parse intParser) func(string) ref.Val {
	switch overload {
	case overloads.StringToInt:
		return func(text string) ref.Val {
			if n, ok := parse(text); ok {
				return types.Int(n)
			}
			return types.WrapErr(errNoNumber)
		}
	case overloads.StringToUint:
		return func(text string) ref.Val {
			return types.String(strings.TrimPrefix(plainInteger(text), "+")).ConvertToType(types.UintType)
		}
	case overloads.StringToDouble:
		return func(text string) ref.Val {
			return types.String(strings.TrimSpace(text)).ConvertToType(types.DoubleType)
		}
	}
	return nil
}
