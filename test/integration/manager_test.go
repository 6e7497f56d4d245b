package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const (
	byKey   = "request.headers['x-api-key']"
	byTypo  = "request.path + typo"
	byPath  = "request.path"
	isTrue  = metav1.ConditionTrue
	isFalse = metav1.ConditionFalse
)

func TestAChangeIsAcknowledged(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 3)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	if p.Status.Domain != w.shop+".storefront" || p.Status.Enforcers.Summary != "3/3" {
		t.Errorf("domain %q, enforcers %s", p.Status.Domain, p.Status.Enforcers.Summary)
	}
	w.timeChanges(p, 5) // it checks that all enforcers run each change
}

func TestAChangeIsAcknowledgedWithinASecond(t *testing.T) {
	suite.Only(t, suite.Timing)
	w := newWorld(t, 3)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	stalls := stall.Start()
	w.withinASecond(stalls, "apply → Programmed", w.timeChanges(p, 20))
}

func TestKubectlWaits(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	w.policy(w.shop, "storefront", "", byKey)
	w.kubectl("wait", "--for=condition=Ready", "rlp/storefront", "-n", w.shop, "--timeout="+wait.Patience.String())
}

func TestADomainBelongsToTheOldestNamespace(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	first := w.policy(w.shop, "storefront", "web", byKey)
	w.awaitReady(first)
	// Creation times have a resolution of one second.
	wait.For(w, "the first policy is a second old", func() error {
		if time.Since(first.CreationTimestamp.Time) < time.Second {
			return errors.New("not yet")
		}
		return nil
	})
	rival := w.createNamespace("rival")
	second := w.policy(rival, "takeover", "web", byPath)
	w.awaitPolicy(second, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonDomainConflict)
	w.awaitPolicy(second, v1alpha1.ConditionAccepted, isFalse, fmt.Sprintf("%s/storefront", w.shop))
	w.awaitPolicy(second, v1alpha1.ConditionReady, isFalse, v1alpha1.ReasonDomainConflict)
	friend := w.policy(w.shop, "more", "web", byPath)
	w.awaitReady(friend)

	w.delete(first)
	w.delete(friend)
	w.awaitReady(second)
	if e := w.enforcers[0]; e.runs(client.ObjectKeyFromObject(first)) != nil || e.runs(client.ObjectKeyFromObject(second)) == nil {
		t.Error("the enforcer runs the deleted policy, or not the one that owns the domain now")
	}
}

func TestAnInvalidExpressionKeepsTheLastGoodVersion(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 2)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = byTypo })
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonInvalid)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, "spec.limits[0].key[0]: 1:16:")
	w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isFalse, "the last good version stays in force: generation 1 runs on 2 of 2 enforcers")

	// A new manager reads the last good version from the published document.
	w.stop()
	w.startManager()
	other := w.policy(w.shop, "other", "", byKey)
	w.awaitReady(other)
	for _, e := range w.enforcers {
		running := e.runs(client.ObjectKeyFromObject(p))
		if running == nil || running.Generation != 1 || running.Limits[0].Key[0] != byKey {
			t.Errorf("%s runs %v, want generation 1", e.name, running)
		}
	}
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = byPath })
	w.awaitReady(p)

	never := w.policy(w.shop, "never-good", "", byTypo)
	w.awaitPolicy(never, v1alpha1.ConditionProgrammed, isFalse, "no version of this policy is in force")
}

func TestAPolicyWaitsForItsPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.enforcers = append(w.enforcers, startFake(w, "sluice-0"))
	w.startManager()
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonPoolNotFound)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, "EnforcerPool default does not exist in namespace "+w.operator)

	pool := w.createPool("default")
	w.awaitReady(p)
	w.delete(pool)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonPoolNotFound)
	w.createPool("default")
	w.awaitReady(p)
}

func TestAPolicyMovesToAnotherPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	w.createPool("other") // its only enforcer is the same fake, which loads the document of "default"
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.PoolRef.Name = "other" })
	w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isFalse, "does not run it yet")
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
	w.awaitPolicy(p, v1alpha1.ConditionMoved, isTrue, "pool default no longer enforces this policy: let proxies ask the Service of pool other")
	w.awaitEvent(w.shop, v1alpha1.ReasonPoolChanged, "pool default no longer enforces this policy")
	w.awaitEvent(w.operator, "PoliciesStopped", w.shop+"/storefront moved to pool other")
	wait.For(w, "the enforcers of the old pool drop the policy", func() error {
		if w.enforcers[0].runs(client.ObjectKeyFromObject(p)) != nil {
			return errors.New("still there")
		}
		return nil
	})
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.PoolRef.Name = "default" })
	w.awaitReady(p)
}

