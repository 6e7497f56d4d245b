package kube

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const listOfPools = `{"apiVersion": "sluice.dev/v1alpha1", "items": [
	{"metadata": {"namespace": "blog", "name": "a", "annotations": {"long": "text"}}, "spec": {"replicas": 1}, "status": {"observedGeneration": 2}},
	{"metadata": {"namespace": "ours", "name": "b", "annotations": {"sluice.dev/unreadable": "forged"}}, "spec": {"replicas": 1}},
	{"metadata": {"namespace": "ours", "name": "c"}, "spec": {"protection": "Baseline", "storage": {"size": "1e0.5"},
		"resources": {"limits": {"cpu": "1e0.5", "memory": "1Gi"}}}}
], "metadata": {"resourceVersion": "7", "continue": "next"}}`

func TestEachPoolOfAListIsDecodedAlone(t *testing.T) {
	list, err := readList(strings.NewReader(listOfPools), poolDecoder{"ours"})
	if err != nil || len(list.Items) != 3 || list.ResourceVersion != "7" || list.Continue != "next" {
		t.Fatalf("list %+v, error %v", list, err)
	}
	pool := func(i int) *v1alpha1.EnforcerPool { return list.Items[i].(*v1alpha1.EnforcerPool) }
	if p := pool(0); p.Spec.Replicas != nil || p.Annotations != nil || p.Status.ObservedGeneration != 2 {
		t.Errorf("a team's pool is %+v, want only its identity and status", p)
	}
	if p := pool(1); p.Spec.Replicas == nil || CheckReadable(p) != nil {
		t.Errorf("a valid pool is %+v", p)
	}
	p := pool(2)
	if p.Spec.Protection != v1alpha1.ProtectionBaseline || p.Spec.Resources.Limits.Memory().String() != "1Gi" {
		t.Errorf("a pool with bad values lost others: %+v", p.Spec)
	}
	if want := `spec.resources.limits.cpu: "1e0.5"; spec.storage.size: "1e0.5"`; !strings.Contains(fmt.Sprint(CheckReadable(p)), want) {
		t.Errorf("error %v, want one with %s", CheckReadable(p), want)
	}
}

func TestAListThatIsCutOffIsAnError(t *testing.T) {
	for end := range len(listOfPools) {
		if _, err := readList(strings.NewReader(listOfPools[:end]), poolDecoder{"ours"}); err == nil {
			t.Fatalf("no error for %s", listOfPools[:end])
		}
	}
}

// The API server marks the end of a streamed list with an annotation.
func TestABookmarkKeepsItsAnnotations(t *testing.T) {
	o, err := poolDecoder{"ours"}.decode(watch.Bookmark, []byte(`{"metadata": {"annotations": {"k8s.io/initial-events-end": "true"}}}`))
	if err != nil || len(o.(*v1alpha1.EnforcerPool).Annotations) != 1 {
		t.Errorf("bookmark %+v, error %v", o, err)
	}
}

func FuzzReadList(f *testing.F) {
	f.Add([]byte(listOfPools))
	f.Fuzz(func(t *testing.T, text []byte) {
		// No pool is in this namespace, because Go takes hours for some quantities.
		list, err := readList(bytes.NewReader(text), poolDecoder{"\xff"})
		for i := 0; err == nil && i < len(list.Items); i++ {
			if p := list.Items[i].(*v1alpha1.EnforcerPool); p.Spec.Resources != nil || p.Annotations != nil {
				t.Errorf("the cache would keep %+v", p)
			}
		}
	})
}
