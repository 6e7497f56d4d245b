package crd

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// A merge patch leaves the fields of volumes beside postgres.
func TestOneEditSwitchesTheKindOfStorage(t *testing.T) {
	suite.Only(t, suite.Integration)
	pool := &v1alpha1.EnforcerPool{}
	pool.Namespace = "default"
	pool.Name = "switching"
	if err := server.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	const postgres = `{"postgres": {"secretRef": {"name": "db"}}}`
	for _, storage := range []string{
		postgres, `{"postgres": {"retention": "90d"}}`, `{"postgres": null, "size": "2Gi", "storageClassName": "fast"}`,
		`null`, `{"size": "3Gi"}`, postgres, `null`, postgres,
	} {
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec": {"storage": `+storage+`}}`))
		if err := server.Patch(t.Context(), pool, patch); err != nil {
			t.Fatalf("%s: %v", storage, err)
		}
	}
	want := v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "db", Key: "uri"}, Retention: "400d"}
	if got := *pool.Postgres(); got != want {
		t.Errorf("%+v, want the defaults %+v", got, want)
	}
}