func TestProgrammedReportsLaggingAndStoppedEnforcers(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 3)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)

	w.enforcers[1].lag(true)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests = 20 })
	w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isFalse, "generation 2 runs on 2 of 3 enforcers; sluice-1 runs generation 1")
	w.never("Programmed=True while an enforcer lags", 500*time.Millisecond, func() bool {
		w.read(p)
		return p.Status.Enforcers.Summary != "2/3"
	})
	w.enforcers[1].lag(false)
	w.awaitReady(p)

	w.enforcers[2].kill()
	// Package controllers tests how long this takes, with a simulated clock.
	w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isFalse, "sluice-2 does not answer: connection refused")
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests = 30 })
	w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isFalse, "generation 3 runs on 2 of 3 enforcers; sluice-2 does not answer")
	w.enforcers[2].restart()
	w.awaitReady(p)
}

func TestADeletedPolicyIsNoLongerEnforced(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	w.delete(p)
	wait.For(w, "the enforcer drops the policy", func() error {
		if w.enforcers[0].runs(client.ObjectKeyFromObject(p)) != nil {
			return errors.New("still there")
		}
		return nil
	})
	// A new policy of the same name has generation 1 too. The status must not mistake the old
	// one for it.
	w.enforcers[0].lag(true)
	again := w.policy(w.shop, "storefront", "", byPath)
	w.awaitPolicy(again, v1alpha1.ConditionProgrammed, isFalse, "sluice-0 does not run it yet")
	w.enforcers[0].lag(false)
	w.awaitReady(again)
}

func TestUsageIsShown(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 2)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	if p.Status.AdmittedPerSecond == nil || *p.Status.AdmittedPerSecond != 0 {
		t.Errorf("before the first request %v is shown, want 0", p.Status.AdmittedPerSecond)
	}
	for _, e := range w.enforcers {
		e.use(report.Usage{ActiveKeys: 3, Admitted: 500, Limited: 5000, Calls: &report.Calls{Admitted: 500, Limited: 5000}})
	}
	wait.For(w, "usage is shown", func() error {
		w.read(p)
		l := p.Status.Limits[0]
		if l.ActiveKeys != 3 || *p.Status.AdmittedPerSecond < 100 || *p.Status.LimitedPerSecond < 10**p.Status.AdmittedPerSecond-10 {
			return fmt.Errorf("limits %v", p.Status.Limits)
		}
		return nil
	})
}

func TestAnIdleManagerWritesNothing(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 2)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	wait.For(w, "the pool has 2 of 2 enforcers", func() error {
		w.read(pool)
		if pool.Status.Enforcers == nil || pool.Status.Enforcers.Summary != "2/2" {
			return fmt.Errorf("status %v", pool.Status)
		}
		return nil
	})
	index := w.index()
	versions := func() []string {
		w.read(p)
		w.read(pool)
		return []string{p.ResourceVersion, pool.ResourceVersion, w.index().ResourceVersion}
	}
	want := []string{p.ResourceVersion, pool.ResourceVersion, index.ResourceVersion}
	w.never("a write", 3*time.Second, func() bool { return !slices.Equal(versions(), want) })

	// A new manager finds everything up to date, and writes nothing either.
	w.stop()
	w.startManager()
	w.never("a write", 2*time.Second, func() bool { return !slices.Equal(versions(), want) })
}

// TestOnlyTheStatusIsWritten checks that the manager changes nothing else in a policy. The
// manager's cache omits some of its fields, which a careless update would delete.
func TestOnlyTheStatusIsWritten(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "storefront", "", byKey)
	p.Annotations = map[string]string{corev1.LastAppliedConfigAnnotation: "{}"}
	w.create(p)
	want := p.DeepCopy()
	w.awaitReady(p)
	want.ResourceVersion = p.ResourceVersion
	want.Status = p.Status
	p.ManagedFields = slices.DeleteFunc(p.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return m.Subresource == "status" })
	if diff := cmp.Diff(want, p); diff != "" {
		t.Errorf("the policy without its status (-want +got):\n%s", diff)
	}
}

func TestEventsOfAPolicy(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitReady(p)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = byTypo })
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonInvalid)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = byPath })
	w.awaitReady(p)
	want := []string{
		"Normal Accepted",
		"Normal Programmed generation 1 runs on 1 of 1 enforcers",
		"Normal Programmed generation 3 runs on 1 of 1 enforcers",
		"Warning Invalid",
	}
	wait.For(w, "the events are there", func() error {
		var list eventsv1.EventList
		if err := w.client.List(w.Context(), &list, client.InNamespace(w.shop)); err != nil {
			return err
		}
		var got []string
		for _, e := range list.Items {
			got = append(got, fmt.Sprintf("%s %s %s", e.Type, e.Reason, e.Note))
		}
		slices.Sort(got)
		same := slices.EqualFunc(got, want, func(got, want string) bool { return strings.HasPrefix(got, want) })
		if !same {
			return fmt.Errorf("events %q, want %q", got, want)
		}
		return nil
	})
}
