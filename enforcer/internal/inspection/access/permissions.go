package access

import (
	"context"
	"crypto/sha256"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/util/cache"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/kubeclient"
)

// permissions finds out what users may do. It is safe for concurrent use.
type permissions struct {
	client  *kubeclient.Client
	answers *cache.LRUExpireCache // bool by the hash of the question
}

func newPermissions(client *kubeclient.Client) *permissions {
	return &permissions{client: client, answers: cache.NewLRUExpireCache(maxCached)}
}

// allowPath reports whether a user may use a verb on a path.
func (p *permissions) allowPath(ctx context.Context, who *authenticationv1.UserInfo, verb, path string) (bool, error) {
	return p.allow(ctx, who, &authorizationv1.SubjectAccessReviewSpec{
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{Verb: verb, Path: path},
	})
}

// allowReset reports whether a user may reset the clients of all policies in a namespace. The subresource exists only in RBAC.
func (p *permissions) allowReset(ctx context.Context, who *authenticationv1.UserInfo, namespace string) (bool, error) {
	return p.allow(ctx, who, &authorizationv1.SubjectAccessReviewSpec{
		ResourceAttributes: &authorizationv1.ResourceAttributes{
			Namespace: namespace, Verb: "update", Group: v1alpha1.GroupVersion.Group, Resource: "ratelimitpolicies", Subresource: "counts",
		},
	})
}

// allow adds a user to a question that has only its attributes, and returns the answer.
func (p *permissions) allow(ctx context.Context, who *authenticationv1.UserInfo, spec *authorizationv1.SubjectAccessReviewSpec) (bool, error) {
	spec.User = who.Username
	spec.UID = who.UID
	spec.Groups = who.Groups
	spec.Extra = map[string]authorizationv1.ExtraValue{}
	for name, values := range who.Extra {
		spec.Extra[name] = authorizationv1.ExtraValue(values)
	}
	question, err := spec.Marshal()
	if err != nil {
		return false, err
	}
	key := sha256.Sum256(question)
	if allowed, ok := p.answers.Get(key); ok {
		return allowed.(bool), nil
	}
	allowed, err := p.client.ReviewAccess(ctx, *spec)
	if allowed {
		p.answers.Add(key, true, allowTTL)
	} else if err == nil {
		p.answers.Add(key, false, denyTTL)
	}
	return allowed, err
}
