package pool

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// rejectedNamespaces returns the namespaces whose policies may not use a pool. The value is the
// message for the authors of the policies.
func (r *poolReconciler) rejectedNamespaces(ctx context.Context, pool *v1alpha1.EnforcerPool, policies []v1alpha1.RateLimitPolicy) (map[string]string, error) {
	allowed := pool.Spec.AllowedNamespaces
	if allowed == nil {
		return nil, nil
	}
	rejected := map[string]string{}
	checked := map[string]bool{}
	for i := range policies {
		name := policies[i].Namespace
		if checked[name] {
			continue
		}
		checked[name] = true
		namespace := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if allowed.From == v1alpha1.NamespacesFromSelector {
			namespace.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
			if err := r.applier.find(ctx, types.NamespacedName{Name: name}, namespace); client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("read the labels of namespace %s: %w", name, err)
			}
		}
		if message := rejection(pool, namespace); message != "" {
			rejected[name] = message
		}
	}
	return rejected, nil
}

// namespacesInDomains returns which of the namespaces exist that the policies of other namespaces name in their domains.
func (r *poolReconciler) namespacesInDomains(ctx context.Context, policies []v1alpha1.RateLimitPolicy) (map[string]bool, error) {
	exists := map[string]bool{}
	for i := range policies {
		name := assemble.NamespaceIn(policies[i].Spec.Domain)
		if _, checked := exists[name]; checked || name == policies[i].Namespace || len(validation.IsDNS1123Label(name)) > 0 {
			continue
		}
		namespace := &metav1.PartialObjectMetadata{}
		namespace.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
		err := r.client.Get(ctx, types.NamespacedName{Name: name}, namespace) // only the cache: most do not exist
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read namespace %s: %w", name, err)
		}
		exists[name] = err == nil
	}
	return exists, nil
}

// rejection returns why the policies of a namespace may not use a pool, or "" if they may.
func rejection(pool *v1alpha1.EnforcerPool, namespace *metav1.PartialObjectMetadata) string {
	why := ""
	switch allowed := pool.Spec.AllowedNamespaces; {
	case allowed == nil:
	case allowed.From == v1alpha1.NamespacesFromSame && namespace.Name != pool.Namespace:
		why = "accepts only policies of namespace " + pool.Namespace
	case allowed.From == v1alpha1.NamespacesFromSelector:
		selector, err := metav1.LabelSelectorAsSelector(allowed.Selector)
		if err != nil {
			why = fmt.Sprintf("has an invalid allowedNamespaces.selector (%v)", err)
		} else if !selector.Matches(labels.Set(namespace.Labels)) {
			why = fmt.Sprintf("accepts only policies of namespaces with the labels %s, which %s does not have", selector, namespace.Name)
		}
	}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("EnforcerPool %s %s: name another pool in spec.poolRef, or ask its administrator to change spec.allowedNamespaces", pool.Name, why)
}

// poolsThatRead returns a request for each pool that is in a namespace, selects namespaces by labels, or has rejected a domain that
// is named after the namespace.
func (r *poolReconciler) poolsThatRead(ctx context.Context, namespace client.Object) (requests []reconcile.Request) {
	var list v1alpha1.EnforcerPoolList
	if err := r.client.List(ctx, &list, client.InNamespace(r.namespace), client.UnsafeDisableDeepCopy); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "Cannot list the pools that select namespaces")
		return nil
	}
	for i := range list.Items {
		pool := &list.Items[i]
		allowed := pool.Spec.AllowedNamespaces
		selects := allowed != nil && allowed.From == v1alpha1.NamespacesFromSelector
		if selects || pool.Namespace == namespace.GetName() || r.cache.Get(pool.Name).Result.HasConflictIn(namespace.GetName()) {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(pool)})
		}
	}
	return requests
}
