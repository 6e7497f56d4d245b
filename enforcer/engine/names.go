package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/names"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Name has the Key of a counter, the ID of its Limit, and the Parts of the limit's key for that client. A part may have
// any bytes. If it had more than 255, it is cut and ends in "…".
type Name = names.Name

// AppendNames appends the names that are new since the last call, or with all every name that the node still has. It
// returns only names of limits with keyVisibility: Plain that have records, and none without Options.KeepNames.
//
// A name can come more than once. It is new again at the client's next request if the node has dropped it for lack of
// room, or if it was last new an hour ago.
func (e *Engine) AppendNames(out []Name, all bool) []Name {
	if all {
		e.names.Repeat()
	}
	return e.names.TakeAll(out)
}

// Names returns the table behind AppendNames, through which guests pass names to their host. It returns nil
// without Options.KeepNames.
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
