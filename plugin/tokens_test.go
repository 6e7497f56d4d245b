package plugin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/plugin"
)

// An enforcer may close the connection when it refuses a large body, so the plugin asks it only once
// without a token.
func TestAnEnforcerThatAskedForATokenAlwaysGetsOne(t *testing.T) {
	const accounts = "POST /api/v1/namespaces/sluice-system/serviceaccounts/"
	api := serve(t, map[string]string{
		accounts + "sluice-observer/token":                           `{"status": {"token": "reads"}}`,
		accounts + "sluice-key-resetter/token":                       `{"status": {"token": "writes"}}`,
		"POST /api/v1/namespaces/shop/serviceaccounts/support/token": `{"status": {"token": "support"}}`,
		"POST /apis/authentication.k8s.io/v1/selfsubjectreviews":     `{"status": {"userInfo": {"username": "jane"}}}`,
	})
	var mu sync.Mutex
	var got []string
	protected := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		token := r.Header.Get(v1alpha1.AdminTokenHeader)
		got = append(got, r.Method+","+token+","+r.Header.Get(v1alpha1.AdminUserHeader))
		if token == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"policies": [{"namespace": "shop", "name": "web"}], "deny": true}`)
	}))
	defer protected.Close()
	o := plugin.Options{Kubeconfig: api.kubeconfig(t), Enforcers: []string{protected.URL}}
	reset := plugin.Keys{Policy: "web", Reset: true}
	if _, err := run(t, o, reset); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	if want := []string{"GET,,", "GET,reads,", "POST,reads,", "PUT,writes,jane"}; !slices.Equal(got, want) {
		t.Errorf("requests %q, want %q", got, want)
	}
	got = nil
	mu.Unlock()

	o.Namespace = "shop"
	o.ServiceAccount = "support"
	if _, err := run(t, o, reset); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	if want := []string{"GET,,", "GET,support,", "POST,support,", "PUT,support,jane"}; !slices.Equal(got, want) {
		t.Errorf("with a ServiceAccount: requests %q, want %q", got, want)
	}
	mu.Unlock()
	o.ServiceAccount = "typo"
	fails(t, o, reset, "--service-account typo in namespace shop: ")

	o.Kubeconfig = "/nowhere"
	fails(t, o, reset, "the pool is protected, so the plugin needs a token from its API server")
}
