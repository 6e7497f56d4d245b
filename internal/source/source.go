// Package source loads policies, either from files or from the ConfigMaps that the manager
// publishes. A source reports every new document and every error, and keeps watching. After an
// error the previous document stays in force.
package source

import "github.com/sluice-dev/sluice/internal/policy"

// Update is a change that a source found. It has either a Document or an Err.
type Update struct {
	// Document holds the new policies. It is immutable.
	Document *policy.Document

	// OverBudget names the policies that Document lacks, or has an earlier version of. It may be nil.
	OverBudget error

	// Warnings name the policies that Document has although they are above a budget.
	Warnings []string

	// Err says why the current policies cannot be used. The next Update with a Document
	// resolves it.
	Err error
}
