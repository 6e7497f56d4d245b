package expression

import (
	"slices"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"

	"github.com/sluice-dev/sluice/internal/policy/table"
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
		case operators.Equals, operators.NotEquals, operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals:
			if slices.ContainsFunc(args, isDate) {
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

func isDate(e ast.Expr) bool {
	return e.Kind() == ast.IdentKind && placeOf(e.AsIdent()).isDate()
}
