package token

import (
	"context"
	"slices"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	authentication "k8s.io/client-go/kubernetes/typed/authentication/v1"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Cluster is the issuer of tokens.
type Cluster interface {
	// Keys returns its public keys as a JSON Web Key Set.
	Keys(ctx context.Context) ([]byte, error)

	// Review returns the user of a token, or "" if the token is not valid for callers.
	Review(ctx context.Context, token string) (user string, err error)
}

// keysPath is where the API server publishes its keys. By default every ServiceAccount may read them.
const keysPath = "/openid/v1/jwks"

type apiServer struct {
	client *authentication.AuthenticationV1Client
}

// APIServer returns the Cluster behind an API server.
func APIServer(config *rest.Config) (Cluster, error) {
	config = rest.CopyConfig(config)
	config.QPS = -1 // a Verifier has its own budgets
	client, err := authentication.NewForConfig(config)
	return apiServer{client}, err
}

// Keys implements Cluster.
func (s apiServer) Keys(ctx context.Context) ([]byte, error) {
	return s.client.RESTClient().Get().AbsPath(keysPath).SetHeader("Accept", "application/jwk-set+json").DoRaw(ctx)
}

// Review implements Cluster.
func (s apiServer) Review(ctx context.Context, token string) (string, error) {
	spec := authenticationv1.TokenReviewSpec{Token: token, Audiences: []string{v1alpha1.CallerAudience}}
	review, err := s.client.TokenReviews().Create(ctx, &authenticationv1.TokenReview{Spec: spec}, metav1.CreateOptions{})
	if err != nil || !review.Status.Authenticated || !slices.Contains(review.Status.Audiences, v1alpha1.CallerAudience) {
		return "", err
	}
	return review.Status.User.Username, nil
}
