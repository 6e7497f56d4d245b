package enforcer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/tablepeers"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/tablefiles"
	"github.com/sluice-dev/sluice/enforcer/internal/process/guard"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/tablesync"
	"github.com/sluice-dev/sluice/enforcer/report"
	"github.com/sluice-dev/sluice/internal/table"
	"github.com/sluice-dev/sluice/internal/table/tablefile"
)

// tables gives policies the rows of spec.table: from a file if the table has one, and otherwise from the database.
type tables struct {
	e       *Enforcer
	set     table.Set
	files   *tablefiles.Files
	syncer  *tablesync.Syncer // nil without a database
	budgets map[string]int64  // bytes, by namespace
	peers   tablepeers.Peers

	waiting atomic.Pointer[string] // why the front ends wait for a table; nil if they do not
}

// openTables reads the files of tables. The options must be valid.
func (e *Enforcer) openTables(ctx context.Context) error {
	o := &e.opts
	t := &tables{e: e, peers: tablepeers.Peers{Node: o.Node}}
	t.peers.Own = func() ([]table.Name, bool) { return slices.DeleteFunc(t.wanted(), t.lacks), e.ready() == nil }
	t.peers.Send = func(node string, message []byte) error { return e.membership.Send(node, message) }
	if o.Postgres.on() {
		t.syncer = tablesync.New(tablesync.Options{
			Source: o.Postgres.source(), Tables: &t.set, Wanted: t.inDatabase, MaxBytes: t.budget, Now: e.clock.Now, Log: o.Log,
		})
	}
	files, filesErr := tablefile.ParseFlags(o.Tables)
	budgets, budgetsErr := parseTableBudgets(o.TableBudgets)
	opened, err := tablefiles.Open(ctx, files, &t.set, o.Log)
	e.tables, t.files, t.budgets = t, opened, budgets
	return errors.Join(filesErr, budgetsErr, err)
}

// budget returns the bytes for the tables of a namespace. In a cluster, only the owner of the pool grants memory.
func (t *tables) budget(namespace string) int64 {
	if bytes, listed := t.budgets[namespace]; listed || t.e.opts.Policies == "" {
		return bytes
	}
	return defaultTableBudget
}

// whyNoSource returns why the enforcer can never get a table, or "".
func (t *tables) whyNoSource(name table.Name) string {
	switch o := &t.e.opts; {
	case t.files.Has(name):
	case o.PoliciesFromPeers:
		return "guests cannot read tables: send these requests to the pool's own enforcers"
	case t.syncer == nil && o.Policies != "":
		return fmt.Sprintf("it has no file and no database: start the enforcer with --table %s=FILE or --postgres-url", name.Name)
	case t.syncer == nil:
		return "the enforcer has no database: set spec.storage.postgres of the pool, and wait for its rollout"
	case t.budget(name.Namespace) == 0:
		return "its namespace has no budget: add it to spec.tables of the pool or to --table-budget, and wait for the rollout"
	}
	return ""
}

// want prepares for a document with some tables.
func (t *tables) want(names []table.Name) {
	t.files.Want(names)
	for _, name := range names {
		if why := t.whyNoSource(name); why != "" {
			t.e.opts.Log.Warn("a table is missing, so the limits that read it are not checked", "table", name.String(), "error", why)
		}
	}
}

// wanted returns the tables of the policies in force.
func (t *tables) wanted() []table.Name {
	if s := t.e.engine.Snapshot(); s != nil {
		return s.Document.TableNames()
	}
	return nil
}

func (t *tables) inDatabase() []table.Name {
	return slices.DeleteFunc(t.wanted(), func(name table.Name) bool { return t.files.Has(name) || t.whyNoSource(name) != "" })
}

func (t *tables) lacks(name table.Name) bool { return t.set.Of(name).Load() == nil }

// synced describes the tables that come from the database.
func (t *tables) synced() []tablesync.Status {
	if t.syncer == nil {
		return nil
	}
	return t.syncer.Status()
}

// settled reports whether the front ends may open: the enforcer has each table, or has failed to load it and no ready
// peer has it either. A table without a source does not count, because waiting for it would block every rollout.
func (t *tables) settled() bool {
	var missing []table.Name
	why, cause := "", ""
	for _, s := range t.synced() {
		if !s.Tried {
			why = "loading table " + s.Name.String()
		} else if !s.Loaded {
			missing, cause = append(missing, s.Name), s.Problem
		}
	}
	if why == "" && len(missing) > 0 && t.e.membership != nil {
		if why = t.peers.Wait(time.Now(), missing); why != "" {
			why += ": " + cause
		}
	}
	if why == "" {
		t.waiting.Store(nil)
		return true
	}
	if before := t.waiting.Swap(&why); before == nil || *before != why {
		t.e.opts.Log.Info("not ready yet", "reason", why)
	}
	return false
}

// run follows the files and the database until ctx ends.
func (t *tables) run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(guard.Func(func() { t.files.Run(ctx) }))
	if t.syncer == nil {
		return
	}
	all.Go(guard.Func(func() { t.syncer.Run(ctx) }))
	ask := time.NewTicker(tablepeers.AskInterval)
	defer ask.Stop()
	for !t.e.opened.Load() {
		select {
		case <-ctx.Done():
			return
		case <-ask.C:
		}
		if t.waiting.Load() != nil {
			t.peers.Ask()
		}
	}
}

// report describes the tables of the policies in force.
func (t *tables) report() (all []report.Table) {
	for _, s := range t.synced() {
		all = append(all, report.Table{
			Namespace: s.Name.Namespace, Name: s.Name.Name, Missing: !s.Loaded, Rows: s.Rows, Bytes: s.Bytes,
			LastWrite: s.WrittenAt, LastPoll: s.PolledAt, Problem: s.Problem, OverBudget: s.OverBudget,
		})
	}
	for _, name := range t.wanted() {
		if t.files.Has(name) {
			all = append(all, t.files.Describe(name, t.e.clock.Now().Time()))
		} else if why := t.whyNoSource(name); why != "" {
			all = append(all, report.Table{Namespace: name.Namespace, Name: name.Name, Missing: true, Problem: why})
		}
	}
	return all
}
