package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

const (
	// hookWriterRole is the ClusterRole in config/rbac that lets the manager write hooks.
	hookWriterRole = "sluice-hook-writer"

	// The time between two attempts of a write doubles from minHookRetry to maxHookRetry, so a new RoleBinding soon has its effect.
	minHookRetry = 250 * time.Millisecond
	maxHookRetry = 10 * time.Second

	// hookTimeout is the longest time that one write of a hook may take. A slow admission webhook delays all others.
	hookTimeout = 15 * time.Second
)

// hookWriter applies and deletes hooks. It writes only those that differ, and waits after a failure. It is not safe
// for concurrent use.
type hookWriter struct {
	client    dynamic.Interface
	namespace string // of the manager
	now       func() time.Time

	applied  map[attach.Key]appliedHook
	attempts map[attach.Key]*attempt // by hook; by kind and namespace for a missing permission
}

// appliedHook is the spec of the last apply, and its result. The result can have more fields: defaults, or those of others.
type appliedHook struct {
	spec   string
	result *attach.Hook
}

// attempt is something that the writer does not repeat before a time.
type attempt struct {
	problem attach.Problem
	input   string // a different one is tried at once
	delay   time.Duration
	next    time.Time
}

// hookPass is the attach.Writer of one plan.
type hookPass struct {
	*hookWriter
	ctx    context.Context
	cached map[string]attach.Objects[attach.Hook]
	used   map[attach.Key]bool // entries of applied and attempts
}

func (w *hookWriter) begin(ctx context.Context, cached map[string]attach.Objects[attach.Hook]) *hookPass {
	return &hookPass{w, ctx, cached, map[attach.Key]bool{}}
}

// end forgets what the pass did not need. It returns the time until the next attempt, or 0 without one.
func (p *hookPass) end() (again time.Duration) {
	maps.DeleteFunc(p.applied, func(key attach.Key, _ appliedHook) bool { return !p.used[key] })
	for key, a := range p.attempts {
		if p.used[key] {
			again = kube.Soonest(again, max(a.next.Sub(p.now()), time.Millisecond))
		} else {
			delete(p.attempts, key)
		}
	}
	return again
}

// waiting returns the last attempt if it is too early for the next one, and otherwise nil.
func (p *hookPass) waiting(key attach.Key, input string) *attempt {
	if a := p.attempts[key]; a != nil && a.input == input && p.now().Before(a.next) {
		p.used[key] = true
		return a
	}
	return nil
}

// postpone stores an attempt, and doubles the time until the next one.
func (p *hookPass) postpone(key attach.Key, input string, problem attach.Problem) {
	delay := minHookRetry
	if last := p.attempts[key]; last != nil {
		delay = min(2*last.delay, maxHookRetry)
	}
	p.attempts[key] = &attempt{problem, input, delay, p.now().Add(delay)}
	p.used[key] = true
}

// Ensure implements attach.Writer.
func (p *hookPass) Ensure(wanted *unstructured.Unstructured) (*attach.Hook, attach.Problem) {
	key := attach.Key{Kind: wanted.GetKind(), Namespace: wanted.GetNamespace(), Name: wanted.GetName()}
	p.used[key] = true
	stored := p.cached[key.Kind].Items[types.NamespacedName{Namespace: key.Namespace, Name: key.Name}]
	// A cache that lags behind the last apply can have the wanted spec by chance.
	last := p.applied[key].result
	if stored != nil && (last == nil || last.UID != stored.UID || last.Generation <= stored.Generation) && p.matches(stored, wanted) {
		delete(p.attempts, key)
		return stored, attach.Problem{}
	}
	problem := p.try(key, attach.SpecOf(wanted), func(ctx context.Context) (err error) {
		stored, err = p.apply(ctx, key, wanted)
		return err
	})
	return stored, problem
}

// matches reports whether a stored object needs no apply.
func (p *hookPass) matches(stored *attach.Hook, wanted *unstructured.Unstructured) bool {
	spec := attach.SpecOf(wanted)
	last := p.applied[stored.Key]
	sameSpec := stored.Spec == spec || last.spec == spec && last.result.Spec == stored.Spec
	var owner types.UID
	for _, o := range wanted.GetOwnerReferences() {
		owner = o.UID
	}
	return sameSpec && stored.Ours && stored.Labeled && stored.OwnerUID == owner
}

// foreignError is the error for an object with the name of a hook that the manager did not create.
type foreignError struct{ error }

