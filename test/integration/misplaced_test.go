package integration

import (
	"errors"
	"strings"
	"testing"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestAPoolInAnotherNamespace checks that such a pool says where it belongs, and changes nothing
// for the pool of the same name in the right namespace.
func TestAPoolInAnotherNamespace(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{})
	misplaced := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.shop, Name: "default"}}
	w.create(misplaced)
	const message = "WrongNamespace: no enforcers run for this pool, because the manager reads only pools of namespace "
	w.awaitPool(misplaced, v1alpha1.ConditionReady, isFalse, message+w.operator+": create it there, and delete it here")
	w.awaitPool(misplaced, v1alpha1.ConditionStalled, isTrue, message+w.operator+": create it there, and delete it here")
	w.awaitEvent(w.shop, v1alpha1.ReasonWrongNamespace, w.operator)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonPoolNotFound)

	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{})
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
	w.awaitPool(pool, v1alpha1.ConditionPublished, isTrue, "Published: the document is in ConfigMap sluice-default")
	w.delete(misplaced)
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Replicas = new(int32(5)) })
	wait.For(w, "the pool still follows its spec", func() error { return w.hasReplicas(5) })
	if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionStalled); c != nil {
		t.Errorf("the pool in the right namespace has %v", c)
	}
}

// awaitEvent waits for an event with a reason, and with a note that contains a text.
func (w *world) awaitEvent(namespace, reason, note string) {
	w.Helper()
	wait.For(w, "there is an event "+reason, func() error {
		var list eventsv1.EventList
		if err := w.client.List(w.Context(), &list, client.InNamespace(namespace)); err != nil {
			return err
		}
		for _, e := range list.Items {
			if e.Reason == reason && strings.Contains(e.Note, note) {
				return nil
			}
		}
		return errors.New("not yet")
	})
}
