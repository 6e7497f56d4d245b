package compat

// correction is a wrong answer of the last release that this commit has fixed.
type correction struct {
	reason string
	paths  []string // that differ, each with everything below it
}

// corrections has the corrections by the names of their steps. CHANGELOG.md tells users about each one. Empty the list
// when you add a release.
var corrections = map[string]correction{
	"gRPC a descriptor with a refund": {"by default, any caller could refund any quota", []string{"response.0.overall_code", "response.0.statuses.0"}},
	"gRPC a check with a description": {
		"the digest covers the new default of refunds, and a limit on the method reads the headers and the parameter that can replace it",
		[]string{
			"response.0.decisions.0.description.digest", "response.0.decisions.0.description.reads.headers.names",
			"response.0.decisions.0.description.enforced_reads.headers.names", "response.0.decisions.0.description.limits.0.reads.headers.names",
			"response.0.decisions.0.description.reads.query.names", "response.0.decisions.0.description.enforced_reads.query.names",
			"response.0.decisions.0.description.limits.0.reads.query.names",
		},
	},
}
