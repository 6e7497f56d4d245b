package integration

import (
	"errors"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestAReservedDomain checks that a domain in spec.domains of the pool goes to its namespace, and
// stays there while a policy is deleted and created again.
func TestAReservedDomain(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"}}
	pool.Namespace = w.operator
	pool.Name = "default"
	w.create(pool)
	e := startFake(w, "sluice-0")
	w.enforcers = append(w.enforcers, e)
	w.startManager()
	rival := w.policy(w.createNamespace("rival"), "takeover", "web", byPath)
	w.awaitReady(rival)

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Domains = []v1alpha1.DomainOwner{{Name: "web", Namespace: w.shop}}
	})
	why := `the domain "web" belongs to namespace ` + w.shop + `, by the entry "web" in spec.domains of EnforcerPool default`
	w.awaitPolicy(rival, v1alpha1.ConditionAccepted, isFalse, v1alpha1.ReasonDomainConflict)
	w.awaitPolicy(rival, v1alpha1.ConditionAccepted, isFalse, why)
	w.awaitEvent(w.operator, "PoliciesStopped", rival.Namespace+"/takeover has the reason DomainConflict: "+why)

	for range 2 {
		p := w.policy(w.shop, "storefront", "web", byKey)
		w.awaitReady(p)
		w.delete(p)
		wait.For(w, "the enforcer no longer runs the deleted policy", func() error {
			if e.runs(client.ObjectKeyFromObject(p)) != nil {
				return errors.New("it still does")
			}
			return nil
		})
		if e.runs(client.ObjectKeyFromObject(rival)) != nil {
			t.Error("another namespace got the domain")
		}
	}
}
