package compat

// correction is a wrong answer of the last release that this commit has fixed.
type correction struct {
	reason string
	paths  []string // that differ, each with everything below it
}

// corrections has the corrections by the names of their steps. CHANGELOG.md tells users about each one. Empty the list
// when you add a release.
var corrections = map[string]correction{
	"admin /v1/state": {"the field was always true, and no program of the last release reads it", []string{"body.asksOwners (boolean)"}},
}
