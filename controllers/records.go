package controllers

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// limitRecords says whether a limit in force has usage records, and how it is counted.
type limitRecords struct {
	limit    string
	counting policy.Counting
	policy.Records
}

// recordsByVersion has the limits of each policy in a document. It is immutable.
type recordsByVersion map[policyVersion][]limitRecords

// update returns the records of a publication, which may be nil. It compiles only the policies that have changed.
func (known recordsByVersion) update(published *publication) recordsByVersion {
	if published == nil {
		return nil
	}
	var measurer policy.Measurer
	next := make(recordsByVersion, len(published.versions))
	for i := range published.document.Policies {
		p := &published.document.Policies[i]
		version := published.versions[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}]
		limits, ok := known[version]
		if !ok {
			all, counting, _ := measurer.Describe(p) // after an error, the status says nothing about records
			for j, r := range all {
				limits = append(limits, limitRecords{p.Limits[j].Name, counting[j], r})
			}
		}
		next[version] = limits
	}
	return next
}

// withRecords returns the status of a limit with its current records, and with how it is counted.
func (f *policyFacts) withRecords(status v1alpha1.LimitStatus) v1alpha1.LimitStatus {
	status.Counting = ""
	status.Records = nil
	status.RecordsReason = ""
	if i := slices.IndexFunc(f.records, func(r limitRecords) bool { return r.limit == status.Name }); i >= 0 {
		r := f.records[i]
		status.Counting = r.counting.Text
		status.Records = &r.Kept
		status.RecordsReason = r.Reason
	}
	return status
}
