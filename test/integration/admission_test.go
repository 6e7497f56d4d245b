package integration

import (
	"errors"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// One namespace writes policies that would harm the others. Each is rejected alone.
func TestPoliciesThatDoNotFitThePool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 2)
	reads := func(version int) {
		e := w.enforcers[0]
		e.mu.Lock()
		defer e.mu.Unlock()
		e.maxVersion = version
	}
	reads(15)
	w.stop()
	rival := w.createNamespace("rival")
	w.startManager()

	large := w.policy(rival, "large", "large", `request.path.matches(r'^[\pL\pN]{1,200}$') ? 'a' : 'b'`)
	squatter := w.policy(rival, "squatter", w.shop+".orders", byKey)
	w.awaitPolicy(large, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonBudgetExceeded)
	w.awaitPolicy(squatter, v1alpha1.ConditionAccepted, isFalse, "belongs to namespace "+w.shop)
	banning := w.newPolicy(rival, "banning", "banning", byKey)
	banning.Spec.Limits[0].Ban = "1m"
	w.create(banning) // those statuses show that the manager has polled the enforcers
	w.awaitPolicy(banning, v1alpha1.ConditionAccepted, isFalse, `has an enforcer of release "v0.9.0" that reads only version 15`)
	if w.enforcers[0].runs(client.ObjectKeyFromObject(banning)) != nil {
		t.Error("the document has a policy that an enforcer cannot read")
	}

	reads(0)
	w.awaitReady(banning)
	w.awaitReady(w.policy(w.shop, "orders", "", byKey))

	// A rollback, and a new manager, leave the policy in force.
	w.stop()
	reads(15)
	w.startManager()
	wait.For(w, "the policy has a warning", func() error {
		w.read(banning)
		c := meta.FindStatusCondition(banning.Status.Conditions, v1alpha1.ConditionAccepted)
		if c.Reason != v1alpha1.ReasonAccepted || w.enforcers[1].runs(client.ObjectKeyFromObject(banning)) == nil {
			t.Fatalf("the policy is out of force, with the condition %+v", c)
		}
		if !strings.Contains(c.Message, "warning") {
			return errors.New(c.Message)
		}
		return nil
	})
}
