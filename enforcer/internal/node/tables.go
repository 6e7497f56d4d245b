package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/tablefiles"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/tablesync"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// tables gives policies the rows of spec.table: from a file if the table has one, and otherwise from the database.
type tables struct {
	e       *Enforcer
	set     table.Set
	files   *tablefiles.Files
	syncer  *tablesync.Syncer // nil without a database
	days    rowPeriods
	budgets map[string]int64 // bytes, by namespace

	wanted  atomic.Pointer[map[table.Name]table.Reads] // by the newest policies, and those in force
	checked atomic.Pointer[map[table.Name]checkedTable]
}

// openTables reads the files of tables. The options must be valid.
func (e *Enforcer) openTables(ctx context.Context) error {
	o := &e.opts
	t := &tables{e: e, days: rowPeriods{e: e, disputed: map[table.Name]bool{}}}
	t.wanted.Store(&map[table.Name]table.Reads{})
	t.checked.Store(&map[table.Name]checkedTable{})
	if o.Postgres.on() {
		t.syncer = tablesync.New(tablesync.Options{
			Source: o.Postgres.source(), Pool: o.Postgres.Pool, Tables: &t.set,
			Wanted: t.inDatabase, Changing: t.days.follow, MaxBytes: t.budget, Now: e.clock.Now, Log: o.Log,
		})
	}
	files, filesErr := tablefile.ParseFlags(o.Tables)
	budgets, budgetsErr := parseTableBudgets(o.TableBudgets)
	opened, err := tablefiles.Open(ctx, files, tablefiles.Options{Tables: &t.set, MaxBytes: t.budget, Changing: t.days.follow, Log: o.Log})
	e.tables = t
	t.files = opened
	t.budgets = budgets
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

// Rows implements loader.TableSource.
func (t *tables) Rows() *table.Set { return &t.set }

// Want implements loader.TableSource.
func (t *tables) Want(wanted map[table.Name]table.Reads) {
	t.wanted.Store(&wanted)
	t.files.Want(wanted)
	for name := range wanted {
		if why := t.whyNoSource(name); why != "" {
			t.e.opts.Log.Warn("a table is missing, so the limits that read it are not checked", "table", name.String(), "error", why)
		}
	}
}

// State implements loader.TableSource.
func (t *tables) State(name table.Name) (hasRows bool, problem string) {
	const empty = "it is empty: load its rows"
	if t.files.Has(name) {
		return t.files.Describe(name, time.Time{}).Rows > 0, empty
	}
	for _, s := range t.synced() {
		if s.Name != name {
			continue
		}
		if !s.Loaded {
			return false, s.Problem
		}
		return s.Rows > 0, empty
	}
	return false, t.whyNoSource(name)
}

// inDatabase returns the tables to read from the database. A table that is no longer wanted stays until the engine has the new policies.
func (t *tables) inDatabase() map[table.Name]table.Reads {
	all := map[table.Name]table.Reads{}
	if s := t.e.engine.Snapshot(); s != nil {
		for _, name := range s.Document.TableNames() {
			all[name] = table.Reads{}
		}
	}
	maps.Copy(all, *t.wanted.Load())
	maps.DeleteFunc(all, func(name table.Name, _ table.Reads) bool { return t.files.Has(name) || t.whyNoSource(name) != "" })
	return all
}

// synced describes the tables that come from the database.
func (t *tables) synced() []tablesync.Status {
	if t.syncer == nil {
		return nil
	}
	return t.syncer.Status()
}

// problem says why a starting enforcer waits for a table. It returns "" if the enforcer has each table, or has failed to load it
// and no ready peer has it either. A table without a source does not count, because waiting for it would block every rollout.
func (t *tables) problem() string {
	var missing []table.Name
	why := ""
	cause := ""
	for _, s := range t.synced() {
		if !s.Tried {
			why = "loading table " + s.Name.String()
		} else if !s.Loaded {
			missing = append(missing, s.Name)
			cause = s.Problem
		}
	}
	if why == "" && len(missing) > 0 && t.e.membership != nil {
		why = t.e.peerData.Wait(time.Now(), missing)
		if why != "" {
			why += ": " + cause
		}
	}
	return why
}

// run follows the files and the database until ctx ends.
func (t *tables) run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(panics.Func(func() { t.files.Run(ctx) }))
	all.Go(panics.Func(func() { t.days.catchUp(ctx) }))
	all.Go(panics.Func(func() { t.checkValues(ctx) }))
	if t.syncer != nil {
		t.syncer.Run(ctx)
	}
}

// report describes the wanted tables.
func (t *tables) report() (all []report.Table) {
	for _, s := range t.synced() {
		all = append(all, report.Table{
			Namespace: s.Name.Namespace, Name: s.Name.Name, Missing: !s.Loaded, Rows: s.Rows, Bytes: s.Bytes,
			LastWrite: s.WrittenAt, LastPoll: s.PolledAt, Problem: s.Problem, OverBudget: s.OverBudget,
		})
	}
	for _, name := range slices.SortedFunc(maps.Keys(*t.wanted.Load()), table.Name.Compare) {
		if t.files.Has(name) {
			all = append(all, t.files.Describe(name, t.e.clock.Now().Time()))
		} else if why := t.whyNoSource(name); why != "" {
			all = append(all, report.Table{Namespace: name.Namespace, Name: name.Name, Missing: true, Problem: why})
		}
	}
	checked := *t.checked.Load()
	for i := range all {
		all[i].SuspectValues = checked[table.Name{Namespace: all[i].Namespace, Name: all[i].Name}].warnings()
	}
	return all
}
