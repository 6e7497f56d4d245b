package lifecycle

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
)

// answerTime is how long a starting enforcer waits to hear from its peers about the stored counts and the files.
const answerTime = 2 * limit.Second

// Phase is the first step of its start that an enforcer has not completed.
type Phase uint8

// The phases, in their order.
const (
	ComparingClocks  Phase = iota
	AwaitingPolicies       // without them it would admit every request, and callers could not tell
	AwaitingCounts         // it waits for the counts of its peers, or for the checkpoints
	Restoring              // it reads its storage
	AwaitingTables
	AskingPeers
	RejectedFile // a peer has rejected a file that this enforcer has in force
	HandingOver  // another enforcer takes the calls, while records arrive or a peer stops
	Open         // it answers calls, and goes on even if peers become unreachable
)

// Facts describe the state of a starting enforcer. A field whose name ends in Problem has a message for operators, or is empty.
type Facts struct {
	ClockProblem string // why it has no agreed time yet
	HasPolicies  bool

	Joined bool // it has the counts of its peers
	IsLate bool // see Join.IsLate

	AwaitsStop, AwaitsCopy bool // see the methods of Join

	CheckpointsSettled bool
	CheckpointProblem  string // why it cannot read them

	Restored     bool // it has read its storage, or has none
	TableProblem string

	LacksAnswers bool          // it needs the word of peers that have not answered
	AskedAt      limit.Instant // since when

	FileProblem string
}

// Readiness says whether an enforcer may answer calls.
type Readiness struct {
	Phase  Phase
	Reason string // why not, or "" if it is Open

	// IsNews means that the reason belongs into the log, because the wait is not part of each start.
	IsNews bool

	// IsSlow means that it waits for a long copy or for the stop of a peer, which need the CPU.
	IsSlow bool

	// Incomplete means that it is Open without the counts of some peers.
	Incomplete bool
}

// Assess decides whether a starting enforcer may answer calls.
func Assess(now limit.Instant, f Facts) Readiness {
	r := Readiness{Phase: f.phase(now), IsSlow: f.AwaitsStop || f.AwaitsCopy && f.IsLate}
	switch {
	case r.Phase == Open:
		r.Incomplete = !f.Joined
	case r.Phase == ComparingClocks:
		r.Reason = f.ClockProblem
	case r.Phase == AwaitingPolicies:
		r.Reason = "this enforcer has no policy document yet"
	case f.AwaitsStop:
		r.Reason = "waiting until a stopping enforcer has handed its counts over"
		r.IsNews = true
	case r.Phase == AwaitingTables, r.Phase == RejectedFile:
		r.Reason = cmp.Or(f.TableProblem, f.FileProblem)
		r.IsNews = true
	case f.CheckpointProblem != "":
		r.Reason = "cannot read the saved usage: " + f.CheckpointProblem
	default:
		r.Reason = "waiting for the counts of the peers"
	}
	return r
}

func (f *Facts) phase(now limit.Instant) Phase {
	switch {
	case f.ClockProblem != "":
		return ComparingClocks
	case !f.HasPolicies:
		return AwaitingPolicies
	case !f.Joined && !f.IsLate, !f.CheckpointsSettled:
		return AwaitingCounts
	case !f.Restored:
		return Restoring
	case f.TableProblem != "":
		return AwaitingTables
	case f.LacksAnswers && now.Sub(f.AskedAt) <= answerTime:
		return AskingPeers
	case f.FileProblem != "":
		return RejectedFile
	case f.AwaitsStop, f.AwaitsCopy: // last, because an owner answers nothing until its storage is restored
		return HandingOver
	}
	return Open
}