// apply writes a hook, unless the API server has it already. The cache cannot tell: it lacks the objects of users.
func (p *hookPass) apply(ctx context.Context, key attach.Key, wanted *unstructured.Unstructured) (*attach.Hook, error) {
	objects := p.client.Resource(hookResources[key.Kind]).Namespace(key.Namespace)
	options := metav1.ApplyOptions{FieldManager: attach.Manager}
	switch live, err := objects.Get(ctx, key.Name, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return nil, err
	default:
		stored, err := attach.HookOf(live)
		if err != nil || p.matches(stored, wanted) {
			return stored, err
		}
		if !stored.Ours {
			return nil, foreignError{fmt.Errorf("%s exists, and the manager did not create it: delete it, or give it another name", key)}
		}
		wanted.SetUID(stored.UID) // the apply fails if a user has just replaced the object
		options.Force = true
		if key.Kind == hook.MiddlewareKind.Kind {
			if err := replaceSpec(ctx, objects, wanted); err != nil {
				return nil, err
			}
		}
	}
	result, err := objects.Apply(ctx, key.Name, wanted, options)
	if err != nil && strings.Contains(err.Error(), hook.MaxBodyField) {
		older := wanted.DeepCopy()
		unstructured.RemoveNestedField(older.Object, "spec", "forwardAuth", hook.MaxBodyField)
		result, err = objects.Apply(ctx, key.Name, older, options)
	}
	if err != nil {
		return nil, err
	}
	logf.FromContext(ctx).Info("Applied a hook", "hook", key.String())
	stored, err := attach.HookOf(result)
	if err == nil {
		p.applied[key] = appliedHook{attach.SpecOf(wanted), stored}
	}
	return stored, err
}

// replaceSpec replaces the whole spec of an object with a UID. An apply would keep the fields that others have added. In a
// Middleware they can hide headers from the enforcers, or make it invalid.
func replaceSpec(ctx context.Context, objects dynamic.ResourceInterface, wanted *unstructured.Unstructured) error {
	patch := fmt.Appendf(nil, `[{"op":"test","path":"/metadata/uid","value":%q},{"op":"add","path":"/spec","value":%s}]`, wanted.GetUID(), attach.SpecOf(wanted))
	_, err := objects.Patch(ctx, wanted.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: attach.Manager, FieldValidation: metav1.FieldValidationIgnore})
	return err
}

// Remove implements attach.Writer. The hook's pool may be gone, so a failure is also logged, once.
func (p *hookPass) Remove(h *attach.Hook) attach.Problem {
	known := p.attempts[h.Key] != nil || p.attempts[permissionKey(h.Key)] != nil
	problem := p.try(h.Key, "", func(ctx context.Context) error {
		options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &h.UID}}
		err := p.client.Resource(hookResources[h.Kind]).Namespace(h.Namespace).Delete(ctx, h.Name, options)
		if err == nil {
			logf.FromContext(ctx).Info("Deleted a hook", "hook", h.String())
		} else if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
			return nil
		}
		return err
	})
	if problem.Reason != "" && !known {
		logf.FromContext(p.ctx).Error(nil, "Cannot delete a hook that is no longer needed", "hook", h.String(), "problem", problem.Message)
	}
	return problem
}

// permissionKey returns the key in attempts for the permission to write a hook.
func permissionKey(hook attach.Key) attach.Key {
	return attach.Key{Kind: hook.Kind, Namespace: hook.Namespace}
}

// try runs a write of a hook, unless one has failed a moment ago. A missing permission holds back all hooks of the
// kind in that namespace.
func (p *hookPass) try(key attach.Key, input string, write func(context.Context) error) attach.Problem {
	if a := cmp.Or(p.waiting(permissionKey(key), ""), p.waiting(key, input)); a != nil {
		return a.problem
	}
	ctx, cancel := context.WithTimeout(p.ctx, hookTimeout)
	defer cancel()
	err := write(ctx)
	if err == nil {
		delete(p.attempts, key)
		return attach.Problem{}
	}
	problem := p.problemOf(key, err)
	if problem.Reason == v1alpha1.ReasonForbidden {
		delete(p.attempts, key)
		key = permissionKey(key)
		input = ""
	}
	p.postpone(key, input, problem)
	return problem
}

// problemOf describes a failed write. The text is the same for each attempt, or each would cause a write of the status.
func (p *hookPass) problemOf(key attach.Key, err error) attach.Problem {
	switch {
	case errors.As(err, &foreignError{}):
		return attach.Problem{Reason: v1alpha1.ReasonHookConflict, Message: err.Error()}
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), " in API group "): // RBAC, not admission control
		return attach.Problem{Reason: v1alpha1.ReasonForbidden, Message: fmt.Sprintf(
			"the manager may not write %s in namespace %s: run kubectl create rolebinding %s -n %[2]s --clusterrole %[3]s --serviceaccount %s:sluice-manager",
			cmp.Or(hookResources[key.Kind].Resource, key.Kind+" "+key.Name), key.Namespace, hookWriterRole, p.namespace)}
	case apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
		return attach.Problem{Reason: v1alpha1.ReasonPatchRejected, Message: fmt.Sprintf("the API server rejects %s: %v", key, err)}
	}
	logf.FromContext(p.ctx).Error(err, "Cannot write a hook", "hook", key.String())
	return attach.Problem{Reason: v1alpha1.ReasonReconciling, Message: fmt.Sprintf("%s could not be written yet; the manager's log has the error", key)}
}
