package robustness

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file gives a script a database, and plays the faults of that database.

// The faults of the database.
const (
	KillDatabase    FaultKind = "killDatabase"    // it crashes, and starts again
	CutDatabase     FaultKind = "cutDatabase"     // Count enforcers cannot reach it; 0 means all
	FreezeDatabase  FaultKind = "freezeDatabase"  // it gets no CPU time
	RestoreDatabase FaultKind = "restoreDatabase" // it crashes, and starts from a backup that is older than the first fault
)

func (k FaultKind) hitsDatabase() bool {
	return k == KillDatabase || k == CutDatabase || k == FreezeDatabase || k == RestoreDatabase
}

const (
	// backupTime is the time from the start of the load to the backup. Clients are in their bursts then.
	backupTime = 500 * time.Millisecond

	// outageMargin is by how much the Outage of a fault begins earlier and ends later. It is longer than stored.
	outageMargin = 1500 * time.Millisecond

	// seedReturn is how long enforcers that have all started without the database may sync under their own hash seed.
	// They first write what they have counted.
	seedReturn = 5 * time.Second

	// syncPoll is the time between two questions whether the enforcers have synced.
	syncPoll = 200 * time.Millisecond
)

// Database is what a Cluster also implements to run scripts with a database. Methods with a callback do not wait,
// so the load goes on.
type Database interface {
	// SaveDatabase makes the backup that RestoreDatabase restores.
	SaveDatabase(done func())

	// BreakDatabase begins a fault, and RepairDatabase ends it. CutDatabase affects the listed nodes. An empty list means all.
	BreakDatabase(kind FaultKind, nodes []int, done func())
	RepairDatabase(kind FaultKind, done func())

	// Synced reports whether all enforcers that are Ready have synced a moment ago, and report no problem.
	Synced() bool

	// Usage returns the tokens in the view sluice.usage, added up over all periods. The view may have only the hash
	// of a client. If that is one of the clients, Usage returns its name, and lists it as keyless.
	Usage(clients []string) (tokens map[Payer]int64, keyless []Payer)
}

// The table of a script with a Limit that reads one. All requests select its only row.
const (
	TableName = "customers"
	TableKey  = "all"
	TableRow  = `{"factor": 1}`
)

// HasTable reports whether any limit reads the table.
func (s Script) HasTable() bool {
	return slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.Table })
}

// Payer is a client of a limit, as the view names it.
type Payer struct{ Limit, Client string }

// WithDatabaseFaults returns a script with a database instead of volumes, and with only faults of that database.
// The database is killed, cut off and restored, in any order.
func WithDatabaseFaults(s Script) Script {
	s, r := withDatabase(s)
	kinds := []FaultKind{KillDatabase, CutDatabase, RestoreDatabase}
	if r.IntN(2) == 0 {
		kinds = append(kinds, pick(r, FreezeDatabase, FreezeDatabase, CutDatabase))
	}
	s.Faults = nil
	for _, i := range r.Perm(len(kinds)) {
		s.Faults = append(s.Faults, generateOutage(r, &s, kinds[i]))
	}
	return s
}

// WithMixedFaults returns a script with a database instead of volumes. Some of its faults happen during an outage.
// It also gets a fault of the database, a restart of all enforcers while the database is reachable, and a second
// version of the policy. Without guests, it sells a quota from a table, and all enforcers restart during an outage.
func WithMixedFaults(s Script) Script {
	s, r := withDatabase(s)
	for i := range s.Faults {
		f := &s.Faults[i]
		f.Volume = ""
		if f.Kind == Restart || r.IntN(3) == 0 {
			f.Outage = pick(r, KillDatabase, CutDatabase, FreezeDatabase)
		}
	}
	outage := generateOutage(r, &s, pick(r, KillDatabase, CutDatabase, FreezeDatabase, RestoreDatabase, RestoreDatabase))
	for _, f := range []Fault{outage, {Kind: Restart, Millis: pick(r, 100, 2000)}} {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), f)
	}
	if !slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind == Policy }) {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), Fault{Kind: Policy})
	}
	if s.Guests == 0 {
		s.Limits = append(s.Limits, Limit{Kind: Quota, Algorithm: policy.FixedWindow, Sharing: "Exact", OnUnreachable: "Deny", Table: true})
		restart := Fault{Kind: Restart, Millis: 100, Outage: pick(r, KillDatabase, KillDatabase, CutDatabase)}
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), restart)
	}
	return s
}

