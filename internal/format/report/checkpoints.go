package report

// The warnings about checkpoints, for logs and for the status of a pool.
const (
	CheckpointsFail = "usage cannot be saved in Secrets, so clients get it back if all enforcers stop: " +
		"remove the cause, or give the pool volumes with spec.storage"
	CheckpointsFull = "the Secrets have no room for all usage, so the clients that have used least get theirs back if all enforcers stop: " +
		"give the pool volumes with spec.storage"
)

// Checkpoints describes the usage that a pool keeps in Secrets, as one enforcer sees it.
type Checkpoints struct {
	Saves bool  `json:"saves,omitempty"` // false if the enforcer has storage
	Bytes int64 `json:"bytes"`           // size of the Secrets' data

	// Restoring means that a starting enforcer may yet take the hash seed in the Secrets. Restored means that it has done so.
	Restoring bool `json:"restoring,omitempty"`
	Restored  bool `json:"restored,omitempty"`

	// Full means that the Secrets have no room for some records.
	Full bool `json:"full,omitempty"`

	// Lost names the Secrets whose usage was missing when the enforcer restored the others, for a day. It is "" otherwise.
	Lost string `json:"lost,omitempty"`

	// Problem is the reason why the enforcer cannot read or write a Secret, or "".
	Problem string `json:"problem,omitempty"`
}
