package kubeclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// test/integration and test/pipeline use all calls with a real API server.

func TestAListKeepsThePathOfAProxy(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"items": [{"data": {"asked": %q}}]}`, r.RequestURI)
	}))
	defer server.Close()
	client, err := New(&rest.Config{Host: server.URL + "/clusters/a"})
	if err != nil {
		t.Fatal(err)
	}
	list, err := client.ConfigMaps("shop").List(t.Context(), metav1.ListOptions{LabelSelector: "pool"})
	if err != nil || list.Items[0].Data["asked"] != "/clusters/a/api/v1/namespaces/shop/configmaps?labelSelector=pool" {
		t.Errorf("got %v, %v", list, err)
	}
}
