package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// accessReconciler lets users reach the admin ports of a pool through the API server's proxy, and no
// other port. RBAC can name a port only together with its pod, so a Role in config/rbac cannot say this.
//
// A pool has up to two Roles, each with a binding. One is for the subjects of the Roles sluice-observer
// and sluice-key-resetter. The other is for spec.teamSubjects, and names only pods that check their callers.
type accessReconciler struct {
	client    client.Client
	applier   *applier
	namespace string
	applied   map[string]appliedObjects // by pool name; the controller has one worker

	problems     *accessProblems
	poolRequests *kube.RequestSource
}

// accessProblems has the last error of the accessReconciler for each pool, as a text. It is safe for concurrent use.
type accessProblems struct{ byPool sync.Map }

// of returns the problem of a pool, or "".
func (p *accessProblems) of(pool string) string {
	stored, _ := p.byPool.Load(pool)
	text, _ := stored.(string)
	return text
}

// adminPort is the admin port of one pod.
type adminPort struct {
	pod   string
	proxy string // its resource name for pods/proxy
	ready bool
}

// Reconcile applies or deletes the Roles of a pool.
func (r *accessReconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pool := &v1alpha1.EnforcerPool{}
	if err := r.client.Get(ctx, req.NamespacedName, pool); err != nil || !pool.DeletionTimestamp.IsZero() {
		delete(r.applied, req.Name)
		r.problems.byPool.Delete(req.Name)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	var endpoints discoveryv1.EndpointSliceList
	var bindings rbacv1.RoleBindingList
	var pods corev1.PodList
	here := client.InNamespace(r.namespace)
	err := errors.Join(
		r.client.List(ctx, &endpoints, here, client.MatchingLabels{discoveryv1.LabelServiceName: pool.Service()}),
		r.client.List(ctx, &pods, here, client.MatchingLabels{v1alpha1.LabelPool: pool.Name}),
		r.client.List(ctx, &bindings, here),
	)
	if err != nil {
		return ctrl.Result{}, err
	}
	ports := adminPorts(endpoints.Items)
	observers := &rbacv1.Role{ObjectMeta: workload.Meta(pool, workload.Name(pool)+"-observers"), Rules: proxyRules(ports, "get", "create")}
	teams, subjects := teamRole(pool, ports, pods.Items)
	err = errors.Join(r.grant(ctx, pool, observers, observersIn(bindings.Items)), r.grant(ctx, pool, teams, subjects))
	if text := errorText(err); text != r.problems.of(pool.Name) {
		r.problems.byPool.Store(pool.Name, text)
		r.poolRequests.Enqueue(req.NamespacedName) // for its warning
	}
	return ctrl.Result{}, err
}

// grant applies a Role and binds it. Without subjects, it deletes the Role and its binding.
func (r *accessReconciler) grant(ctx context.Context, pool *v1alpha1.EnforcerPool, role *rbacv1.Role, subjects []rbacv1.Subject) error {
	binding := &rbacv1.RoleBinding{
		ObjectMeta: role.ObjectMeta, Subjects: subjects,
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: role.Name},
	}
	if len(subjects) == 0 {
		return errors.Join(r.applier.prune(ctx, pool, binding), r.applier.prune(ctx, pool, role))
	}
	if r.applied[pool.Name] == nil {
		r.applied[pool.Name] = appliedObjects{}
	}
	return errors.Join(r.applier.apply(ctx, pool, role, r.applied[pool.Name]), r.applier.apply(ctx, pool, binding, r.applied[pool.Name]))
}

// teamRole returns the Role for teams, and its subjects. An open pool has no subjects.
func teamRole(pool *v1alpha1.EnforcerPool, ports []adminPort, pods []corev1.Pod) (*rbacv1.Role, []rbacv1.Subject) {
	role := &rbacv1.Role{ObjectMeta: workload.Meta(pool, v1alpha1.TeamRole(pool.Name))}
	if !pool.Spec.Protection.AtLeastBaseline() {
		return role, nil
	}
	protected := map[string]*corev1.Pod{} // a rollout may still run open pods
	for i := range pods {
		if len(protectionArgs(&pods[i])) > 0 {
			protected[pods[i].Name] = &pods[i]
		}
	}
	ports = slices.DeleteFunc(slices.Clone(ports), func(p adminPort) bool { return !p.ready || protected[p.pod] == nil })
	if len(ports) > 0 {
		// Open pods may get the same names while no manager runs.
		// So the Role goes with the pod that a StatefulSet replaces first: the one with the highest number.
		last := slices.MaxFunc(ports, func(a, b adminPort) int { return cmp.Or(len(a.pod)-len(b.pod), cmp.Compare(a.pod, b.pod)) })
		role.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: last.pod, UID: protected[last.pod].UID}}
	}
	// A team's reset needs update. These pods check the permission for each PUT themselves.
	role.Rules = append(proxyRules(ports, "get", "create", "update"), rbacv1.PolicyRule{
		APIGroups: []string{rbacv1.GroupName}, Resources: []string{"roles"}, ResourceNames: []string{role.Name}, Verbs: []string{"get"},
	})
	if listed := pool.Spec.TeamSubjects; listed != nil {
		return role, listed
	}
	// Not system:authenticated, which on GKE is every Google account.
	return role, []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: serviceaccount.AllServiceAccountsGroup}}
}

