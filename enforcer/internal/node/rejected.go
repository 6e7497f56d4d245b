package node

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/process/follow"
)

// A running enforcer rejects a file that looks like a failed export, but a new one has no earlier version to compare it with.
// So it stays unready while a peer rejects what it has read. A rollout then stops, as it does for an invalid file.

// fileVersions describes the files of policies and tables.
func (e *Enforcer) fileVersions() follow.Versions {
	versions := e.tables.files.Versions()
	if e.policyFiles != nil {
		versions.Add(e.policyFiles())
	}
	return versions
}

// rejectedFile names a file in force that a peer has rejected, or returns "".
func (e *Enforcer) rejectedFile() string {
	for _, version := range e.fileVersions().InForce {
		if node := e.peerData.Rejecter(version); node != "" {
			return fmt.Sprintf("enforcer %s has rejected %s, and keeps an earlier version: its log says what to do", node, version)
		}
	}
	return ""
}
