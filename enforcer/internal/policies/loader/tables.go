package loader

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// A policy that gains a table keeps its last version until the rows are there. A new policy has no such version. It waits only
// for the first attempt to load them, because afterwards onUnreachable is better than no limit. Other policies do not wait.

// tableInterval is how often the Loader looks whether a waiting policy has got its table.
const tableInterval = 50 * time.Millisecond

// TableSource supplies the rows that policies read. It must be safe for concurrent use.
type TableSource interface {
	// Rows returns where the rows appear.
	Rows() *table.Set

	// Want is called with the tables of each document before it is in force.
	Want(map[table.Name]table.Reads)

	// State says whether a table has rows as soon as it is wanted. Only if not, problem says why, or is "" during the first attempt to load it.
	State(table.Name) (hasRows bool, problem string)
}

// heldBack is a policy of the newest document that is not in force.
type heldBack struct {
	position int            // in that document
	last     *policy.Policy // the version in force, or nil
	problem  string         // of its table
}

// waits returns the policies of a document that have to wait for their tables.
func (l *Loader) waits(d *policy.Document) (all []heldBack) {
	inForce := l.Engine.Snapshot()
	if inForce == nil || l.Tables == nil { // a starting enforcer is not ready meanwhile
		return nil
	}
	for i := range d.Policies {
		p := &d.Policies[i]
		name, hasTable := p.TableName()
		if !hasTable {
			continue
		}
		hasRows, problem := l.Tables.State(name)
		if hasRows {
			continue
		}
		last := versionIn(inForce.Document, p)
		if last == nil && problem == "" || last != nil && (last.Table == nil || last.Table.Name != name.Name) {
			all = append(all, heldBack{i, last, problem})
		}
	}
	return all
}

// versionIn returns the version of a policy that a document has, or nil.
func versionIn(d *policy.Document, p *policy.Policy) *policy.Policy {
	if i := slices.IndexFunc(d.Policies, func(o policy.Policy) bool { return o.Compare(p) == 0 }); i >= 0 {
		return &d.Policies[i]
	}
	return nil
}

// withLastVersions returns a copy of a document in which the waiting policies are as before.
func withLastVersions(d *policy.Document, waits []heldBack) *policy.Document {
	policies := slices.Clone(d.Policies)
	for _, w := range slices.Backward(waits) {
		if w.last == nil {
			policies = slices.Delete(policies, w.position, w.position+1)
		} else {
			policies[w.position] = *w.last
		}
	}
	earlier := *d
	earlier.Policies = policies
	earlier.Version = max(d.Version, policy.New(d.Pool, policies).Version)
	return &earlier
}

// describeWaits says why the first policy waits whose table has failed to load, or returns "".
func describeWaits(d *policy.Document, waits []heldBack) string {
	for _, w := range waits {
		if p := &d.Policies[w.position]; w.problem != "" {
			return fmt.Sprintf("policy %s keeps its last version until the table %s has rows: %s", p, p.Table.Name, w.problem)
		}
	}
	return ""
}

// awaitTables puts each waiting policy in force when its time has come, until ctx ends.
func (l *Loader) awaitTables(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.beginsToWait:
		}
		for l.checkWaits() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(tableInterval):
			}
		}
	}
}

// checkWaits applies the newest document again if fewer of its policies have to wait. It reports whether any still do.
func (l *Loader) checkWaits() bool {
	l.applying.Lock()
	defer l.applying.Unlock()
	if len(l.waiting) == 0 {
		return false
	}
	waits := l.waits(l.newest)
	if len(waits) == len(l.waiting) {
		l.noteWaits(waits)
	} else if err := l.applyLocked(l.newest); err == nil { // it has compiled before
		l.announceInForce()
	}
	return len(l.waiting) > 0
}

// noteWaits sets the waiting policies of the newest document, and logs each new reason.
func (l *Loader) noteWaits(waits []heldBack) {
	l.waiting = waits
	reason := describeWaits(l.newest, waits)
	l.mu.Lock()
	defer l.mu.Unlock()
	if reason != "" && reason != l.whyWaiting {
		l.Log.Error("a policy waits for its table", "error", reason)
	}
	l.whyWaiting = reason
}
