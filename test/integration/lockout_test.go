package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestRemovingAGuestRotatesTheKey removes one of two guests while the manager is down. Neither guest ever
// loads a new key.
func TestRemovingAGuestRotatesTheKey(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	user := w.managerUser()
	var ahead atomic.Int64 // of the manager's clock
	options := controllers.Options{
		HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}, Discover: w.endpointSlices(user),
		Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
	}
	removed, late := w.createNamespace("removed"), w.createNamespace("late")
	w.createGuestObjects(removed)
	w.createGuestObjects(late)
	w.startManagerAs(user, false, options)
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(1)), Guests: []v1alpha1.GuestNamespace{{Namespace: removed}, {Namespace: late}}})
	e := startFake(w, "sluice-0")
	old := w.keyring()
	e.loadKeys()
	host := withGuests(e, report.Guest{Node: "a", Namespace: removed, GossipKeys: old}, report.Guest{Node: "b", Namespace: late, GossipKeys: old})
	w.create(endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(host, "10.1.0.1")}))
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	w.awaitCopy(removed, w.keys().Data["keys"])

	w.stop()
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Guests = s.Guests[1:] })
	w.startManagerAs(user, false, options)
	w.awaitCopy(removed, nil)
	w.awaitRotation(pool, "GuestRemoved: the removed guests in "+removed+" still know a valid key; step 2 of 3 waits for these enforcers to load the keys: sluice-0")
	for range 2 {
		keys := w.keyring()
		e.loadKeys()
		w.awaitRotation(pool, "for these guests to load the keys: "+late+"/b")
		w.stop()
		ahead.Add(int64(3 * time.Minute))
		w.startManagerAs(user, false, options)
		w.awaitKeysOtherThan(keys)
	}
	w.awaitRotation(pool, "none")
	if keys := w.keyring(); len(keys) != 1 || keys[0] == old[0] {
		t.Errorf("keys %v, want one other than %v", keys, old)
	}
	w.awaitCopy(late, w.keys().Data["keys"])
	w.awaitCopy(removed, nil)
}

// withGuests returns the name and address of an enforcer that answers as e does, and also reports guests.
func withGuests(e *fakeEnforcer, guests ...report.Guest) *fakeEnforcer {
	for i := range guests {
		guests[i].LastHeard = time.Now()
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		state := report.State{}
		e.ServeHTTP(answer, r)
		if err := json.Unmarshal(answer.Body.Bytes(), &state); err != nil {
			e.w.Error(err)
		}
		state.Guests = guests
		_ = json.NewEncoder(w).Encode(state)
	}))
	e.w.Cleanup(server.Close)
	return &fakeEnforcer{name: e.name, address: server.Listener.Addr().String()}
}

func (w *world) awaitKeysOtherThan(keys []string) {
	w.Helper()
	wait.For(w, "the rotation takes its next step", func() error {
		if slices.Equal(w.keyring(), keys) {
			return fmt.Errorf("the keys are still %v", keys)
		}
		return nil
	})
}

// awaitCopy waits until the Secret of a guest has some keys, and names its namespace.
func (w *world) awaitCopy(namespace string, keys []byte) {
	w.Helper()
	wait.For(w, "the Secret in "+namespace+" is up to date", func() error {
		s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "sluice-gossip-keys"}}
		w.read(s)
		if !slices.Equal(s.Data["keys"], keys) || string(s.Data["namespace"]) != namespace {
			return fmt.Errorf("it has %d bytes of keys, and the namespace %q", len(s.Data["keys"]), s.Data["namespace"])
		}
		return nil
	})
}

// awaitRotation waits until "Reason: message" of the condition RotatingKey ends with a text. Without the
// condition, that is "none".
func (w *world) awaitRotation(pool *v1alpha1.EnforcerPool, end string) {
	w.Helper()
	wait.For(w, "RotatingKey ends with "+end, func() error {
		w.read(pool)
		got := "none"
		if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionRotatingKey); c != nil {
			got = c.Reason + ": " + c.Message
		}
		if !strings.HasSuffix(got, end) {
			return fmt.Errorf("it is %s", got)
		}
		return nil
	})
}
