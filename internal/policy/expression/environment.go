package expression

import (
	"fmt"
	"reflect"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	"github.com/google/cel-go/ext"
)

// newEnvironment declares the variables and functions of expressions.
func newEnvironment() (*cel.Env, error) {
	keys, anyCase := declareSearches()
	return cel.NewEnv(append(declareVariables(),
		ext.Strings(ext.StringsVersion(5)), // the first version whose functions have a cost
		declareNetwork(), declareInNetwork(), declareValues(), keys, anyCase, declareNesting(), declareSHA256(), declareQuery(),
		cel.ParserRecursionLimit(64),
	)...)
}

// activation gives CEL the values of variables from an Input.
type activation struct{ in *Input }

// ResolveName implements cel.Activation.
func (a activation) ResolveName(name string) (any, bool) {
	place := placeOf(name)
	switch {
	case place == 0:
		return nil, false
	case place.named():
		return lookups{place, a.in}, true
	case place.numeric():
		return types.Int(place.number(a.in)), true
	}
	return read(a.in, Lookup{From: place}), true
}

// read returns the value of a variable for the interpreter, and charges the budget for it. Without the budget the
// expression fails, so the value does not matter.
func read(in *Input, l Lookup) types.String {
	if cost := CostOf(l.From); !in.spend(cost.Steps(in)) {
		return ""
	}
	if text := l.Get(in); in.spendOn(len(text)) {
		return types.String(text)
	}
	return ""
}

// Parent implements cel.Activation.
func (activation) Parent() cel.Activation { return nil }

// lookups is a CEL map in which a missing value is "". It supports an index and the operator
// `in`. readsOf rejects everything else.
type lookups struct {
	from Place
	in   *Input
}

func (l lookups) get(key ref.Val) Lookup {
	name, _ := key.(types.String)
	return Lookup{From: l.from, Name: string(name)}.in(l.in)
}

func (l lookups) Find(key ref.Val) (ref.Val, bool) { return l.Get(key), true }
func (l lookups) Get(key ref.Val) ref.Val          { return read(l.in, l.get(key)) }
func (l lookups) Contains(key ref.Val) ref.Val {
	cost := CostOf(l.from)
	return types.Bool(l.in.spend(cost.Steps(l.in)) && l.get(key).Present(l.in))
}
func (l lookups) Size() ref.Val { return types.IntZero }
func (l lookups) Iterator() traits.Iterator {
	return types.NewDynamicMap(types.DefaultTypeAdapter, map[string]string{}).(traits.Iterable).Iterator()
}

func (l lookups) ConvertToNative(reflect.Type) (any, error) {
	return nil, fmt.Errorf("%s is not a value", l.Type())
}

func (l lookups) ConvertToType(ref.Type) ref.Val { return types.NewErr("%s is not a value", l.Type()) }
func (l lookups) Equal(ref.Val) ref.Val          { return types.False }
func (l lookups) Type() ref.Type                 { return types.MapType }
func (l lookups) Value() any                     { return l }
