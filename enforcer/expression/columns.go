package expression

import (
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/interpreter"

	"github.com/sluice-dev/sluice/internal/table"
)

// Columns returns what the expression reads of a row. It omits columns whose name is computed.
func (c *compiled[T]) Columns() table.Reads {
	if c.columns == nil {
		return table.Reads{}
	}
	return *c.columns
}

func columnsOf(root ast.Expr) *table.Reads {
	var all table.Reads
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		all.Columns = appendColumn(all.Columns, e)
		if e.Kind() != ast.CallKind {
			return
		}
		switch args := e.AsCall().Args(); e.AsCall().FunctionName() {
		case overloads.TypeConvertInt:
			all.Numbers = appendColumn(all.Numbers, args[0])
		case operators.Equals, operators.NotEquals:
			if slices.ContainsFunc(args, isPeriodStart) {
				all.Dates = appendColumn(appendColumn(all.Dates, args[0]), args[1])
			}
		}
	}))
	return new(all.Union(table.Reads{}))
}

// appendColumn appends the name of a column if e is row['name'].
func appendColumn(names []string, e ast.Expr) []string {
	if l, ok := lookupOf(e); ok && l.From == Row {
		return append(names, l.Name)
	}
	return names
}

func isPeriodStart(e ast.Expr) bool {
	return e.Kind() == ast.IdentKind && placeOf(e.AsIdent()) == PeriodStart
}

// readsOnlyRow reports whether the row is the only variable of e. Then int(e) also accepts 2000.00, as databases write it. The
// values of a client stay strict, because the application may read such a text differently.
func readsOnlyRow(e ast.Expr) bool {
	var row, other bool
	ast.PreOrderVisit(e, ast.NewExprVisitor(func(part ast.Expr) {
		if part.Kind() == ast.IdentKind {
			isRow := placeOf(part.AsIdent()) == Row
			row = row || isRow
			other = other || !isRow
		}
	}))
	return row && !other
}

// parseRowNumbers makes the interpreter convert the values of a row with table.ParseWhole.
func parseRowNumbers(tree *cel.Ast) cel.ProgramOption {
	var calls []int64
	for _, e := range nodesOf(tree) {
		if e.Kind() == ast.CallKind && e.AsCall().FunctionName() == overloads.TypeConvertInt && readsOnlyRow(e.AsCall().Args()[0]) {
			calls = append(calls, e.ID())
		}
	}
	return cel.CustomDecoratorV2(func(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := step.(interpreter.InterpretableCall)
		if !ok || call.OverloadID() != overloads.StringToInt || !slices.Contains(calls, call.ID()) {
			return step, nil
		}
		return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
			text, _ := args[0].(types.String)
			if n, ok := table.ParseWhole(string(text)); ok {
				return types.Int(n)
			}
			return types.WrapErr(errNoNumber)
		}), nil
	})
}
