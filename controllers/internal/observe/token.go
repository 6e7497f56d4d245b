package observe

import (
	"context"
	"net/http"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const (
	// tokenLifetime is the shortest one that the API server grants. A token is replaced after half of it.
	tokenLifetime = 10 * time.Minute

	// tokenRetry is the shortest time between two requests for a token. It is also their timeout.
	tokenRetry = 2 * time.Second
)

// stateToken is the token with which the manager reads the state of protected enforcers. It only allows
// reading there, and the API server does not accept it. It is safe for concurrent use.
type stateToken struct {
	create func(context.Context) (string, error)
	now    func() time.Time

	mu             sync.Mutex
	token          string
	err            error // of the last request
	created, tried time.Time
}

// observerTokens returns a function that creates a token of the ServiceAccount for observers.
func observerTokens(c client.Client, namespace string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: v1alpha1.ObserverAccount}}
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
			Audiences: []string{v1alpha1.AdminTokenAudience}, ExpirationSeconds: new(int64(tokenLifetime / time.Second)),
		}}
		err := c.SubResource("token").Create(ctx, account, request)
		return request.Status.Token, err
	}
}

// get returns a token. Refused is one that an enforcer has not accepted, or "".
func (t *stateToken) get(ctx context.Context, refused string) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if due := t.token == refused || now.Sub(t.created) >= tokenLifetime/2; due && now.Sub(t.tried) >= tokenRetry {
		ctx, cancel := context.WithTimeout(ctx, tokenRetry)
		defer cancel()
		token, err := t.create(ctx)
		t.err = err
		t.tried = t.now()
		if err == nil {
			t.token = token
			t.created = now
		}
	}
	if t.err != nil && now.Sub(t.created) >= tokenLifetime {
		return "", t.err
	}
	return t.token, nil
}

// ClientsFor returns clients that show the enforcers of a namespace a token of the manager.
func ClientsFor(plain *http.Client, c client.Client, namespace string, now func() time.Time) *Clients {
	return newClients(plain, &stateToken{create: observerTokens(c, namespace), now: now})
}