// withDatabase returns a copy of a script that has a database and a quota, and random numbers of its own.
func withDatabase(s Script) (Script, *rand.Rand) {
	const stream = 0x6461746162617365
	r := rand.New(rand.NewPCG(s.Seed, stream))
	s.Database = true
	s.Storage = false
	s.Limits = slices.Clone(s.Limits)
	s.Faults = slices.Clone(s.Faults)
	if !slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.Kind == Quota }) {
		s.Limits = append(s.Limits, Limit{Kind: Quota, Sharing: pick(r, "", "Exact")})
		addPlans(s.Seed, s.Limits[len(s.Limits)-1:])
	}
	for i, l := range s.Limits {
		s.Limits[i].Global = l.isLong() && r.IntN(2) == 0
	}
	return s, r
}

func generateOutage(r *rand.Rand, s *Script, kind FaultKind) Fault {
	switch kind {
	case CutDatabase:
		return Fault{Kind: kind, Node: r.IntN(s.Enforcers), Count: pick(r, 0, 0, 1), Millis: pick(r, 2000, 3000, 6000, 13_000)}
	case FreezeDatabase:
		return Fault{Kind: kind, Millis: pick(r, 700, 3000, 13_000)}
	}
	return Fault{Kind: kind, Millis: pick(r, 100, 2000, 5000)}
}

// saveDatabase takes the backup.
func (r *runner) saveDatabase() {
	r.wait(backupTime)
	r.finish("the backup", r.database.SaveDatabase)
}

// injectOutage plays a fault of the database alone. It is not an Event, so no bound allows for it.
func (r *runner) injectOutage(f Fault) {
	r.duringOutage(f.Kind, r.selected(f.Node, f.Count), func() { r.wait(millis(f.Millis)) })
}

// duringOutage calls play while the database has a fault. It adds the outage to the history, and returns it.
func (r *runner) duringOutage(kind FaultKind, nodes []int, play func()) Outage {
	o := Outage{Kind: kind, Nodes: nodes}
	o.From = r.cluster.Now()
	r.finish("the database to fail", func(done func()) { r.database.BreakDatabase(kind, nodes, done) })
	play()
	r.finish("the database to return", func(done func()) { r.database.RepairDatabase(kind, done) })
	o.To = r.cluster.Now()
	r.Outages = append(r.Outages, o)
	return o
}

// playInOutage plays the fault of an event during its Outage. If only the database has some counts afterwards, the
// event lasts until the enforcers have read them.
func (r *runner) playInOutage(e *Event) {
	e.outage = r.duringOutage(e.Outage, nil, func() {
		r.wait(outageMargin)
		r.play(e)
		r.wait(outageMargin)
	})
	if e.missesDatabase() {
		r.awaitSync()
		if e.stopsAll() {
			r.wait(seedReturn)
		}
		e.To = r.cluster.Now()
	}
}

// Outage is a fault of the database as it happened.
type Outage struct {
	Kind FaultKind
	Interval
	Nodes []int // that were cut off; none: all
}

// finish lets time pass until an action has called done.
func (r *runner) finish(what string, action func(done func())) {
	finished := false
	action(func() { finished = true })
	r.await(what, func() bool { return finished })
}

// readUsage reads the view when the enforcers have synced.
func (r *runner) readUsage() {
	var names []string
	for _, c := range r.clients {
		names = append(names, c.name)
	}
	for _, m := range r.crowd {
		names = append(names, m.name)
	}
	r.awaitSync()
	r.Usage, r.Keyless = r.database.Usage(names)
}

func (r *runner) awaitSync() {
	r.await("the enforcers to sync", func() bool {
		if r.database.Synced() {
			return true
		}
		r.wait(syncPoll)
		return false
	})
}
