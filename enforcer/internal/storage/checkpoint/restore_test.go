package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/secrettest"
)

var errDown = errors.New("connection refused")

func TestEachEnforcerHasAllUsageWhenItIsReady(t *testing.T) {
	p := newPool(t)
	p.boot(3)
	for restart := range limit.Amount(3) {
		p.spend(100, 7)
		p.stop()
		for range 3 {
			p.launch(secrettest.Copies{}, 0)
		}
		for range 100 {
			p.run(step)
			for _, n := range p.nodes {
				if got, want := n.used("a", 99), 7*(restart+1); n.isReady() && got != want {
					t.Fatalf("%s is ready and counts %d tokens, want %d", n.name, got, want)
				}
			}
		}
		p.awaitReady()
		p.wantUsed("after a stop", 100, 7*(restart+1))
		if r := p.nodes[0].Report(); !r.Restored || r.Restoring || r.Problem != "" || r.Lost != "" {
			t.Errorf("the report is %+v", r)
		}
	}
}

func TestACrashOfAllEnforcersKeepsWhatIsOlderThanARound(t *testing.T) {
	p := newPool(t)
	p.boot(3)
	p.spend(1000, 7)
	p.run(round)
	p.crash(p.nodes...)
	p.boot(3)
	p.wantUsed("after the crash", 1000, 7)
}

func TestANewEnforcerOfARunningPoolDoesNotWaitForTheSecrets(t *testing.T) {
	p := newPool(t)
	p.boot(3)
	p.spend(100, 7)
	p.secrets.Fail = errDown
	n := p.launch(secrettest.Copies{}, 0)
	p.run(limit.Second)
	if !n.isReady() || n.Report().Restored || p.nodes[0].engine.Minority() {
		t.Errorf("it is ready: %v, and reports %+v", n.isReady(), n.Report())
	}
}

// All pods are deleted, and the new ones start while the last old one still runs.
func TestAPoolThatIsStoppingIsNoRunningPool(t *testing.T) {
	for name, leavesFirst := range map[string]bool{"it is leaving": true, "it leaves just after its hello": false} {
		for pause := range limit.Span(5) {
			t.Run(fmt.Sprint(name, "/", pause), func(t *testing.T) {
				p := newPool(t)
				old := p.boot(3)
				p.spend(100, 7)
				p.run(round)
				p.crash(old[:2]...)
				old[2].leaves = leavesFirst
				started := []*testNode{p.launch(secrettest.Copies{}, 0), p.launch(secrettest.Copies{}, 0)}
				p.run(pause * step)
				hasJoined := started[0].engine.Joined()
				if !leavesFirst && hasJoined {
					return // an enforcer that stops from now on hands its records over
				}
				p.crash(old[2])
				p.awaitReady()
				p.wantUsed("at the new enforcers", 100, 7)
				if !started[0].Report().Restored && !started[1].Report().Restored {
					t.Error("no enforcer reports a restore")
				}
			})
		}
	}
}

// The pool has begun anew without checkpoints, and gets them back after it is established.
func TestStaleSecretsNeverReplaceTheUsageOfAnEstablishedPool(t *testing.T) {
	for name, isolated := range map[string]limit.Span{"at once": 0, "after a slow start": 5 * limit.Second, "after a partition": limit.Minute} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t)
			p.boot(3)
			p.spend(100, 500)
			p.stop()
			old := []*testNode{p.launch(nil, 0), p.launch(nil, 0), p.launch(nil, 0)}
			p.run(limit.Minute)
			p.spend(100, 7)
			p.now = p.now.Add(engine.EstablishTime)
			p.run(limit.Second)

			n := p.launch(secrettest.Copies{}, 1)
			p.run(isolated)
			n.side = 0
			p.updateViews()
			p.run(5 * limit.Second)
			p.wantUsed("beside the first new enforcer", 100, 7)
			for _, o := range old {
				p.boot(1)
				p.run(5 * limit.Second)
				p.crash(o)
				p.run(5 * limit.Second)
			}
			p.run(2 * round)
			p.crash(p.nodes...)
			p.boot(3)
			p.wantUsed("after the upgrade and a crash", 100, 7)
		})
	}
}

func TestRecordsReturnAfterTwoEnforcersHaveCrashed(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	for client := range 100 { // the survivor has none of its own
		nodes[client%2].spend("a", client, 7)
	}
	p.run(round)
	p.crash(nodes[0], nodes[1])
	p.boot(2)
	p.run(5 * limit.Second)
	p.crash(nodes[2])
	p.wantUsed("at the new enforcers", 100, 7)
}

func TestOneCrashCausesNoRestore(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.now = p.now.Add(engine.EstablishTime) // a new pool looks for restored Secrets
	p.run(round)
	reads := p.secrets.Reads
	p.crash(nodes[0])
	p.run(10 * limit.Second)
	if p.secrets.Reads != reads {
		t.Errorf("the pool has read %d Secrets", p.secrets.Reads-reads)
	}
}

