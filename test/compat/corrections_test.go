package compat

import (
	"maps"
	"regexp"
	"strings"
)

// correction is a wrong answer of the last release that this commit has fixed.
type correction struct {
	reason string
	paths  []string // that differ, each with everything below it
}

// corrections has the corrections by the names of their steps. docs/upgrade.md tells users about each one. Empty the list
// when you add a release.
var corrections = map[string]correction{
	"ext_proc refuses a query that contradicts the body": {
		reason: "an honest client may correct a value, so the request pays for both readings",
		paths:  []string{"response.1.immediate_response", "response.1.dynamic_metadata"},
	},
}

var timeField = regexp.MustCompile(`(?i)reset|retry|ratelimit$`)

// withoutSlidingTimes removes the differences in when the small sliding window returns its tokens. Release 0.5 kept them for up
// to a third of the period too long. Corrections cannot list these fields, because which of them differ depends on the date.
// Delete this function when you add a release.
func withoutSlidingTimes(step string, found map[string]string) map[string]string {
	if strings.Contains(step, "sliding") {
		maps.DeleteFunc(found, func(path, _ string) bool { return timeField.MatchString(path) })
	}
	return found
}
