package integration

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestAPoolHasDefaults checks that the defaults of a pool apply to limits that do not set the
// field, and that the status of such a policy reports it.
func TestAPoolHasDefaults(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	inheriting := w.policy(w.shop, "inheriting", "", byKey)
	explicit := w.newPolicy(w.shop, "explicit", "", byPath)
	explicit.Spec.Limits[0].Mode = v1alpha1.ModeEnforce
	w.create(explicit)
	w.awaitReady(inheriting)
	w.awaitReady(explicit)
	awaitMode := func(p *v1alpha1.RateLimitPolicy, mode string) {
		wait.For(w, p.Name+" is in mode "+mode, func() error {
			if got := w.enforcers[0].runs(client.ObjectKeyFromObject(p)).Limits[0].Mode; got != mode {
				return fmt.Errorf("its mode is %s", got)
			}
			return nil
		})
	}
	awaitMode(inheriting, policy.Enforce)

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Defaults = &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow} })
	awaitMode(inheriting, policy.Shadow)
	w.awaitPolicy(inheriting, v1alpha1.ConditionAccepted, isTrue, "by the defaults of EnforcerPool default, limits that do not say otherwise have mode Shadow")
	awaitMode(explicit, policy.Enforce)
	w.awaitReady(inheriting)

	// The enforcer runs the same generation with the old defaults, and the status reports it.
	w.enforcers[0].lag(true)
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Defaults = nil })
	w.awaitPolicy(inheriting, v1alpha1.ConditionProgrammed, isFalse, "sluice-0 runs it with other settings: it has not loaded the current defaults of the pool yet")
	w.read(explicit)
	if c := meta.FindStatusCondition(explicit.Status.Conditions, v1alpha1.ConditionProgrammed); c.Status != isTrue {
		t.Errorf("a policy that takes no default is %v", c)
	}
	w.enforcers[0].lag(false)
	awaitMode(inheriting, policy.Enforce)
	w.awaitPolicy(inheriting, v1alpha1.ConditionAccepted, isTrue, "the policy is valid "+v1alpha1.ReasonAccepted)
	w.awaitReady(inheriting)
}

// TestAnEnforcerIsTooOldForAField runs an old enforcer, which ignores fields that it does not
// know. The status of the policy and that of the pool report it.
func TestAnEnforcerIsTooOldForAField(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 2)
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.ServiceName = "theirs" })
	w.enforcers[1].setOld(true)
	plain := w.policy(w.shop, "plain", "", byKey)
	modern := w.newPolicy(w.shop, "modern", "", byPath)
	modern.Spec.Limits[0].Cost = new(v1alpha1.Expression("2"))
	w.create(modern)
	why := "sluice-1 runs it with other settings: it has not loaded the current defaults of the pool yet, or its version v0.9.0 does not know a field"
	w.awaitPolicy(modern, v1alpha1.ConditionReady, isFalse, "generation 1 runs on 1 of 2 enforcers; "+why)
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "Pending: 1 of 2 enforcers run the published document; "+why)
	w.awaitReady(plain)

	w.enforcers[1].setOld(false)
	w.awaitReady(modern)
	w.awaitPool(pool, v1alpha1.ConditionReady, isTrue, "Ready: 2 of 2 enforcers run the published document")
}
