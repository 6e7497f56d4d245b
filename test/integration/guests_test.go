package integration

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestGuestsGetTheGossipKeys adds a namespace to a pool before and after its objects exist.
func TestGuestsGetTheGossipKeys(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	edge := w.createNamespace("edge")
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Guests = []v1alpha1.GuestNamespace{{Namespace: edge}} })
	wait.For(w, "the status names the Secret that the manager cannot write", func() error {
		w.read(pool)
		for _, c := range pool.Status.Conditions {
			if c.Type == v1alpha1.ConditionReady && strings.Contains(c.Message, "Secret "+edge+"/sluice-gossip-keys") && strings.Contains(c.Message, "config/guests") {
				return nil
			}
		}
		return fmt.Errorf("conditions %v", pool.Status.Conditions)
	})

	w.createGuestObjects(edge)
	keys := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: edge, Name: "sluice-gossip-keys"}}
	wait.For(w, "the guests have the keys of the pool", func() error {
		w.read(keys)
		if !bytes.Equal(keys.Data["keys"], w.keys().Data["keys"]) {
			return fmt.Errorf("the Secret has %d bytes", len(keys.Data["keys"]))
		}
		return nil
	})
}

// createGuestObjects creates the objects of config/guests in a namespace, for the manager of this world.
func (w *world) createGuestObjects(namespace string) {
	w.Helper()
	text, err := os.ReadFile("../../config/guests/keys.yaml")
	if err != nil {
		w.Fatal(err)
	}
	objects := []interface {
		runtime.Object
		metav1.Object
	}{&corev1.Secret{}, &rbacv1.Role{}, &rbacv1.RoleBinding{}}
	for i, document := range strings.Split(string(text), "\n---\n") {
		if err := yaml.UnmarshalStrict([]byte(document), objects[i]); err != nil {
			w.Fatal(err)
		}
		if binding, ok := objects[i].(*rbacv1.RoleBinding); ok {
			binding.Subjects = []rbacv1.Subject{{Kind: "User", APIGroup: rbacv1.GroupName, Name: "manager-of-" + w.operator}}
		}
		objects[i].SetNamespace(namespace)
		w.create(objects[i])
	}
}
