package kube

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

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
		if late := time.Since(start) - time.Hour; late > MissingKindInterval {
			t.Errorf("the kind was found after %s", late)
		}
	})
}
