package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func (e *fakeEnforcer) hasTable(t report.Table) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.tables = []report.Table{t}
}

func TestAPolicyGetsItsTableStepByStep(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, network := movingWorld(t)
	e := startFake(w, "new")
	w.create(endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(e, "10.1.0.2")}))
	p := w.newPolicy(w.shop, "api", "", "row['org']")
	p.Spec.Table = &v1alpha1.TableRef{Name: "customers", Key: "jwt['sub']"}
	w.create(p)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse,
		"spec.table: EnforcerPool default has no database for the rows: set spec.storage.postgres and spec.tables of the pool")

	e.hasTable(report.Table{Namespace: w.shop, Name: "customers", Missing: true, Problem: "not written"})
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		usePostgres(s)
		s.Tables = []v1alpha1.TableBudget{{Namespace: w.shop}}
	})
	w.awaitPolicy(p, v1alpha1.ConditionReady, isFalse,
		fmt.Sprintf("at new, table %s/customers is missing, so the limits that read it are not checked: not written", w.shop))
	if args := w.deployment().Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--table-budget="+w.shop+"=256Mi") {
		t.Errorf("the pods have %v, want the default budget", args)
	}

	written := time.Unix(1_800_000_000, 0)
	e.hasTable(report.Table{Namespace: w.shop, Name: "customers", Rows: 3, Bytes: 2000, LastWrite: written, LastPoll: time.Now().Add(time.Hour)})
	w.awaitReady(p)
	if s := p.Status.Table; s == nil || s.Rows != 3 || s.Size != "2Ki" || !s.LastWriteTime.Time.Equal(written) {
		t.Errorf("status.table is %+v", s)
	}
}
