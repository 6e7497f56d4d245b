package observe

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// WithoutStorage is the problem of an enforcer that has neither a volume nor a database.
const WithoutStorage = "does not store them"

// NotStored returns why the newest counts of an enforcer are only in its memory, or why it has lost
// earlier ones. It returns "" if all are stored.
func notStored(s *report.Storage) string {
	switch {
	case s == nil:
		return WithoutStorage
	case s.Lost:
		return "may have lost counts: " + kube.Shorten(s.Problem, kube.MaxRejection)
	case s.Database != nil && s.Database.Problem != "":
		return "" // databaseStateOf decides when this is an outage
	case s.Problem != "":
		return "cannot store them: " + kube.Shorten(s.Problem, kube.MaxRejection)
	}
	return ""
}

const (
	// freshSyncAge is the highest age of the last sync while all is well. Enforcers sync at least every second.
	freshSyncAge = 3 * time.Second

	// startTime is how long after its start any failure of an enforcer counts as an outage, because it may never have
	// synced. It is above report.MaxSyncAge.
	startTime = 15 * time.Second

	// maxApart is the maximum length of the reason why a pool counts apart, in bytes. It includes the remedy.
	maxApart = 500

	// maxMigration is the same for the reason why a migration failed.
	maxMigration = 500

	// WithoutDatabase is the problem of an enforcer from before the pool got its database.
	WithoutDatabase = "runs without the database"
)

// DatabaseState is what an enforcer reports about PostgreSQL. It does not change with each poll.
type DatabaseState struct {
	Used   bool   // the enforcer has a database
	Proven bool   // it has synced just now, and all its writes succeed
	Outage string // since when and why it does not sync; "" if it does, or has only just failed
	Apart  string // as in report.Database
	Pools  string // that share the Global limits, separated by line breaks
	Others string // report.Database.OtherVersions, separated in the same way

	// As in report.Database.
	Migration   string
	NeverSynced bool
}

func databaseStateOf(s *report.State) DatabaseState {
	if s.Storage == nil || s.Storage.Database == nil {
		return DatabaseState{}
	}
	d := s.Storage.Database
	fresh := d.Problem == "" && d.SyncAge <= freshSyncAge.Seconds()
	starting := s.Now.Sub(s.Started) < startTime
	state := DatabaseState{
		Used: true, Proven: fresh && (s.Storage.Problem == "" || s.Storage.Lost),
		Apart: kube.Shorten(d.Apart, maxApart), Pools: strings.Join(d.Pools, "\n"), Others: strings.Join(d.OtherVersions, "\n"),
		Migration: kube.Shorten(d.Migration, maxMigration), NeverSynced: d.NeverSynced,
	}
	switch {
	case d.Stale():
		state.Outage = "has not synced with the database for more than " + roundedAge(d.SyncAge)
	case starting && !fresh:
		state.Outage = "does not sync with the database yet"
	}
	if state.Outage != "" && d.Problem != "" {
		state.Outage += ": " + kube.Shorten(d.Problem, kube.MaxRejection)
	}
	return state
}

// roundedAge rounds down the age of a stale sync, in seconds. The steps are wide, because each writes a status.
func roundedAge(seconds float64) string {
	switch age := time.Duration(seconds) * time.Second; {
	case age >= 24*time.Hour:
		return "a day"
	case age >= time.Hour:
		return "an hour"
	case age >= 10*time.Minute:
		return "10 minutes"
	case age >= time.Minute:
		return "a minute"
	}
	return report.MaxSyncAge.String()
}

// StartSpread is the longest time between the starts of enforcers that begin a pool together. An older enforcer still
// has the counts, and the new ones have only failed to reach it.
const StartSpread = 30 * time.Second

// CountsOrigin says where the counts of a pool come from. The zero value means that this is not known yet.
// Times are in seconds since 1970, as the status keeps them.
type CountsOrigin struct {
	ID      string
	Since   int64 // the latest report.State.CountsSince
	started int64 // of the oldest enforcer
	Crash   int64 // the latest confirmed report.State.DoubleCrash, or 0
	CutOff  bool  // an enforcer without storage reports report.CutOffWarning

	RestoredAt int64 // the latest report.State.RestoredAt, or 0

	restored bool // an enforcer has taken these counts from the checkpoints
}

// OriginOf returns the origin on which all running enforcers agree.
func OriginOf(states map[string]*report.State) (o CountsOrigin) {
	for _, s := range states {
		if s.CountsID == "" || s.CountsID != cmp.Or(o.ID, s.CountsID) || awaitsStoredCounts(s) {
			return CountsOrigin{}
		}
		o.ID = s.CountsID
		o.Since = max(o.Since, s.CountsSince.Unix())
		o.RestoredAt = max(o.RestoredAt, s.RestoredAt.Unix())
		o.restored = o.restored || s.Checkpoints != nil && s.Checkpoints.Restored
		hasThirdCopy := s.Storage != nil || checkpointStateOf(s.Checkpoints).isComplete()
		if !hasThirdCopy && isConfirmed(s, states) {
			o.Crash = max(o.Crash, s.DoubleCrash.Unix())
		}
		o.CutOff = o.CutOff || !hasThirdCopy && slices.Contains(s.Warnings, report.CutOffWarning)
		o.started = min(cmp.Or(o.started, s.Started.Unix()), s.Started.Unix())
	}
	return o
}

// isConfirmed reports whether two enforcers have started soon after the DoubleCrash of a witness.
// Otherwise the witness may only be cut off.
func isConfirmed(witness *report.State, states map[string]*report.State) bool {
	const longestReplacement = 10 * time.Minute // by default, Kubernetes gives up on a node after five
	started := 0
	for _, s := range states {
		if after := s.Started.Sub(witness.DoubleCrash); after > 0 && after < longestReplacement {
			started++
		}
	}
	return started >= 2
}

func awaitsStoredCounts(state *report.State) bool {
	if c := state.Checkpoints; c != nil && c.Restoring {
		return true
	}
	s := state.Storage
	return s != nil && (s.EarlierCounts == report.Restoring || s.Database != nil && s.Database.LacksCounts)
}

// Replaces reports whether the enforcers have begun from zero since the known counts. A restore changes the ID too, but to older
// counts. And the ID stays although the counts are gone if the pool has derived its hash seed again, or if guests outlive all
// enforcers.
func (o CountsOrigin) Replaces(known *v1alpha1.CountsStatus) bool {
	areYounger := min(o.started, o.Since) > known.Since.Unix()
	beganTogether := o.started <= o.Since && time.Duration(o.Since-o.started)*time.Second <= StartSpread
	return areYounger && (o.ID != known.ID || beganTogether && !o.restored)
}

// checkpointState is what an enforcer says about its saves. It is zero if the enforcer saves no checkpoints.
type checkpointState struct {
	Saves, Full bool
	Problem     string
	Lost        string
}

func checkpointStateOf(c *report.Checkpoints) checkpointState {
	if c == nil || !c.Saves {
		return checkpointState{}
	}
	return checkpointState{Saves: true, Full: c.Full, Problem: c.Problem, Lost: c.Lost}
}

// isComplete reports whether the Secrets get all the usage of the enforcer.
func (c checkpointState) isComplete() bool { return c.Saves && !c.Full && c.Problem == "" }
