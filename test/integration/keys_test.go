package integration

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// keys returns the Secret with the gossip keys of the pool "default".
func (w *world) keys() *corev1.Secret {
	w.Helper()
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-gossip-keys"}}
	w.read(s)
	return s
}

// keyring returns the fingerprints of the gossip keys.
func (w *world) keyring() []string {
	w.Helper()
	keys, err := gossipkey.Parse(w.keys().Data["keys"])
	if err != nil {
		w.Fatal(err)
	}
	prints := make([]string, len(keys))
	for i, k := range keys {
		prints[i] = k.String()
	}
	return prints
}

// TestTheGossipKeyRotates checks that each step of a rotation waits until every enforcer has
// loaded the keys of the step before.
func TestTheGossipKeyRotates(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	w.startManagerInCluster(controllers.Options{HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(2)), GossipKeyRotation: "2026-01"})
	var pods []discoveryv1.Endpoint
	for i := range 2 {
		e := startFake(w, fmt.Sprintf("sluice-%d", i))
		e.loadKeys()
		w.enforcers = append(w.enforcers, e)
		pods = append(pods, network.pod(e, fmt.Sprintf("10.1.0.%d", i+1)))
	}
	w.create(endpointSlice(w.operator, pool.Service(), pods))
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, ReadyReplicas: 2})
	w.awaitPool(pool, v1alpha1.ConditionReady, isTrue, "Ready: 2 of 2 enforcers run the published document")
	old := w.keyring()
	if len(old) != 1 || pool.Status.GossipKeyRotation != "2026-01" {
		t.Fatalf("keys %v for rotation %q, want one key, and rotation 2026-01", old, pool.Status.GossipKeyRotation)
	}

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.GossipKeyRotation = "2026-02" })
	var both []string
	wait.For(w, "a key is added", func() error { both = w.keyring(); return is(both, old[0], "") })
	w.enforcers[0].loadKeys()
	w.never("the new key encrypts before all enforcers have it", 300*time.Millisecond, func() bool { return !slices.Equal(w.keyring(), both) })
	w.enforcers[1].loadKeys()
	wait.For(w, "the new key encrypts", func() error { return is(w.keyring(), both[1], both[0]) })
	w.enforcers[1].loadKeys()
	w.never("the old key is removed while an enforcer encrypts with it", 300*time.Millisecond, func() bool { return len(w.keyring()) != 2 })
	w.enforcers[0].loadKeys()
	wait.For(w, "the old key is gone", func() error { return is(w.keyring(), both[1]) })
	wait.For(w, "the status has the new rotation", func() error {
		w.read(pool)
		if pool.Status.GossipKeyRotation != "2026-02" {
			return fmt.Errorf("it has %q", pool.Status.GossipKeyRotation)
		}
		return nil
	})
}

// is compares fingerprints. An empty string in want matches any.
func is(got []string, want ...string) error {
	same := slices.EqualFunc(got, want, func(got, want string) bool { return want == "" || got == want })
	if !same {
		return fmt.Errorf("keys %v, want %v", got, want)
	}
	return nil
}

func TestKeysOfAnotherSourceAreKept(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	theirs := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-gossip-keys"},
		Data:       map[string][]byte{"keys": []byte("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n")},
	}
	w.create(theirs)
	w.startManagerInCluster(controllers.Options{})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{})
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.GossipKeyRotation = "2026-01" })
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isFalse,
		"BuildFailed: rotate the keys in Secret default-gossip-keys: the operator did not create this Secret: rotate the keys at their source, and remove spec.gossipKeyRotation")
	if now := w.keys(); now.ResourceVersion != theirs.ResourceVersion {
		t.Error("the Secret was written")
	}
}

// A restore from a backup drops the owner of the Secret, or keeps that of a pool that no longer exists.
func TestTheManagerAdoptsItsOwnKeys(t *testing.T) {
	suite.Only(t, suite.Integration)
	for name, owners := range map[string][]metav1.OwnerReference{
		"no owner":        nil,
		"an earlier pool": {{APIVersion: v1alpha1.GroupVersion.String(), Kind: "EnforcerPool", Name: "default", UID: "earlier", Controller: new(true)}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newEmptyWorld(t)
			user := w.managerUser()
			guest := w.createNamespace("guest")
			options := controllers.Options{Discover: w.endpointSlices(user)}
			w.createGuestObjects(guest)
			w.startManagerAs(user, false, options)
			pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Guests: []v1alpha1.GuestNamespace{{Namespace: guest}}})
			w.awaitCopy(guest, w.keys().Data["keys"])

			w.stop()
			restored := w.keys()
			keys := w.keyring()
			restored.OwnerReferences = owners
			w.must(w.client.Update(w.Context(), restored))
			w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Guests = nil })
			w.startManagerAs(user, false, options)

			w.awaitRotation(pool, "GuestRemoved: the removed guests in "+guest+" still know a valid key; step 1 of 3 waits until all enforcers are up to date and ready")
			w.awaitCopy(guest, nil)
			if now := w.keys(); len(now.OwnerReferences) != 1 || !metav1.IsControlledBy(now, pool) || !slices.Equal(w.keyring(), keys) {
				t.Errorf("owners %v and keys %v, want the pool and %v", now.OwnerReferences, w.keyring(), keys)
			}
		})
	}
}
