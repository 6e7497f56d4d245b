package report

import (
	"fmt"
	"time"
)

// Table describes the rows that an enforcer has for spec.table.
type Table struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`

	// Missing means that the enforcer cannot check the limits that read the table. A table without rows is not missing.
	Missing bool `json:"missing,omitempty"`

	Rows  int   `json:"rows"`
	Bytes int64 `json:"bytes"` // of memory

	// LastWrite is when the table or its file was last written. It is zero if that is unknown.
	LastWrite time.Time `json:"lastWrite,omitzero"`

	// LastPoll is when the enforcer last knew that it had the current rows. It is zero while the table is missing.
	LastPoll time.Time `json:"lastPoll,omitzero"`

	// Problem is the reason why the enforcer lacks the current rows, or "". It never contains a password.
	Problem string `json:"problem,omitempty"`

	// SuspectValues describes values that limits may misread, overrides that match no row and clients with several packs, or is "".
	SuspectValues string `json:"suspectValues,omitempty"`

	// OverBudget means that Problem is about the memory of the namespace.
	OverBudget bool `json:"overBudget,omitempty"`
}

// Stale reports whether the enforcer has rows that are older than MaxSyncAge. Now is State.Now.
func (t *Table) Stale(now time.Time) bool { return !t.Missing && now.Sub(t.LastPoll) > MaxSyncAge }

// Warning tells operators that the table is missing or outdated, or returns "". Now is State.Now.
func (t *Table) Warning(now time.Time) string {
	cause := ""
	if t.Problem != "" {
		cause = ": " + t.Problem
	}
	switch {
	case t.Missing:
		return fmt.Sprintf("table %s/%s is missing, so the limits that read it are not checked%s", t.Namespace, t.Name, cause)
	case t.OverBudget || t.Stale(now):
		return fmt.Sprintf("table %s/%s has the rows of %s%s", t.Namespace, t.Name, t.LastPoll.UTC().Format(time.RFC3339), cause)
	}
	return ""
}
