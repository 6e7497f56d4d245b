package integration

import (
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestAManagerIsReadyOnlyIfItMayTakeItsLease(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	manager, err := client.New(w.managerUser(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	check := func(lease *coordinationv1.Lease) error {
		return controllers.LeaseCheck(manager, manager, client.ObjectKeyFromObject(lease), nil)(t.Context())
	}

	own := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "sluice-manager"}}
	wait.For(w, "the first manager is ready", func() error { return check(own) })
	own.Spec.HolderIdentity = new("another manager")
	w.create(own) // fails if the check has created it
	if err := check(own); err != nil {
		t.Errorf("a standby is not ready: %v", err)
	}

	foreign := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: w.shop, Name: "sluice-manager"}}
	if err := check(foreign); !apierrors.IsForbidden(err) {
		t.Errorf("in another namespace: %v, want Forbidden", err)
	}

	readOnly := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "read-only"}}
	w.create(readOnly)
	w.create(&rbacv1.Role{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "reader"},
		Rules:      []rbacv1.PolicyRule{{APIGroups: []string{coordinationv1.GroupName}, Resources: []string{"leases"}, Verbs: []string{"get"}}},
	})
	w.bind("manager-of-"+w.operator, "reader")
	wait.For(w, "the manager may read the Lease", func() error {
		return manager.Get(t.Context(), client.ObjectKeyFromObject(readOnly), readOnly)
	})
	if err := check(readOnly); !apierrors.IsForbidden(err) {
		t.Errorf("without the permission to update: %v, want Forbidden", err)
	}
}
