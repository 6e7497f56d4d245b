package poolcache

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy"
)

// LimitRecords says whether a limit in force has usage records, and how it is counted.
type LimitRecords struct {
	Limit    string
	Counting policy.Counting
	policy.Records
}

// RecordsByVersion has the limits of each policy in a document. It is immutable.
type RecordsByVersion map[observe.PolicyVersion][]LimitRecords

// Update returns the records of a document with some versions. It compiles only the policies that have changed.
func (known RecordsByVersion) Update(document *policy.Document, versions observe.PolicyVersions) RecordsByVersion {
	var measurer policy.Measurer
	next := make(RecordsByVersion, len(versions))
	for i := range document.Policies {
		p := &document.Policies[i]
		version := versions[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}]
		limits, ok := known[version]
		if !ok {
			all, counting, _ := measurer.Describe(p) // after an error, the status says nothing about records
			counted := p.CountedLimits()
			for j, r := range all {
				limits = append(limits, LimitRecords{counted[j].Name, counting[j], r})
			}
		}
		next[version] = limits
	}
	return next
}
