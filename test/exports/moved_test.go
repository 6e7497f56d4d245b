package exports

import (
	"fmt"
	"go/types"
	"regexp"
	"strings"

	"golang.org/x/exp/apidiff"
)

// move is a released type that is now declared in another package, and keeps its name by an alias. Apidiff does not follow
// an alias: it reports each use of the type as a change, and skips its fields and methods.
type move struct {
	name              string // that programs use
	released, current *types.Named
}

type moves []move

func movedTypes(released, current *apidiff.Module) (all moves) {
	scopes := map[string]*types.Scope{}
	for _, p := range released.Packages {
		scopes[p.Path()] = p.Scope()
	}
	for _, p := range current.Packages {
		for _, name := range p.Scope().Names() {
			from, to := structType(scopes[p.Path()], name), structType(p.Scope(), name)
			if from != nil && to != nil && from.String() != to.String() {
				all = append(all, move{name, from, to})
			}
		}
	}
	return all
}

// structType returns the struct type that an exported name stands for, or nil. Memberwise comparison
// is only enough for structs, so the move of any other type counts as incompatible.
func structType(scope *types.Scope, name string) *types.Named {
	if scope == nil {
		return nil
	}
	object, ok := scope.Lookup(name).(*types.TypeName)
	if !ok || !object.Exported() {
		return nil
	}
	if _, ok := object.Type().Underlying().(*types.Struct); !ok {
		return nil
	}
	named, _ := types.Unalias(object.Type()).(*types.Named)
	return named
}

// releasedNames replaces the names of moved types in a text by those of the release.
func (ms moves) releasedNames(text string) string {
	for _, m := range ms {
		text = regexp.MustCompile(regexp.QuoteMeta(m.current.String())+`\b`).ReplaceAllLiteralString(text, m.released.String())
	}
	return text
}

var typeChange = regexp.MustCompile(`^\./([^.]+)\..*: changed from (.*) to (.*)$`)

// internalPackage matches the path of a package that other modules cannot name, so they do not notice if it moves.
var internalPackage = regexp.MustCompile(regexp.QuoteMeta(module) + `(/\w+)*/internal(/\w+)+`)

// explains reports whether a message of apidiff is only about the new location of moved types, or of internal packages.
func (ms moves) explains(message string) bool {
	parts := typeChange.FindStringSubmatch(message)
	if parts == nil {
		return false
	}
	// Apidiff omits the path of the package that the message is about.
	relative := strings.NewReplacer(module+"/"+parts[1]+".", "").Replace
	from := parts[2]
	to := relative(ms.releasedNames(parts[3]))
	if to != from && internalPackage.ReplaceAllString(to, "internal") == internalPackage.ReplaceAllString(from, "internal") {
		return true
	}
	for _, m := range ms {
		isDeclaration := from == m.released.String() && parts[3] == relative(m.current.String())
		isUse := from == to && strings.Contains(from, m.name)
		if isDeclaration || isUse {
			return true
		}
	}
	return false
}

// memberChanges returns the incompatible changes within moved types.
func (ms moves) memberChanges() (changes []string) {
	for _, m := range ms {
		if types.Comparable(m.released) && !types.Comparable(m.current) {
			changes = append(changes, fmt.Sprintf("%s: no longer comparable", m.released))
		}
		current := members(m.current)
		for name, from := range members(m.released) {
			if to, ok := current[name]; !ok {
				changes = append(changes, fmt.Sprintf("%s.%s: removed", m.released, name))
			} else if ms.releasedNames(to) != from {
				changes = append(changes, fmt.Sprintf("%s.%s: changed from %s to %s", m.released, name, from, to))
			}
		}
	}
	return changes
}

// members describes the exported fields and methods of a struct type, by name.
func members(t *types.Named) map[string]string {
	all := map[string]string{}
	for field := range t.Underlying().(*types.Struct).Fields() {
		if field.Exported() {
			all[field.Name()] = field.Type().String()
		}
	}
	for _, receiver := range []types.Type{types.NewPointer(t), t} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if s := method.Type().(*types.Signature); method.Obj().Exported() {
				signature := types.NewSignatureType(nil, nil, nil, unnamed(s.Params()), unnamed(s.Results()), s.Variadic())
				all[method.Obj().Name()] = fmt.Sprintf("(%s) %s", receiver, signature)
			}
		}
	}
	return all
}

// unnamed removes the names of parameters, which callers do not depend on.
func unnamed(params *types.Tuple) *types.Tuple {
	var all []*types.Var
	for p := range params.Variables() {
		all = append(all, types.NewParam(p.Pos(), p.Pkg(), "", p.Type()))
	}
	return types.NewTuple(all...)
}
