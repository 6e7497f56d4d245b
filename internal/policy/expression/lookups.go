package expression

import (
	"cmp"
	"slices"

	"github.com/google/cel-go/common/ast"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// Lookups is the sorted set of values that some expressions can read. If an expression computes the name of a header,
// query parameter or descriptor entry, the set has that place with the Name "". It stands for all names.
type Lookups []Lookup

// NewLookups returns the set of some look-ups. It reuses their memory.
func NewLookups(all []Lookup) Lookups {
	slices.SortFunc(all, compareLookups)
	return slices.Compact(all)
}

func compareLookups(a, b Lookup) int {
	return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Name, b.Name))
}

// Has reports whether a value can be read, by its own name or by a computed one.
func (s Lookups) Has(l Lookup) bool {
	_, named := slices.BinarySearchFunc(s, l, compareLookups)
	_, computed := slices.BinarySearchFunc(s, Lookup{From: l.From}, compareLookups)
	return named || computed
}

// Uses reports whether any value of a place can be read.
func (s Lookups) Uses(p Place) bool {
	i, _ := slices.BinarySearchFunc(s, Lookup{From: p}, compareLookups)
	return i < len(s) && s[i].From == p
}

// WithMethodOverrides adds the headers and the parameter that can replace the method, if the set has that. Callers must send
// them, and the headers must not conflict, although no expression names them.
func (s Lookups) WithMethodOverrides() Lookups {
	if !s.Uses(Method) {
		return s
	}
	all := append(slices.Clone(s), Lookup{From: Query, Name: canonical.MethodParameter})
	for _, name := range canonical.MethodHeaders {
		all = append(all, Lookup{From: Header, Name: name})
	}
	return NewLookups(all)
}

// Names returns the sorted names that are read at a place, such as Header. All means that any other name can be read too.
func (s Lookups) Names(p Place) (names []string, all bool) {
	for _, l := range s {
		if l.From == p && l.Name == "" {
			all = true
		} else if l.From == p {
			names = append(names, l.Name)
		}
	}
	return names, all
}

// lookupsOf returns the values that a checked expression can read.
func lookupsOf(tree *ast.AST) Lookups {
	var all []Lookup
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.KindMatcher(ast.IdentKind)) {
		l := Lookup{From: placeIn(tree, e)}
		if l.From.named() {
			l.Name, _ = useOf(e)
		}
		if l.From != 0 {
			all = append(all, l)
		}
		if l.From == Cookie { // callers send only the headers that limits read
			all = append(all, Lookup{From: Header, Name: cookieHeader})
		}
	}
	return NewLookups(all)
}

// Variable returns the value as an expression names it, such as request.headers['x-api-key']. For a computed name, it
// returns only the map.
func (l Lookup) Variable() string {
	if l.Name == "" {
		return variableNames[l.From]
	}
	return variableNames[l.From] + "['" + l.Name + "']"
}
