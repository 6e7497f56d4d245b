package token

import (
	"context"
	"slices"

	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/kubeclient"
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
	client *kubeclient.Client
}

// APIServer returns the Cluster behind an API server.
func APIServer(config *rest.Config) (Cluster, error) {
	config = rest.CopyConfig(config)
	config.QPS = -1 // a Verifier has its own budgets
	client, err := kubeclient.New(config)
	return apiServer{client}, err
}

// Keys implements Cluster.
func (s apiServer) Keys(ctx context.Context) ([]byte, error) {
	return s.client.Get(ctx, keysPath, "application/jwk-set+json")
}

// Review implements Cluster.
func (s apiServer) Review(ctx context.Context, token string) (string, error) {
	spec := authenticationv1.TokenReviewSpec{Token: token, Audiences: []string{v1alpha1.CallerAudience}}
	review, err := s.client.ReviewToken(ctx, spec)
	if err != nil || !review.Authenticated || !slices.Contains(review.Audiences, v1alpha1.CallerAudience) {
		return "", err
	}
	return review.User.Username, nil
}