func TestContainersRestartFromTheirCopiesWhileTheAPIServerIsDown(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.spend(100, 7)
	p.run(round)
	p.secrets.Fail = errDown
	p.spend(100, 10)
	p.run(round)
	p.crash(nodes...)
	for _, n := range nodes {
		p.launch(n.copies, 0)
	}
	p.awaitReady()
	p.wantUsed("after the restart", 100, 17)
	if p.nodes[0].Report().Problem == "" {
		t.Error("the report has no problem")
	}

	p.spend(100, 3)
	p.secrets.Fail = nil
	p.run(round)
	if r := p.nodes[0].Report(); r.Problem != "" {
		t.Errorf("the API server is back, and the report is %+v", r)
	}
	p.crash(p.nodes...)
	p.boot(3)
	p.wantUsed("in new pods", 100, 20)
}

// A cluster of one node shuts down, and its API server is the first to stop and to start.
func TestCopiesAlsoCountIfTheAPIServerIsBack(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.spend(100, 7)
	p.run(round)
	p.secrets.Fail = errDown
	p.spend(100, 10)
	for _, n := range nodes {
		if n.SaveAll(t.Context(), true) == nil {
			t.Fatal("the save has succeeded")
		}
	}
	p.crash(nodes...)
	p.secrets.Fail = nil
	for _, n := range nodes {
		p.launch(n.copies, 0)
	}
	p.awaitReady()
	p.wantUsed("after the restart", 100, 17)
}

func TestAnEnforcerWithoutCopiesWaitsForTheSecrets(t *testing.T) {
	forbidden := apierrors.NewForbidden(corev1.Resource("secrets"), "", nil)
	for name, c := range map[string]struct {
		err     error
		lasts   limit.Span
		isReady bool
	}{
		"a short outage":     {errDown, unreadableTime - 10*limit.Second, false},
		"a long outage":      {errDown, unreadableTime + 10*limit.Second, true},
		"a late permission":  {forbidden, forbiddenTime / 2, false},
		"without permission": {forbidden, 2 * forbiddenTime, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t)
			p.boot(1)
			p.spend(10, 7)
			p.stop()
			p.secrets.Fail = c.err
			n := p.launch(secrettest.Copies{}, 0)
			p.run(c.lasts)
			if n.isReady() != c.isReady || n.Report().Problem == "" {
				t.Errorf("it is ready: %v, and reports %+v", n.isReady(), n.Report())
			}
			p.secrets.Fail = nil
			p.awaitReady()
			p.run(2 * retryTime)
			p.wantUsed("afterwards", 10, 7)
		})
	}
}

func TestADamagedOrMissingSecretLosesOnlyItsOwnRecords(t *testing.T) {
	p := newPool(t)
	p.boot(1)
	p.spend(1000, 7)
	p.stop()
	damaged := p.secrets.ByName["default-usage-3"]
	damaged.Data[fileKey] = damaged.Data[fileKey][:100]
	delete(p.secrets.ByName, "default-usage-a")
	n := p.boot(1)[0]
	if got := n.engine.Records().Len(); got < 800 || got > 950 {
		t.Errorf("%d of 1000 records have returned, want about 14 in 16", got)
	}
	if lost := n.Report().Lost; !strings.Contains(lost, "(default-usage-3, default-usage-a)") {
		t.Errorf("it reports the loss %q", lost)
	}
}

func TestAnEnforcerWithStorageRestoresAndNeverWrites(t *testing.T) {
	p := newPool(t)
	p.boot(1)
	p.spend(10, 7)
	p.stop()
	writes := p.secrets.Writes
	p.launch(secrettest.Copies{}, 0).OnlyRestores = true
	p.awaitReady()
	p.spend(10, 3)
	p.wantUsed("after the start", 10, 10)
	p.run(round)
	p.stop()
	if p.secrets.Writes != writes {
		t.Errorf("it has written %d times", p.secrets.Writes-writes)
	}
}

// flaky is an API server that answers only some of its calls.
type flaky struct {
	*secrettest.Secrets
	calls int
}

func (f *flaky) Get(ctx context.Context, name string) (*corev1.Secret, error) {
	f.calls++
	if f.calls%4 == 0 {
		return nil, context.DeadlineExceeded
	}
	return f.Secrets.Get(ctx, name)
}

func TestARestoreKeepsWhatItHasRead(t *testing.T) {
	p := newPool(t)
	p.boot(1)
	p.spend(100, 7)
	p.stop()
	p.launch(secrettest.Copies{}, 0).Secrets = &flaky{Secrets: p.secrets}
	p.awaitReady()
	p.wantUsed("after the start", 100, 7)
}

// The stopping enforcer is killed before it has sent any record.
func TestRecordsReturnAfterAHandOverThatIsCutOff(t *testing.T) {
	p := newPool(t)
	old := p.boot(1)[0]
	p.spend(100, 7)
	p.run(round)
	old.losesRecords = true
	p.launch(secrettest.Copies{}, 0)
	p.run(round)
	old.leaves = true
	p.updateViews()
	p.run(limit.Second)
	p.crash(old)
	p.run(limit.Second)
	p.wantUsed("after its departure", 100, 7)
}
