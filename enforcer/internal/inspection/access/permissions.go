package access

import (
	"context"
	"crypto/sha256"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/util/cache"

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

// allow reports whether a user may use a verb on a path.
func (p *permissions) allow(ctx context.Context, who *authenticationv1.UserInfo, verb, path string) (bool, error) {
	spec := authorizationv1.SubjectAccessReviewSpec{
		User: who.Username, UID: who.UID, Groups: who.Groups, Extra: map[string]authorizationv1.ExtraValue{},
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{Verb: verb, Path: path},
	}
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
	allowed, err := p.client.ReviewAccess(ctx, spec)
	if allowed {
		p.answers.Add(key, true, allowTTL)
	} else if err == nil {
		p.answers.Add(key, false, denyTTL)
	}
	return allowed, err
}