// ownedByPodOf reports whether an object is the Role of teamRole or its binding, with a pod as its owner.
func ownedByPodOf(pool *v1alpha1.EnforcerPool, o metav1.Object) bool {
	return o.GetName() == v1alpha1.TeamRole(pool.Name) && slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "Pod" })
}

// protectionArgs returns the arguments that protect the admin port of a pod. A pod that names no level may be open, because its image sets the default.
func protectionArgs(p *corev1.Pod) (args []string) {
	for i := range p.Spec.Containers {
		for _, arg := range p.Spec.Containers[i].Args {
			if level, ok := strings.CutPrefix(arg, "--protection="); ok && level != "" && v1alpha1.Protection(level).AtLeastBaseline() {
				args = append(args, arg)
			}
		}
	}
	return args
}

// proxyRules allows verbs at some ports. The verb create is POST, and update is the PUT of resets, backups and restores.
func proxyRules(ports []adminPort, verbs ...string) []rbacv1.PolicyRule {
	if len(ports) == 0 {
		return []rbacv1.PolicyRule{} // a rule without names would allow every port of every pod
	}
	rule := rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods/proxy"}, Verbs: verbs}
	for _, p := range ports {
		rule.ResourceNames = append(rule.ResourceNames, p.proxy)
	}
	slices.Sort(rule.ResourceNames)
	rule.ResourceNames = slices.Compact(rule.ResourceNames)
	return []rbacv1.PolicyRule{rule}
}

// adminPorts returns the admin ports in EndpointSlices, named as the plugin names them.
func adminPorts(all []discoveryv1.EndpointSlice) (ports []adminPort) {
	schemes := map[string]string{v1alpha1.AdminPort: "", v1alpha1.AdminTLSPort: "https:"}
	for i := range all {
		for _, p := range all[i].Ports {
			scheme, isAdmin := schemes[*cmp.Or(p.Name, new(""))]
			for _, e := range all[i].Endpoints {
				if isAdmin && p.Port != nil && e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
					pod := e.TargetRef.Name
					ports = append(ports, adminPort{pod, fmt.Sprintf("%s%s:%d", scheme, pod, *p.Port), *cmp.Or(e.Conditions.Ready, new(true))})
				}
			}
		}
	}
	return ports
}

// observersIn returns the subjects of the Roles for observers and resetters, in a fixed order.
func observersIn(bindings []rbacv1.RoleBinding) (subjects []rbacv1.Subject) {
	for i := range bindings {
		if ref := bindings[i].RoleRef; ref.Kind == "Role" && (ref.Name == v1alpha1.ObserverAccount || ref.Name == v1alpha1.ResetterAccount) {
			subjects = append(subjects, bindings[i].Subjects...)
		}
	}
	slices.SortFunc(subjects, func(a, b rbacv1.Subject) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Compact(subjects)
}

// setup adds the controller to a manager. Any change of the objects that it reads reconciles all pools:
// there are few, and a pass without changes reads only the cache.
func (r *accessReconciler) setup(mgr ctrl.Manager) error {
	allPools := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) (requests []reconcile.Request) {
		var pools v1alpha1.EnforcerPoolList
		if err := r.client.List(ctx, &pools, client.InNamespace(r.namespace), client.UnsafeDisableDeepCopy); err != nil {
			ctrl.LoggerFrom(ctx).Error(err, "Cannot list the pools")
		}
		for i := range pools.Items {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&pools.Items[i])})
		}
		return requests
	})
	return ctrl.NewControllerManagedBy(mgr).Named("access").
		For(&v1alpha1.EnforcerPool{}, builder.WithPredicates(kube.SpecChanges, kube.InNamespace(r.namespace))).
		WatchesMetadata(&rbacv1.Role{}, allPools).
		WatchesMetadata(&rbacv1.RoleBinding{}, allPools). // the cache that the applier reads
		Watches(&rbacv1.RoleBinding{}, allPools).
		Watches(&discoveryv1.EndpointSlice{}, allPools).
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(poolOfPod)).
		WithOptions(controller.Options{RateLimiter: shortBackoff()}).
		Complete(r)
}
