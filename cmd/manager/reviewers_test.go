package main

import (
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestTheReviewersFollowTheNamespace(t *testing.T) {
	binding := &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: reviewersBinding}}
	c := fake.NewClientBuilder().WithObjects(binding).Build()
	for _, namespace := range []string{"limits", "edge"} {
		if err := (reviewers{live: c, writer: c, namespace: namespace}).bind(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := c.Get(t.Context(), client.ObjectKeyFromObject(binding), binding)
		if err != nil || len(binding.Subjects) != 1 || binding.Subjects[0].Name != "system:serviceaccounts:"+namespace {
			t.Errorf("in %s, the subjects are %v (error: %v)", namespace, binding.Subjects, err)
		}
	}
}
