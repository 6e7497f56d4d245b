package kube

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/controllers/internal/attach"
)

// An API server before Kubernetes 1.34 cannot stream a list.
func TestAnOptionalKindIsListedInPages(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const page = `{"apiVersion": "a/v1", "kind": "ClassList", "metadata": {"resourceVersion": "7", "continue": %q},
			"items": [{"metadata": {"name": %q}, "spec": {"controllerName": "c"}}, {"metadata": {"name": "malformed"}, "spec": 1}]}`
		w.Header().Set("Content-Type", "application/json")
		switch q := r.URL.Query(); {
		case q.Has("sendInitialEvents") || !q.Has("watch") && (!q.Has("limit") || q.Has("resourceVersion")):
			w.WriteHeader(http.StatusBadRequest)
		case q.Has("watch"):
			<-r.Context().Done()
		case q.Has("continue"):
			fmt.Fprintf(w, page, "", "second")
		default:
			fmt.Fprintf(w, page, "more", "first")
		}
	}))
	defer server.Close()
	ctx, stop := context.WithCancel(t.Context())
	k := NewOptionalKind(schema.GroupVersionResource{Group: "a", Version: "v1", Resource: "classes"}, attach.ClassOf, logr.Discard(), stop)
	k.Run(ctx, dynamic.NewForConfigOrDie(&rest.Config{Host: server.URL})) // until the first change
	if objects, _ := k.Get(); len(objects.Items) != 2 {
		t.Errorf("the objects are %+v, want first and second", objects)
	}
}
