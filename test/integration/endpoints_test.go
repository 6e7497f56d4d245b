package integration

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// followingPolicy creates a policy with 8 slots for each endpoint of the Service search.
func (w *world) followingPolicy() *v1alpha1.RateLimitPolicy {
	w.Helper()
	p := w.newPolicy(w.shop, "search", "", byKey)
	p.Spec.Limits[0].Rate = v1alpha1.Rate{}
	p.Spec.Limits[0].InFlight = &v1alpha1.InFlight{Requests: 8, Timeout: "1m", PerEndpointOf: &v1alpha1.EndpointSource{Service: "search"}}
	w.create(p)
	return p
}

func backends(n int) (all []discoveryv1.Endpoint) {
	for i := range n {
		all = append(all, discoveryv1.Endpoint{Addresses: []string{fmt.Sprint("192.0.2.", i+1)}})
	}
	return all
}

// awaitSlots waits until the status shows some endpoints, or with -1 none, and some slots.
func (w *world) awaitSlots(p *v1alpha1.RateLimitPolicy, ready int32, slots int64) {
	w.Helper()
	wait.For(w, fmt.Sprintf("%d endpoints give %d slots", ready, slots), func() error {
		w.read(p)
		if l := p.Status.Limits; len(l) == 0 || l[0].Endpoints == nil || ptr.Deref(l[0].Endpoints.Ready, -1) != ready || l[0].Endpoints.Slots != slots {
			return fmt.Errorf("the status is %+v", p.Status)
		}
		return nil
	})
}

func TestSlotsFollowTheEndpoints(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.followingPolicy()
	e := w.enforcers[0]
	w.awaitPolicy(p, v1alpha1.ConditionWarning, isTrue, "correct inFlight.perEndpointOf ServiceNotFound")
	w.awaitSlots(p, -1, 8)

	slice := endpointSlice(w.shop, "search", nil)
	w.create(slice)
	w.awaitSlots(p, 0, 8)
	if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionWarning); c != nil {
		t.Errorf("a Service without pods causes %v", c)
	}
	w.awaitReady(p)

	e.lag(true)
	slice.Endpoints = backends(3)
	w.update(slice)
	w.awaitSlots(p, 3, 24)
	w.awaitReady(p) // although the enforcer still has 8 slots
	e.lag(false)
	wait.For(w, "the enforcer has the slots", func() error {
		if got := e.runs(client.ObjectKeyFromObject(p)).Limits[0].InFlight.Requests; got != 24 {
			return fmt.Errorf("it has %d", got)
		}
		return nil
	})
}

func TestAManagerWithTheOldRoleSaysWhatIsMissing(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.createPool("default")
	e := startFake(w, "sluice-0")
	user := w.managerUser()
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "manager-of-" + w.operator + "-sluice-manager"}}
	w.read(role)
	rules := slices.Clone(role.Rules)
	role.Rules = slices.DeleteFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "endpointslices") })
	w.must(w.client.Update(w.Context(), role))
	asManager, err := client.New(user, client.Options{Scheme: w.client.Scheme()})
	w.must(err)
	wait.For(w, "the old role is in force", func() error {
		if err := asManager.List(w.Context(), &v1alpha1.EnforcerPoolList{}); err != nil {
			return err
		}
		if asManager.List(w.Context(), &discoveryv1.EndpointSliceList{}) == nil {
			return errors.New("the manager may still list all EndpointSlices")
		}
		return nil
	})
	source, err := discovery.Static(v1alpha1.AdminPort, []string{e.address})
	w.must(err)
	w.startManagerAs(user, false, controllers.Options{Discover: func(string, string) discovery.Source { return source }})

	w.create(endpointSlice(w.shop, "search", backends(2)))
	p := w.followingPolicy()
	w.awaitPolicy(p, v1alpha1.ConditionWarning, isTrue, "may not list and watch endpointslices.discovery.k8s.io: upgrade the Helm release")
	w.awaitReady(p)
	w.awaitSlots(p, -1, 8)

	role.Rules = rules
	w.must(w.client.Update(w.Context(), role))
	w.awaitSlots(p, 2, 16)
}
