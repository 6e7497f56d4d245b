package processes_test

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness/processes"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	root    = "../../../../.."
	workDir = root + "/bin/local/robustness" // for binaries and logs
)

var (
	driver   = robustness.NewDriver(flag.CommandLine, robustness.Defaults{Seeds: suite.Length(4, 20), First: 1, Shrink: 5})
	enforcer = flag.String("enforcer", "", "absolute path of the enforcer to check (default: build the working tree)")
	previous = flag.String("previous", "", "commit of the previous release (default: no mixed pools)")
	database = flag.Bool("database", false, "give every seed a database, instead of two in five")
	wave     = flag.Bool("wave", false, "start all clients at once, and judge only the counts")
	udp      = flag.Bool("udp", true, "let UDP pass")

	binaries processes.Binaries
	stalls   *stall.Meter
)

func TestMain(m *testing.M) {
	flag.Parse()
	if suite.Selected() == suite.Robustness {
		if err := prepare(context.Background()); err != nil {
			log.Fatal(err)
		}
	}
	m.Run()
}

// prepare builds the enforcers while modules can still be downloaded, and then leaves the machine's network.
func prepare(ctx context.Context) (err error) {
	if *previous != "" {
		if binaries.Previous, err = program.BuildEnforcerAt(ctx, root, *previous, workDir); err != nil {
			return err
		}
	}
	binaries.Current = *enforcer
	if *enforcer == "" {
		if binaries.Current, err = program.BuildEnforcer(ctx, root, workDir); err != nil {
			return err
		}
		os.Args = append(os.Args, "-enforcer", binaries.Current) // for the isolated process
	}
	if err := processes.Isolate(); err != nil {
		return err
	}
	stalls = stall.Start()
	return os.MkdirAll(workDir, 0o755)
}

func TestSeeds(t *testing.T) {
	suite.Only(t, suite.Robustness)
	var excused total
	t.Cleanup(func() { fmt.Println(excused.Excused) })
	driver.Run(t, generate, func(t *testing.T, s robustness.Script) robustness.Result { return play(t, s, &excused) })
}

// total adds up the excused calls of parallel runs.
type total struct {
	mu sync.Mutex
	stall.Excused
}

func (t *total) add(e stall.Excused) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Calls += e.Calls
	t.Of += e.Of
}

// generate starts every fourth seed with the previous release. If no fault of the seed would start an
// enforcer of this release, a crash comes first. Of five other seeds, one has only faults of a database, and one
// has them among its own.
func generate(seed uint64) robustness.Script {
	s := robustness.Generate(seed)
	s.Previous = *previous != "" && seed%4 == 0 && !*database
	if !*udp {
		s.UDP = robustness.Closed
	}
	switch {
	case s.Previous:
	case seed%5 == 1:
		return robustness.WithDatabaseFaults(s)
	case seed%5 == 2 || *database:
		return robustness.WithMixedFaults(s)
	}
	if s.Previous && seed%8 == 0 { // Generate sets the field only in odd seeds
		for i := range s.Limits {
			s.Limits[i].KeepsAbandoned = s.Limits[i].Kind == robustness.Slots
		}
	}
	mixes := func(f robustness.Fault) bool { return f.Kind == robustness.Rollout || f.Kind == robustness.Kill }
	if s.Previous && !slices.ContainsFunc(s.Faults, mixes) {
		s.Faults = slices.Insert(s.Faults, 0, robustness.Fault{Kind: robustness.Kill, Count: 1, Millis: 100})
	}
	return s
}

// At its usual length, the soak runs only the first four seeds.
func TestTheFirstSeedsHaveTheFaultsOfTheDatabase(t *testing.T) {
	var faults []robustness.Fault
	hasTable := false // and so a restart during an outage
	for seed := range uint64(4) {
		if s := generate(seed + 1); s.Database {
			faults = append(faults, s.Faults...)
			hasTable = hasTable || s.HasTable()
		}
	}
	if !hasTable {
		t.Error("no script has a table")
	}
	for _, kind := range []robustness.FaultKind{robustness.KillDatabase, robustness.CutDatabase, robustness.RestoreDatabase, robustness.Restart} {
		if !slices.ContainsFunc(faults, func(f robustness.Fault) bool { return f.Kind == kind && f.Outage == "" }) {
			t.Errorf("the faults %v lack %s", faults, kind)
		}
	}
}

// adapt removes from a script what real processes cannot do.
func adapt(s robustness.Script) robustness.Script {
	s.Static = true
	s.Staggered = !*wave
	s.Slowdown = 0
	return s
}

func play(t *testing.T, s robustness.Script, excused *total) robustness.Result {
	s = adapt(s)
	if s.Previous && *previous == "" {
		t.Fatal("the script starts with the previous release: name its commit with -previous")
	}
	if s.Database && (s.Previous || s.Storage) {
		t.Fatal(`a script with "database" can have neither "previous" nor "storage"`)
	}
	h, dir := run(t, s, binaries)
	verdict := h.Verdict()
	if *wave {
		verdict = verdict.OfCounts()
	}
	excused.add(verdict.Excused)
	for _, v := range verdict.Voided {
		v.Stalls.Missed(t, "seed %d: %s", s.Seed, v.Detail)
	}
	refused, calls := h.FalseDenials()
	t.Logf("%d of %d calls of honest clients were not admitted; %.0f idle frames a second; %v", refused, calls, h.IdleFrames, h.Stalls)
	violations := verdict.Violations
	if s.Previous {
		violations = withoutInherited(t, h, violations)
	}
	return robustness.Result{History: h, Violations: violations, Evidence: func() string {
		return fmt.Sprintf("%v\nlogs and volumes: %s", h.Stalls, dir)
	}}
}

// withoutInherited returns the violations of a mixed pool that are not those of the previous release. That release may refuse
// some calls wrongly, and the mixed pool may then refuse up to twice as many. Nothing excuses a wrong count.
func withoutInherited(t *testing.T, mixed *robustness.History, violations []robustness.Violation) []robustness.Violation {
	refuses := func(v robustness.Violation) bool { return v.Refused > 0 }
	if !slices.ContainsFunc(violations, refuses) {
		return violations
	}
	alone, _ := run(t, mixed.Script, processes.Binaries{Current: binaries.Previous, Previous: binaries.Previous})
	inherited := alone.Violations()
	return slices.DeleteFunc(violations, func(v robustness.Violation) bool {
		covers := func(old robustness.Violation) bool { return v.Resembles(old) && v.Refused <= 2*old.Refused }
		if !refuses(v) || !slices.ContainsFunc(inherited, covers) {
			return false
		}
		t.Logf("the previous release does the same: %v", v)
		return true
	})
}

// run plays a script. The folder with its logs remains only if the test fails.
func run(t *testing.T, s robustness.Script, b processes.Binaries) (h *robustness.History, dir string) {
	dir, err := os.MkdirTemp(workDir, fmt.Sprintf("seed-%d-", s.Seed)) //nolint:usetesting // it may outlive the test
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			os.RemoveAll(dir)
		}
	})
	c := processes.New(t, s, b, stalls, dir)
	defer c.Close()
	return robustness.Run(s, c), dir
}
