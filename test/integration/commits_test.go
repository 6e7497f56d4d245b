package integration

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// awaitHealth waits until the library kstatus reports a status for a policy.
func (w *world) awaitHealth(p *v1alpha1.RateLimitPolicy, want status.Status) {
	w.Helper()
	o := &unstructured.Unstructured{}
	o.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("RateLimitPolicy"))
	o.SetNamespace(p.Namespace)
	o.SetName(p.Name)
	wait.For(w, "the health of "+p.Name, func() error { return w.kstatus(o, want) })
}

func TestAPolicyBeforeItsPoolEndsGreen(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManager()
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(p, v1alpha1.ConditionReconciling, isTrue, "does not exist")
	w.stop()
	w.editStatus(p, func() { // most of the grace has passed
		meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReconciling).LastTransitionTime = metav1.NewTime(time.Now().Add(-27 * time.Second))
	})
	w.enforcers = append(w.enforcers, startFake(w, "sluice-0"))
	w.startManager()
	w.awaitHealth(p, status.FailedStatus)
	w.createPool("default")
	w.awaitHealth(p, status.CurrentStatus)

	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = "typo" })
	w.awaitHealth(p, status.FailedStatus)
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Key[0] = byKey })
	w.awaitHealth(p, status.CurrentStatus)
}

func TestARenameWarnsUntilItContinuesTheCounts(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "storefront", "api", byKey)
	p.Spec.Limits[0].Rate.Per = "24h"
	w.create(p)
	w.awaitPolicy(p, v1alpha1.ConditionReady, isTrue, "give EnforcerPool default storage")
	w.stop() // the next manager knows no usage yet, so it warns in any case
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Name = "daily" })
	w.startManager()
	advice := "the usage of limit per-client in policy " + w.shop + "/storefront no longer counts: " +
		"if you have renamed it, give it formerly: {policy: storefront, limit: per-client}"
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.awaitPool(pool, v1alpha1.ConditionWarning, isTrue, "QuotaRemoved: "+advice)
	w.awaitPolicy(p, v1alpha1.ConditionWarning, isTrue, advice)

	w.stop()
	successor := w.policy(w.shop, "successor", "api", byKey)
	w.startManager()
	w.awaitPolicy(successor, v1alpha1.ConditionWarning, isTrue, advice)
	w.change(successor, func(s *v1alpha1.RateLimitPolicySpec) {
		s.Limits[0].Formerly = &v1alpha1.FormerName{Policy: "storefront"}
	})
	w.awaitReady(successor)
	if c := meta.FindStatusCondition(successor.Status.Conditions, v1alpha1.ConditionWarning); c != nil {
		t.Errorf("the warning stays: %s", c.Message)
	}
}
