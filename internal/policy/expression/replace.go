package expression

import (
	"strings"

	"github.com/google/cel-go/common/ast"
)

const (
	replaceFunction = "replace"

	// maxGrowth is how many times longer one call of replace can make a text. The interpreter counts its cost only afterwards.
	maxGrowth = 4
)

// replacementOf returns the arguments of text.replace(old, with), or false unless both are literals.
func replacementOf(call ast.CallExpr) (old, with string, ok bool) {
	old, hasOld := literalString(call.Args()[0])
	with, hasNew := literalString(call.Args()[1])
	return old, with, hasOld && hasNew
}

// checkReplace rejects a call whose result a client could make very long.
func checkReplace(tree *ast.AST, e ast.Expr) error {
	switch old, with, ok := replacementOf(e.AsCall()); {
	case !ok || old == "":
		return errorAt(tree, e, "replace needs two literals, of which the first is not empty: write for example replace('-', '')")
	case len(with) > maxGrowth*len(old):
		return errorAt(tree, e, "the new text of replace may be at most %d times as long as the old one: use a shorter one", maxGrowth)
	}
	return nil
}

// replacedFormOf returns the form of a call that replaces all occurrences, and otherwise nil.
func replacedFormOf(call ast.CallExpr) *keyForm {
	old, with, ok := replacementOf(call)
	if !ok || len(call.Args()) > 2 {
		return nil
	}
	return &keyForm{kind: replacedForm, text: old, inner: keyFormOf(call.Target()), other: &keyForm{kind: constantForm, text: with}}
}

// survivesReplacing reports whether a chain of replacements can leave a key. Only single characters are sure to be gone:
// removing a longer text can join its two halves again.
func (f *keyForm) survivesReplacing(key string) bool {
	added := ""
	for ; f != nil && f.kind == replacedForm; f = f.inner {
		added += f.other.text
		if len(f.text) == 1 && strings.Contains(key, f.text) && !strings.Contains(added, f.text) {
			return false
		}
	}
	return added != "" || f.allowsCase(key)
}
