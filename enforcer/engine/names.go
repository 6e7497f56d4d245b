package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/names"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Name has the Key of a counter, the ID of its Limit, and the Parts of the limit's key for that client. A part may have
// any bytes. If it had more than 255, it is cut and ends in "…".
type Name = names.Name

// Names returns the names of the clients of limits with keyVisibility: Plain. A database and the host of a guest take
// them from there. It returns nil without Options.KeepNames.
func (e *Engine) Names() *names.Table {
	if e.noteName == nil {
		return nil
	}
	return e.names
}

// setNamedLimitsLocked tells the table of names which limits have keyVisibility: Plain.
func (e *Engine) setNamedLimitsLocked(now limit.Instant, rules *ruleset) {
	if e.noteName == nil {
		return
	}
	hasRecords := map[uint64]bool{}
	for i := range rules.snapshot.Meters {
		if m := &rules.snapshot.Meters[i]; m.PlainKey {
			hasRecords[m.Limit] = rules.records(m.Limit, 0)
		}
	}
	e.names.SetTime(now)
	e.names.SetLimits(hasRecords)
}
