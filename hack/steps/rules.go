package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

const (
	unrelatedValues = "the statement assigns unrelated values: write one assignment on each line"
	hiddenStep      = "a step hides before the condition: move it to a line of its own"
)

// check reports each statement that takes several steps.
func check(file *ast.File, report func(s ast.Stmt, advice string)) {
	inLoopHeader := map[ast.Stmt]bool{} // which has room for only one statement
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ForStmt:
			inLoopHeader[n.Init] = true
			inLoopHeader[n.Post] = true
			if isHidden(n.Init) && !isAssignment(n.Init) {
				report(n.Init, hiddenStep)
			}
		case *ast.IfStmt:
			if isHidden(n.Init) {
				report(n.Init, hiddenStep)
			}
		case *ast.SwitchStmt:
			if isHidden(n.Init) {
				report(n.Init, hiddenStep)
			}
		case *ast.AssignStmt:
			if len(n.Rhs) > 1 && !inLoopHeader[n] && !isSwap(n) && !isPair(n) {
				report(n, unrelatedValues)
			}
		}
		return true
	})
}

func isAssignment(s ast.Stmt) bool {
	_, ok := s.(*ast.AssignStmt)
	return ok
}

// isHidden reports whether the statement before a condition does more than to prepare it. It may declare variables, or take
// the results of a call that end in err or ok.
func isHidden(init ast.Stmt) bool {
	s, ok := init.(*ast.AssignStmt)
	if !ok {
		return init != nil
	}
	last := types.ExprString(s.Lhs[len(s.Lhs)-1])
	return s.Tok != token.DEFINE && (len(s.Rhs) > 1 || last != "err" && last != "ok")
}

// isSwap reports whether two variables each get a value that reads the other.
func isSwap(s *ast.AssignStmt) bool {
	return len(s.Rhs) == 2 && reads(s.Rhs[0], s.Lhs[1]) && reads(s.Rhs[1], s.Lhs[0])
}

func reads(value, variable ast.Expr) bool {
	return slices.ContainsFunc(slices.Collect(ast.Preorder(value)), func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		return ok && types.ExprString(e) == types.ExprString(variable)
	})
}

// isPair reports whether two values are made in the same way, such as a.Key and b.Key, or min(a, b) and max(a, b). The got and
// want of a test are a pair too.
func isPair(s *ast.AssignStmt) bool {
	if len(s.Rhs) != 2 {
		return false
	}
	if types.ExprString(s.Lhs[0]) == "got" && types.ExprString(s.Lhs[1]) == "want" {
		return true
	}
	return origin(s.Rhs[0]) != "" && origin(s.Rhs[0]) == origin(s.Rhs[1])
}

// origin returns the field, the function or the collection that a value comes from, or "".
func origin(value ast.Expr) string {
	switch e := value.(type) {
	case *ast.UnaryExpr:
		return origin(e.X)
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.IndexExpr:
		return types.ExprString(e.X)
	case *ast.SliceExpr:
		return types.ExprString(e.X)
	case *ast.CallExpr:
		name, isPlain := e.Fun.(*ast.Ident)
		switch {
		case !isPlain:
			return origin(e.Fun)
		case name.Name == "min" || name.Name == "max":
			return "bound"
		case types.Universe.Lookup(name.Name) == nil: // any two values may come from make or append
			return name.Name
		}
	}
	return ""
}
