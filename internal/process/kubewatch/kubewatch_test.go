package kubewatch

import (
	"slices"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestRunReportsAllObjectsAfterEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		object := func(name, value string) *corev1.ConfigMap {
			return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Data: map[string]string{"value": value}}
		}
		client := fake.NewClientset(object("without-label", "0"))
		events := watch.NewFake()
		client.PrependWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
			if w, ok := a.(clienttesting.WatchAction); !ok || w.GetWatchRestrictions().Labels.String() != "pool=a" {
				t.Errorf("the watch lacks the label selector: %v", a)
			}
			return true, events, nil
		})
		reports := make(chan []corev1.ConfigMap, 1)
		go Run(t.Context(), "test", client, client.CoreV1().ConfigMaps("shop"), "pool=a", func(all []corev1.ConfigMap) { reports <- all })
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			if len(reports) == 0 {
				t.Fatalf("got no report, want %q", want)
			}
			var got []string
			for _, o := range <-reports {
				got = append(got, o.Name+"="+o.Data["value"])
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		expect()
		events.Add(object("a", "1"))
		expect("a=1")
		events.Add(object("b", "1"))
		expect("a=1", "b=1")
		events.Modify(object("a", "2"))
		expect("a=2", "b=1")
		events.Delete(object("a", "2"))
		expect("b=1")
	})
}
