package expression

import (
	"strings"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// queryFunction is descriptor.query('path', 'name'). It reads a parameter from an entry that has a path with its query, as
// request.query does. Envoy's own action for a parameter sends only the first value.
const queryFunction = "query"

// entryParameter has the arguments of queryFunction.
type entryParameter struct{ entry, name string }

// entryParameterOf returns the arguments of an expression that is a valid call of queryFunction.
func entryParameterOf(e ast.Expr) (_ entryParameter, ok bool) {
	call := e.AsCall()
	if e.Kind() != ast.CallKind || call.FunctionName() != queryFunction || placeOf(call.Target().AsIdent()) != DescriptorEntry {
		return entryParameter{}, false
	}
	entry, _ := literalString(call.Args()[0])
	name, _ := literalString(call.Args()[1])
	return entryParameter{entry, name}, entry != "" && name != ""
}

func checkQuery(tree *ast.AST, e ast.Expr) error {
	if _, ok := entryParameterOf(e); !ok {
		return errorAt(tree, e, "query takes the names of a descriptor's entry and of a parameter in it: write descriptor.query('path', 'user')")
	}
	return nil
}

func (p entryParameter) get(in *Input) string {
	path := Lookup{From: DescriptorEntry, Name: p.entry}.Get(in)
	_, query, _ := strings.Cut(path, "?")
	searched := len(path)
	if in.repeats() {
		searched -= len(query)
	}
	if !in.spendOn(searched) || query == "" {
		return ""
	}
	in.query = canonical.Query(query)
	return in.choose(&in.query, source{name: p.name, query: in.query}, true)
}

// declareQuery declares queryFunction for the interpreter.
func declareQuery() cel.EnvOption {
	return cel.Function(queryFunction, cel.MemberOverload(
		"map_query_string_string", []*cel.Type{cel.MapType(cel.StringType, cel.StringType), cel.StringType, cel.StringType}, cel.StringType,
		cel.FunctionBinding(func(args ...ref.Val) ref.Val {
			l, ok := args[0].(lookups)
			if cost := CostOf(DescriptorEntry); !ok || !l.in.spend(cost.Steps(l.in)) {
				return types.String("")
			}
			return types.String(entryParameter{l.get(args[1]).Name, l.get(args[2]).Name}.get(l.in))
		}),
	))
}
