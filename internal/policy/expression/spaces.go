package expression

import (
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
)

// ClaimsWithSpaces returns the claims in which an expression looks for spaces and not for commas, as jwt['scope'].split(' ')
// does. It finds none in a claim that the proxy has turned into a list. For an invalid expression the result is empty.
func (c *Compiler) ClaimsWithSpaces(source string) (claims []string) {
	if c.prepare() != nil {
		return nil
	}
	tree, issues := c.env.Parse(source)
	if issues.Err() != nil {
		return nil
	}
	ast.PreOrderVisit(tree.NativeRep().Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() == ast.CallKind {
			claims = append(claims, claimsWithSpacesIn(e.AsCall())...)
		}
	}))
	return sortedSet(claims)
}

func claimsWithSpacesIn(call ast.CallExpr) (claims []string) {
	operands := slices.Clone(call.Args())
	if call.IsMemberFunction() {
		operands = append(operands, call.Target())
	}
	var texts string
	for _, operand := range operands {
		if l, ok := lookupOf(withoutCleaning(operand)); ok && l.From == Claim {
			claims = append(claims, l.Name)
		}
		text, _ := literalString(operand)
		listed, _ := literals(operand, literalString)
		texts += text + strings.Join(listed, "")
	}
	hasSpace := strings.Contains(texts, " ") || strings.Contains(texts, `\s`)
	if !hasSpace || strings.Contains(texts, ",") {
		return nil
	}
	return claims
}

// withoutCleaning returns the text on which an expression calls functions without arguments, such as lowerAscii or trim.
func withoutCleaning(e ast.Expr) ast.Expr {
	for e.Kind() == ast.CallKind && e.AsCall().IsMemberFunction() && len(e.AsCall().Args()) == 0 {
		e = e.AsCall().Target()
	}
	return e
}
