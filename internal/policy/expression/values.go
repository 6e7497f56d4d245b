package expression

import (
	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	"github.com/google/cel-go/interpreter"
)

// valuesFunction is descriptor.values('name'). It returns the values of all entries with this
// name, in order. Envoy sends the same name several times for actions without a name, such as
// generic_key. An index beyond the end of the list returns "".
const (
	valuesFunction = "values"
	valuesOverload = "map_values_string"
)

// valuesOf returns the name in descriptor.values('name').
func valuesOf(e ast.Expr) (name string, ok bool) {
	if e.Kind() != ast.CallKind {
		return "", false
	}
	call := e.AsCall()
	if call.FunctionName() != valuesFunction || !call.IsMemberFunction() {
		return "", false
	}
	return literalString(call.Args()[0])
}

// nativeValue compiles descriptor.values('name')[position].
func nativeValue(call ast.CallExpr) func(*Input) string {
	name, ok := valuesOf(call.Args()[0])
	position, literal := literalInt(call.Args()[1])
	if !ok || !literal {
		return nil
	}
	return func(in *Input) string {
		if in.Descriptor == nil {
			return ""
		}
		left := position
		for i := range in.Descriptor.Entries {
			if e := &in.Descriptor.Entries[i]; e.Key == name {
				if left == 0 {
					return e.Value
				}
				left--
			}
		}
		return ""
	}
}

// nativeInValues compiles text in descriptor.values('name').
func nativeInValues(text func(*Input) string, name string) func(*Input) bool {
	return func(in *Input) bool {
		if in.Descriptor == nil {
			return false
		}
		value := text(in)
		if len(value) > shortText && !in.spendOn(len(value)*len(in.Descriptor.Entries)/shortText) { // comparing is fast
			return false
		}
		for i := range in.Descriptor.Entries {
			if e := &in.Descriptor.Entries[i]; e.Key == name && e.Value == value {
				return true
			}
		}
		return false
	}
}

// declareValues declares valuesFunction for the interpreter.
func declareValues() cel.EnvOption {
	return cel.Function(valuesFunction, cel.MemberOverload(
		valuesOverload, []*cel.Type{cel.MapType(cel.StringType, cel.StringType), cel.StringType}, cel.ListType(cel.StringType),
		cel.BinaryBinding(func(variable, name ref.Val) ref.Val {
			var found []string
			if l, ok := variable.(lookups); ok && l.in.Descriptor != nil && l.in.spend(int64(len(l.in.Descriptor.Entries))) {
				for _, e := range l.in.Descriptor.Entries {
					if types.String(e.Key) == name {
						found = append(found, e.Value)
					}
				}
			}
			return valueList{types.NewStringList(types.DefaultTypeAdapter, found)}
		}),
	))
}

// valuesCost returns the cost of a call: one unit, and one for each entry.
func valuesCost() cel.ProgramOption {
	return cel.CostTrackerOptions(interpreter.OverloadCostTracker(valuesOverload, func(args []ref.Val, _ ref.Val) *uint64 {
		cost := uint64(1)
		if l, ok := args[0].(lookups); ok && l.in.Descriptor != nil {
			cost += uint64(len(l.in.Descriptor.Entries))
		}
		return &cost
	}))
}

// valueList is a list of texts that returns "" beyond its end.
type valueList struct{ traits.Lister }

// Find returns the value at an index. CEL calls it instead of Get, which would return an error
// beyond the end.
func (l valueList) Find(index ref.Val) (ref.Val, bool) {
	if i, ok := index.(types.Int); ok && (i < 0 || i >= l.Size().(types.Int)) {
		return types.String(""), true
	}
	return l.Get(index), true
}
