package integration

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const protectedSpec = "{protection: Restricted, storage: {size: 1Gi, postgres: {secretRef: {name: database, key: uri}, retention: 400d}}}"

// protect gives a pool the settings of protectedSpec.
func protect(s *v1alpha1.EnforcerPoolSpec) {
	s.Protection = v1alpha1.ProtectionRestricted
	s.Storage = &v1alpha1.Storage{Postgres: &v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "database"}}}
}

// awaitDeploymentOf waits until a pool has its Deployment, and returns that.
func (w *world) awaitDeploymentOf(pool *v1alpha1.EnforcerPool) *appsv1.Deployment {
	w.Helper()
	d := &appsv1.Deployment{}
	wait.For(w, "the pool is built", func() error {
		err := w.client.Get(w.Context(), client.ObjectKey{Namespace: w.operator, Name: "default-enforcers"}, d)
		if err == nil && !metav1.IsControlledBy(d, pool) {
			err = errors.New("the Deployment does not belong to it")
		}
		return err
	})
	return d
}

func TestADeletedDefaultPoolKeepsItsSpecAndReplicas(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	first := w.awaitDefaultPool("")
	w.awaitPool(first, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 3 enforcers are ready")
	deployment := w.deployment()
	w.scaleTo(7)
	w.editPool(first, protect)
	w.delete(first)
	w.delete(deployment) // as the garbage collector would

	second := w.awaitDefaultPool(first.UID)
	if second.Spec.Protection != v1alpha1.ProtectionRestricted {
		t.Errorf("the pool begins with the protection %q", second.Spec.Protection)
	}
	w.awaitDefaultSpec(protectedSpec)
	w.awaitDeploymentOf(second)
	w.must(w.hasReplicas(7))
	w.awaitEvent(w.operator, "Recreated", "with its last spec")

	w.scaleTo(4)
	w.awaitPool(second, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 4 enforcers are ready")
}

// The next leader also has other values from Helm, which must still be able to remove a field.
func TestTheNextLeaderKnowsADeletedDefaultPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	user := w.managerUser()
	o := controllers.Options{DefaultPool: true, Discover: w.endpointSlices(user), DefaultPoolSpec: map[string]any{"maxKeys": int64(5000)}}
	w.startManagerAs(user, true, o)
	stopLeader := w.stop
	first := w.awaitDefaultPool("")
	w.editPool(first, protect)

	var watches atomic.Bool
	o.DefaultPoolSpec = nil
	w.startManagerAs(observed(user, func(r *http.Request) {
		if strings.Contains(r.URL.Path, "/leases/") { // it runs for leader once its cache is filled
			watches.Store(true)
		}
	}), true, o)
	wait.For(w, "the second manager has read the pool", func() error {
		if !watches.Load() {
			return errors.New("it has not")
		}
		return nil
	})
	w.delete(first)
	stopLeader()

	w.awaitDefaultPool(first.UID)
	w.awaitDefaultSpec(protectedSpec)
}

func TestAManagerWarnsThatItHasNotSeenADeletedDefaultPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.policy(w.shop, "storefront", "", byKey)
	first := w.createPool(v1alpha1.DefaultPool)
	w.editPool(first, protect)
	w.delete(first)

	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	w.awaitDefaultPool(first.UID)
	w.awaitDefaultSpec("{}")
	wait.For(w, "there is a warning", func() error {
		var events eventsv1.EventList
		w.must(w.client.List(w.Context(), &events, client.InNamespace(w.operator)))
		for _, e := range events.Items {
			if e.Type == corev1.EventTypeWarning && strings.Contains(e.Note, "knows no earlier spec") {
				return nil
			}
		}
		return fmt.Errorf("it is not among %d events", len(events.Items))
	})
}

// The garbage collector can delete the Deployment of an earlier pool between the manager's read and its apply.
func TestADeploymentThatVanishesDuringAnApplyReturnsWithThreeReplicas(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	var doomed atomic.Pointer[appsv1.Deployment]
	w.startManagerAs(observed(config, func(r *http.Request) {
		if r.Method != http.MethodPatch || !strings.HasSuffix(r.URL.Path, "/deployments/default-enforcers") || r.URL.Query().Get("fieldManager") == "sluice-replicas" {
			return
		}
		if d := doomed.Swap(nil); d != nil {
			if err := w.client.Delete(r.Context(), d); err != nil {
				t.Error(err)
			}
		}
	}), false, controllers.Options{DefaultPool: true, Discover: w.endpointSlices(config)})
	pool := w.awaitDefaultPool("")
	old := w.awaitDeploymentOf(pool)
	doomed.Store(old.DeepCopy())
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "mine" })
	wait.For(w, "there is a new Deployment", func() error {
		if w.awaitDeploymentOf(pool).UID == old.UID {
			return errors.New("it is the old one")
		}
		return nil
	})
	w.must(w.hasReplicas(3))
}

// observed returns a configuration whose clients call before ahead of each request.
func observed(c *rest.Config, before func(*http.Request)) *rest.Config {
	c = rest.CopyConfig(c)
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return observedTransport{next, before} })
	return c
}

type observedTransport struct {
	next   http.RoundTripper
	before func(*http.Request)
}

func (o observedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	o.before(r)
	return o.next.RoundTrip(r)
}
