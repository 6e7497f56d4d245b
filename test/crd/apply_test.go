package crd

import (
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Server-side apply turns an object that loses its last field into null.
func TestServerSideApplyCanEmptyAField(t *testing.T) {
	suite.Only(t, suite.Integration)
	apply := func(spec string) (*v1alpha1.EnforcerPool, error) {
		pool := &v1alpha1.EnforcerPool{}
		pool.Namespace = "default"
		pool.Name = "emptied"
		text := "apiVersion: sluice.dev/v1alpha1\nkind: EnforcerPool\nmetadata: {name: emptied}\nspec: " + spec
		return pool, server.Patch(t.Context(), pool, client.RawPatch(types.ApplyPatchType, []byte(text)), client.FieldOwner("git"))
	}
	for _, spec := range []string{
		"{replicas: 2}",
		"{}",
		"{podLabels: {a: b}, podAnnotations: {a: b}, nodeSelector: {a: b}}",
		"{podLabels: {}, podAnnotations: {}, nodeSelector: {}}",
		"{serviceName: mine, podLabels: null}",
		"{storage: {size: 1Gi}}",
	} {
		if _, err := apply(spec); err != nil {
			t.Fatalf("%s: %v", spec, err)
		}
	}
	// So storage must not be nullable: {} asks for volumes, and null for none.
	if pool, err := apply("{storage: {}}"); !apierrors.IsInvalid(err) && pool.Spec.Storage == nil {
		t.Errorf("storage: {} has turned the storage off (error: %v)", err)
	}
}
