package node

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/peerdata"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/tablesync"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// An enforcer that cannot read its tables or its stored counts from the database turns to its peers. Until it has
// them, onUnreachable decides the Exact limits that need them.

const (
	// The times between two questions to the peers, before and after the front ends have opened. A long copy of the
	// counts needs the CPU, so it uses the second one.
	askWhileStarting, askWhileOpen = 100 * time.Millisecond, 2 * time.Second
)

// ownData describes this enforcer to its peers.
func (e *Enforcer) ownData() peerdata.Status {
	own := peerdata.Status{Ready: e.ready() == nil, Seed: peerdata.SeedTag(e.engine.Seed().Value)}
	own.Rejected = e.fileVersions().Rejected
	own.LacksCounts = e.engine.Records().Lacking() // after the seed, whose change sets it
	for _, s := range e.tables.synced() {
		if rows := e.tables.set.Of(s.Name).Load(); rows != nil {
			own.Tables = append(own.Tables, peerdata.Copy{Name: s.Name, Rows: rows, WrittenAt: s.WrittenAt, PolledAt: s.PolledAt})
		}
	}
	return own
}

// askPeers gets from the peers what this enforcer lacks, until ctx ends.
func (e *Enforcer) askPeers(ctx context.Context) {
	if e.membership == nil || e.opts.PoliciesFromPeers {
		return
	}
	failures := map[table.Name]string{}
	for {
		interval := askWhileStarting
		if e.opened.Load() || e.readiness.Load().IsSlow {
			interval = askWhileOpen
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
		e.hearOfCounts()
		missing := false
		for _, s := range e.tables.synced() {
			if s.Tried && !s.Loaded {
				missing = true
				failures[s.Name] = e.fetchTable(ctx, s, failures[s.Name])
			}
		}
		if missing || e.hasQuestions() || e.needsReadiness() {
			e.peerData.Ask()
		}
	}
}

// fetchTable tries to get a table from a peer. It returns the reason for a failure, and logs it if it differs from lastFailure.
func (e *Enforcer) fetchTable(ctx context.Context, s tablesync.Status, lastFailure string) (failure string) {
	c, err := e.peerData.Fetch(ctx, s.Name, e.tables.budget(s.Name.Namespace))
	switch {
	case err == nil && e.tables.syncer.Adopt(s.Name, c.Rows, c.WrittenAt, c.PolledAt):
		e.opts.Log.Info("took a table from a peer", "table", s.Name.String(), "rows", c.Rows.Len())
	case err != nil && !errors.Is(err, peerdata.ErrNoPeer) && ctx.Err() == nil:
		if err.Error() != lastFailure {
			e.opts.Log.Warn("cannot take a table from a peer", "table", s.Name.String(), "error", err)
		}
		return err.Error()
	}
	return ""
}

// hasQuestions reports whether the enforcer needs the word of its peers about the stored counts, or about its files.
func (e *Enforcer) hasQuestions() bool {
	return e.engine.Records().Lacking() || !e.opened.Load() && len(e.fileVersions().InForce) > 0
}

// needsReadiness reports whether a starting enforcer has to ask which of its peers take calls.
func (e *Enforcer) needsReadiness() bool {
	return !e.opened.Load() && (e.readiness.Load().IsSlow || !e.peerData.AllAnswered())
}

// hearOfCounts takes the word of a peer that the pool has its stored counts.
func (e *Enforcer) hearOfCounts() {
	if !e.engine.Records().Lacking() {
		return
	}
	seed := e.engine.Seed().Value
	if e.peerData.HaveCounts(peerdata.SeedTag(seed)) {
		e.engine.Storage().NoteStoredRecords(seed)
	}
}
