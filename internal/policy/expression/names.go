package expression

import (
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// These functions read all names of a map variable.
const (
	// keysFunction is descriptor.keys(). It returns the names of all entries, in order.
	keysFunction = "keys"

	// anyCaseFunction is request.query.anyCase('name'). It is like request.query['name'], but ignores the case of the
	// name, as nginx does.
	anyCaseFunction = "anyCase"
)

// checkSearch checks the variable of keysFunction or anyCaseFunction.
func checkSearch(tree *ast.AST, e ast.Expr) error {
	place := DescriptorEntry
	usage := "descriptor.keys()"
	if e.AsCall().FunctionName() == anyCaseFunction {
		place = Query
		usage = "request.query.anyCase('name')"
	}
	if target := e.AsCall().Target(); target.Kind() != ast.IdentKind || placeOf(target.AsIdent()) != place {
		return errorAt(tree, e, "this value has no function %s: write %s", e.AsCall().FunctionName(), usage)
	}
	return nil
}

// declareSearches declares keysFunction and anyCaseFunction for the interpreter.
func declareSearches() (keys, anyCase cel.EnvOption) {
	texts := cel.MapType(cel.StringType, cel.StringType)
	keys = cel.Function(keysFunction, cel.MemberOverload(
		"map_keys", []*cel.Type{texts}, cel.ListType(cel.StringType),
		cel.UnaryBinding(func(variable ref.Val) ref.Val {
			var found []string
			if l, ok := variable.(lookups); ok && l.in.Descriptor != nil && l.in.spend(stepsPerUnit*int64(len(l.in.Descriptor.Entries))) {
				for _, e := range l.in.Descriptor.Entries {
					found = append(found, e.Key)
				}
			}
			return valueList{types.NewStringList(types.DefaultTypeAdapter, found)}
		}),
	))
	anyCase = cel.Function(anyCaseFunction, cel.MemberOverload(
		"map_anyCase_string", []*cel.Type{texts, cel.StringType}, cel.StringType,
		cel.BinaryBinding(func(variable, name ref.Val) ref.Val {
			l, ok := variable.(lookups)
			if cost := CostOf(Query); !ok || !l.in.spend(cost.Steps(l.in)) {
				return types.String("")
			}
			if text := anyCaseValue(l.in, l.get(name).Name); l.in.spendOn(len(text)) {
				return types.String(text)
			}
			return types.String("")
		}),
	))
	return keys, anyCase
}

// nativeKeysEqual compiles descriptor.keys() == ['a', 'b'].
func nativeKeysEqual(left, right ast.Expr) func(*Input) bool {
	want, ok := literals(right, literalString)
	if !ok || left.Kind() != ast.CallKind || left.AsCall().FunctionName() != keysFunction {
		return nil
	}
	return func(in *Input) bool {
		if in.Descriptor == nil {
			return len(want) == 0
		}
		return slices.EqualFunc(in.Descriptor.Entries, want, func(e request.Entry, key string) bool { return e.Key == key })
	}
}

// anyCaseOf returns the name in request.query.anyCase('name').
func anyCaseOf(e ast.Expr) (name string, ok bool) {
	if e.Kind() != ast.CallKind || e.AsCall().FunctionName() != anyCaseFunction {
		return "", false
	}
	return literalString(e.AsCall().Args()[0])
}

// nativeAnyCase compiles request.query.anyCase('name').
func nativeAnyCase(call ast.CallExpr) func(*Input) string {
	name, ok := literalString(call.Args()[0])
	if !ok {
		return nil
	}
	return func(in *Input) string { return anyCaseValue(in, name) }
}

func anyCaseValue(in *Input, name string) string {
	const stepsPerName = 4
	if in.HTTP == nil {
		return ""
	}
	query, ok := in.HTTP.Query.(request.CaseFolder)
	switch _, hasSeveral := query.(ambiguous); {
	case !ok:
		return request.Find(in.HTTP.Query, name)
	case !in.repeats() && !in.spend(stepsPerName*int64(query.MaxNames())):
		return ""
	case hasSeveral && in.Readings != nil:
		return in.choose(query, source{name: name, spelling: canonical.AnyCase}, true)
	}
	return query.GetAnyCase(name)
}
