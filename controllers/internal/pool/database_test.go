package pool

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func postgresPool() *v1alpha1.EnforcerPool {
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{
		Postgres: &v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "db", Key: "uri"}},
	}}}
	pool.Namespace = fixture.DefaultPool.Namespace
	pool.Name = fixture.DefaultPool.Name
	pool.Generation = 4
	return pool
}

// storing returns the enforcer "a" with this report, some time after its start.
func storing(uptime time.Duration, s report.Storage) []observe.Enforcer {
	e := observe.Enforcer{Name: "a"}
	e.SetState(&report.State{Started: fixture.Day, Now: fixture.Day.Add(uptime), Storage: &s}, nil)
	return []observe.Enforcer{e}
}

const notMigrated = "a cannot migrate the schema sluice, so it uses the older one and will retry: no space: add some"

func TestTheConditionsOfADatabase(t *testing.T) {
	const (
		stored    = "True Stored: 1 of 1 enforcers store their counts"
		notSynced = "False NotSynced: 0 of 1 enforcers store their counts; "
		alone     = "True Shared: no other pool shares Global limits with this one"
		misses    = "False NotSynced: Global limits may miss the usage at other pools: "
		refused   = "a has not synced with the database for more than a minute: connection refused"
		frozen    = "a has not synced with the database for more than 10s"
		notStored = "False NotStored: 0 of 1 enforcers store their counts; "
		onVolume  = "a runs without the database"
		never     = "a does not sync with the database yet"
	)
	for name, tc := range map[string]struct {
		uptime         time.Duration
		storage        report.Storage
		stored, shared string
		takesOver      bool
	}{
		"alone": {time.Hour, report.Storage{Database: &report.Database{SyncAge: .3, Pools: []string{"eu"}}}, stored, alone, true},
		"two pools": {
			time.Hour,
			report.Storage{Database: &report.Database{Pools: []string{"us", "eu"}}},
			stored, "True Shared: these pools share their Global limits: eu, us", true,
		},
		"two versions": {
			time.Hour,
			report.Storage{Database: &report.Database{Pools: []string{"us", "eu"}, OtherVersions: []string{"a/b/c in us"}}},
			stored, "True VersionsDiffer: other pools have other rates for these Global limits, so apply the same policy everywhere: a/b/c in us", true,
		},
		"apart": {
			time.Hour,
			report.Storage{Database: &report.Database{Apart: "it has another seed"}},
			stored, "False CountedApart: the pool counts its Global limits apart: it has another seed", true,
		},
		"a failed migration": {
			time.Hour,
			report.Storage{Database: &report.Database{Migration: "no space: add some"}},
			"True MigrationFailed: 1 of 1 enforcers store their counts; " + notMigrated, alone, true,
		},
		"an outage after a failed migration": {
			time.Hour,
			report.Storage{Database: &report.Database{SyncAge: 11, Migration: "no space: add some"}},
			notSynced + frozen + "; " + notMigrated, misses + frozen, false,
		},
		"a short failure": {time.Hour, report.Storage{Problem: "EOF", Database: &report.Database{SyncAge: 2, Problem: "EOF"}}, stored, alone, false},
		"an outage": {
			time.Hour,
			report.Storage{Problem: "EOF", Database: &report.Database{SyncAge: 200, Problem: "connection refused"}},
			notSynced + refused, misses + refused, false,
		},
		"a frozen database": {time.Hour, report.Storage{Database: &report.Database{SyncAge: 11}}, notSynced + frozen, misses + frozen, false},
		"only the other counts fail": {
			time.Hour,
			report.Storage{Problem: "permission denied", Database: &report.Database{}},
			notStored + "a cannot store them: permission denied", alone, false,
		},
		"a wrong password": {
			time.Second,
			report.Storage{Database: &report.Database{SyncAge: 1, Problem: "wrong password"}},
			notSynced + never + ": wrong password", misses + never + ": wrong password", false,
		},
		"no answer since the start": {6 * time.Second, report.Storage{Database: &report.Database{SyncAge: 6}}, notSynced + never, misses + never, false},
		"just after the first sync": {time.Second, report.Storage{Database: &report.Database{SyncAge: .1}}, stored, alone, true},
		"an old enforcer":           {time.Hour, report.Storage{}, notStored + onVolume, misses + onVolume, false},
	} {
		t.Run(name, func(t *testing.T) {
			pool := postgresPool()
			enforcers := storing(tc.uptime, tc.storage)
			for _, f := range []poolFacts{{Enforcers: enforcers}, {unobserved: true}} { // a new manager keeps the conditions
				pool.Status = poolStatus(pool, f, fixture.Day)
				for kind, want := range map[string]string{v1alpha1.ConditionCountsStored: tc.stored, v1alpha1.ConditionGlobalLimitsShared: tc.shared} {
					if got := fixture.ConditionText(t, pool.Status.Conditions, kind); got != want {
						t.Errorf("%s is %q, want %q", kind, got, want)
					}
				}
			}
			w := &workloadState{object: &appsv1.Deployment{}, desired: 1, replicas: 1, ready: 1, updated: 1, observed: true}
			old := &workloadState{desired: 1, ready: 1}
			if got := w.takesOver(pool, old, append(enforcers, observe.Enforcer{Name: "old"})); got != tc.takesOver {
				t.Errorf("the StatefulSet may be deleted: %v, want %v", got, tc.takesOver)
			}
		})
	}
}

func TestOnlyPoolsWithADatabaseShareGlobalLimits(t *testing.T) {
	pool := postgresPool()
	f := poolFacts{Enforcers: storing(time.Hour, report.Storage{Database: &report.Database{}})}
	has := func() bool {
		pool.Status = poolStatus(pool, f, fixture.Day)
		return meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionGlobalLimitsShared) != nil
	}
	pool.Spec = (v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"})
	if !has() {
		t.Error("a pool with serviceName lacks the condition, although its enforcers have a database")
	}
	pool.Spec.ServiceName = ""
	if has() {
		t.Error("a pool without a database has the condition")
	}
}

func TestAPoolWithServiceNameReportsAFailedMigration(t *testing.T) {
	pool := postgresPool()
	pool.Spec = v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"}
	f := poolFacts{Enforcers: storing(time.Hour, report.Storage{Database: &report.Database{Migration: "no space: add some"}})}
	const want = "True Shared: no other pool shares Global limits with this one; " + notMigrated
	if got := fixture.ConditionText(t, poolStatus(pool, f, fixture.Day).Conditions, v1alpha1.ConditionGlobalLimitsShared); got != want {
		t.Errorf("the condition is %q, want %q", got, want)
	}
}

func TestEnforcersNeverStartWithAGuessedName(t *testing.T) {
	pool := postgresPool()
	a := newPoolReconciler(t, interceptor.Funcs{}, pool).applier // without the namespace kube-system
	_, _, err := a.applyAll(t.Context(), pool, appliedObjects{}, &pace{}, keyUsers{})
	if err == nil || !strings.Contains(err.Error(), "spec.storage.postgres.poolName: its default needs the UID of namespace kube-system") {
		t.Errorf("error %v, want one that names the field", err)
	}
	if current, _, err := a.workloads(t.Context(), pool); current != nil || err != nil {
		t.Errorf("workload %v, error %v; want neither", current, err)
	}
	pool.Postgres().PoolName = "eu"
	if name, err := a.postgresPoolName(t.Context(), pool); name != "eu" || err != nil {
		t.Errorf("%q, %v; want the name in the spec", name, err)
	}
}
