package request

import "strings"

// CaseFolder is a Lookup that can also find a name whatever its case.
type CaseFolder interface {
	Lookup

	// GetAnyCase returns the first value, other than "", of a name in any case.
	GetAnyCase(name string) string

	// MaxNames returns an upper bound on the names that GetAnyCase compares.
	MaxNames() int
}

// GetAnyCase implements CaseFolder. A map has no order, so the name that sorts first wins.
func (v Values) GetAnyCase(name string) (found string) {
	var first string
	for key, value := range v {
		if value != "" && strings.EqualFold(key, name) && (found == "" || key < first) {
			first = key
			found = value
		}
	}
	return found
}

// MaxNames implements CaseFolder.
func (v Values) MaxNames() int { return len(v) }
