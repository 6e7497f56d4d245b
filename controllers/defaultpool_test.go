package controllers

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestTheDefaultPoolIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // for the next two
		var problem error
		var logged []string
		options, err := ManagerOptions(defaultPool.Namespace)
		if err != nil {
			t.Fatal(err)
		}
		c := fake.NewClientBuilder().WithScheme(options.Scheme).WithInterceptorFuncs(interceptor.Funcs{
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
		keeper := &defaultPoolKeeper{client: c, namespace: defaultPool.Namespace, events: recorder, log: log}
		go func() { _ = keeper.Start(t.Context()) }()

		pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: defaultPool.Namespace, Name: defaultPool.Name}}
		exists := func() bool {
			synctest.Wait()
			return c.Get(t.Context(), defaultPool, &v1alpha1.EnforcerPool{}) == nil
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
			options, err := ManagerOptions(defaultPool.Namespace)
			if err != nil {
				t.Fatal(err)
			}
			document := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: defaultPool.Namespace, Name: "sluice-default"}}
			c := fake.NewClientBuilder().WithScheme(options.Scheme).WithObjects(document).Build()
			keeper := &defaultPoolKeeper{client: c, namespace: defaultPool.Namespace, events: events.NewFakeRecorder(10)}
			go func() { _ = keeper.Start(t.Context()) }()
			pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: defaultPool.Namespace, Name: defaultPool.Name}}
			time.Sleep(restoreTime / 2)
			returnsIn := restoreTime / 2
			if isRestored { // and later deleted with --cascade=orphan
				err = c.Create(t.Context(), pool)
				time.Sleep(2 * defaultPoolInterval)
				err = errors.Join(err, c.Delete(t.Context(), pool))
				returnsIn = replaceTime
			}
			time.Sleep(returnsIn + 2*defaultPoolInterval)
			if err := errors.Join(err, c.Get(t.Context(), defaultPool, pool)); err != nil {
				t.Errorf("restored %v: %v", isRestored, err)
			}
		})
	}
}

// TestInformersAwaitTheirKind checks that an informer finds a kind soon, even if it was missing for
// an hour.
func TestInformersAwaitTheirKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		source := awaitKind(&toolscache.ListWatch{ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
			if time.Since(start) < time.Hour {
				return nil, apierrors.NewNotFound(schema.GroupResource{}, "")
			}
			return &v1alpha1.EnforcerPoolList{}, nil
		}})
		if _, err := source.ListWithContext(t.Context(), metav1.ListOptions{}); err != nil {
			t.Error(err)
		}
		if late := time.Since(start) - time.Hour; late > missingKindInterval {
			t.Errorf("the kind was found after %s", late)
		}
	})
}
