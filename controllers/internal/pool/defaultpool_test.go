package pool

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

func TestTheDefaultPoolIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // for the next two
		var problem error
		var logged []string
		c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithInterceptorFuncs(interceptor.Funcs{
			Create: func(ctx context.Context, c client.WithWatch, o client.Object, how ...client.CreateOption) error {
				mu.Lock()
				defer mu.Unlock()
				if problem != nil {
					return problem
				}
				return c.Create(ctx, o, how...)
			},
		}).Build()
		recorder := events.NewFakeRecorder(10)
		log := funcr.New(func(_, text string) {
			mu.Lock()
			defer mu.Unlock()
			logged = append(logged, text)
		}, funcr.Options{})
		keeper := &defaultPoolKeeper{client: c, namespace: fixture.DefaultPool.Namespace, events: recorder, log: log}
		go func() { _ = keeper.Start(t.Context()) }()

		pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: fixture.DefaultPool.Name}}
		exists := func() bool {
			synctest.Wait()
			return c.Get(t.Context(), fixture.DefaultPool, &v1alpha1.EnforcerPool{}) == nil
		}
		remove := func() {
			if err := c.Delete(t.Context(), pool); err != nil {
				t.Fatal(err)
			}
		}
		if !exists() || len(recorder.Events) != 1 {
			t.Error("at the start there is no pool, or no event")
		}

		remove()
		time.Sleep(replaceTime - defaultPoolInterval)
		if exists() {
			t.Error("the pool came back before a tool could replace it")
		}
		time.Sleep(2 * defaultPoolInterval)
		if !exists() {
			t.Error("the pool did not come back")
		}

		remove()
		mu.Lock()
		problem = errors.New("the CRD does not exist")
		logged = nil
		mu.Unlock()
		time.Sleep(time.Minute)
		if exists() || len(logged) != 1 {
			t.Errorf("for one problem there are these log lines: %q", logged)
		}
		mu.Lock()
		problem = nil
		mu.Unlock()
		time.Sleep(defaultPoolInterval)
		if !exists() {
			t.Error("the pool did not come back after the CRD")
		}
	})
}

func TestTheDefaultPoolWaitsForARestore(t *testing.T) {
	for _, isRestored := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			document := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: "sluice-default"}}
			c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(document).Build()
			keeper := &defaultPoolKeeper{client: c, namespace: fixture.DefaultPool.Namespace, events: events.NewFakeRecorder(10)}
			go func() { _ = keeper.Start(t.Context()) }()
			pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: fixture.DefaultPool.Name}}
			time.Sleep(restoreTime / 2)
			returnsIn := restoreTime / 2
			var err error
			if isRestored { // and later deleted with --cascade=orphan
				err = c.Create(t.Context(), pool)
				time.Sleep(2 * defaultPoolInterval)
				err = errors.Join(err, c.Delete(t.Context(), pool))
				returnsIn = replaceTime
			}
			time.Sleep(returnsIn + 2*defaultPoolInterval)
			if err := errors.Join(err, c.Get(t.Context(), fixture.DefaultPool, pool)); err != nil {
				t.Errorf("restored %v: %v", isRestored, err)
			}
		})
	}
}
