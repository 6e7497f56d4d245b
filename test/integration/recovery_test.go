package integration

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// recoveryTime is how long limits may take to come back after everything is applied again.
const recoveryTime = 30 * time.Second

func TestADeletedDefaultPoolReturns(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	first := w.awaitDefaultPool("")
	w.delete(first)
	second := w.awaitDefaultPool(first.UID)
	w.awaitDeploymentOf(second)
}

// TestDeletedCRDsReturn deletes the CRDs, and with them all pools and policies. The manager goes
// on when they are applied again.
func TestDeletedCRDsReturn(t *testing.T) {
	suite.Only(t, suite.Integration)
	deleteAndApplyCRDs(t)
}

// deleteAndApplyCRDs returns how long limits take to come back.
func deleteAndApplyCRDs(t *testing.T) time.Duration {
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	w.awaitPolicy(w.policy(w.shop, "storefront", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")
	first := w.awaitDefaultPool("")
	applyAgain := w.deleteCRDs()
	applyAgain()
	start := time.Now()
	w.awaitLimits(first.UID)
	return time.Since(start)
}

// TestAManagerStartsBeforeTheCRDs starts a manager while the CRDs are missing. It waits for them,
// because Kubernetes would restart it later each time.
func TestAManagerStartsBeforeTheCRDs(t *testing.T) {
	suite.Only(t, suite.Integration)
	startBeforeTheCRDs(t)
}

// startBeforeTheCRDs returns how long limits take to come back.
func startBeforeTheCRDs(t *testing.T) time.Duration {
	w := newEmptyWorld(t)
	applyAgain := w.deleteCRDs()
	stranger, err := controlPlane.AddUser(envtest.User{Name: "stranger"}, nil) // waiting needs no rights
	if err != nil {
		t.Fatal(err)
	}
	reasons := make(chan string, 10)
	done := make(chan error, 1)
	go func() {
		done <- controllers.AwaitKinds(t.Context(), stranger.Config(), func(reason string) { reasons <- reason })
	}()
	if got, want := <-reasons, "the API server has no kind EnforcerPool and RateLimitPolicy of sluice.dev/v1alpha1: apply config/crd"; got != want {
		t.Errorf("the manager waits because %s, want %s", got, want)
	}
	applyAgain()
	start := time.Now()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	w.awaitLimits("")
	return time.Since(start)
}

func TestLimitsReturnSoonAfterTheCRDs(t *testing.T) {
	suite.Only(t, suite.Timing)
	for name, outage := range map[string]func(*testing.T) time.Duration{"deleted": deleteAndApplyCRDs, "missing at the start": startBeforeTheCRDs} {
		t.Run(name, func(t *testing.T) {
			stalls := stall.Start()
			if took := outage(t); took > recoveryTime {
				stalls.Missed(t, "limits were back after %s, want %s at most", took, recoveryTime)
			}
		})
	}
}

// deleteCRDs deletes the CRDs, and returns a function that applies them again.
func (w *world) deleteCRDs() (applyAgain func()) {
	w.Helper()
	crds := envtest.CRDInstallOptions{Paths: []string{filepath.Join("..", "..", "config", "crd", "bases")}, ErrorIfPathMissing: true, MaxTime: wait.Patience}
	applyAgain = func() {
		w.Helper()
		if _, err := envtest.InstallCRDs(config, crds); err != nil {
			w.Error(err)
		}
	}
	w.Cleanup(applyAgain) // the other tests need them
	if err := envtest.UninstallCRDs(config, crds); err != nil {
		w.Fatal(err)
	}
	for _, name := range []string{"enforcerpools.sluice.dev", "ratelimitpolicies.sluice.dev"} {
		wait.For(w, name+" is deleted", func() error { return w.isGone(name) })
	}
	return applyAgain
}

// awaitLimits waits until there is a new default pool, and the manager publishes policies to it.
func (w *world) awaitLimits(old types.UID) {
	w.Helper()
	pool := w.awaitDefaultPool(old)
	w.awaitPolicy(w.policy(w.shop, "storefront", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")
	wait.For(w, "the policy is published", func() error {
		w.read(pool)
		if d := pool.Status.Document; d == nil || d.Policies != 1 {
			return errors.New("the document does not have it")
		}
		return nil
	})
}

// awaitDefaultPool waits for an EnforcerPool "default" that is not the old one.
func (w *world) awaitDefaultPool(old types.UID) *v1alpha1.EnforcerPool {
	w.Helper()
	pool := &v1alpha1.EnforcerPool{}
	wait.For(w, "there is a new default pool", func() error {
		err := w.client.Get(w.Context(), client.ObjectKey{Namespace: w.operator, Name: v1alpha1.DefaultPool}, pool)
		if err == nil && pool.UID == old {
			err = errors.New("it is the old one")
		}
		return err
	})
	return pool
}

// isGone returns nil if a CRD does not exist.
func (w *world) isGone(crd string) error {
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(apiextensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinition"))
	err := w.client.Get(w.Context(), client.ObjectKey{Name: crd}, o)
	if apierrors.IsNotFound(err) {
		return nil
	}
	return errors.Join(err, errors.New("it still exists"))
}
