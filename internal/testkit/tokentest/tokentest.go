// Package tokentest issues ServiceAccount tokens for tests, and answers for them as an API server does.
package tokentest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/client-go/kubernetes/scheme"
)

// Issuer is a cluster with one key. It is safe for concurrent use. Create one with New.
type Issuer struct {
	Down, HidesKeys   atomic.Bool  // all calls fail, or only those for the keys
	Reviews, KeyReads atomic.Int64 // calls so far

	key   atomic.Pointer[jose.JSONWebKey]
	users sync.Map // of the valid tokens
}

// New returns an Issuer with a new key.
func New() *Issuer {
	i := &Issuer{}
	i.RotateKey()
	return i
}

// RotateKey replaces the key.
func (i *Issuer) RotateKey() {
	i.key.Store(&jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: rand.Text()})
}

// Forger returns an Issuer whose key has the same ID.
func (i *Issuer) Forger() *Issuer {
	forger := New()
	forger.key.Load().KeyID = i.key.Load().KeyID
	return forger
}

// Token returns a new token for callers, which is valid for an hour.
func (i *Issuer) Token(namespace, name string) string {
	return i.Issue("system:serviceaccount:"+namespace+":"+name, "sluice", time.Hour)
}

// Issue returns a new token. It is about as long as that of a pod.
func (i *Issuer) Issue(user, audience string, lifetime time.Duration) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key.Load()}, nil))
	claims := jwt.Claims{
		ID: rand.Text(), Subject: user, Audience: jwt.Audience{audience},
		IssuedAt: jwt.NewNumericDate(time.Now()), NotBefore: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(lifetime)),
	}
	token := must(jwt.Signed(signer).Claims(claims).Claims(map[string]any{"padding": strings.Repeat("x", 600)}).Serialize())
	i.users.Store(token, user)
	return token
}

// Revoke makes reviews reject a token, as after the deletion of its pod.
func (i *Issuer) Revoke(token string) { i.users.Delete(token) }

var errDown = errors.New("the API server does not answer")

// Keys returns the public key as a JSON Web Key Set.
func (i *Issuer) Keys(context.Context) ([]byte, error) {
	defer i.KeyReads.Add(1)
	if i.Down.Load() || i.HidesKeys.Load() {
		return nil, errDown
	}
	return json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{i.key.Load().Public()}})
}

// Review returns the user of a token, or "".
func (i *Issuer) Review(_ context.Context, token string) (string, error) {
	i.Reviews.Add(1)
	if i.Down.Load() {
		return "", errDown
	}
	user, _ := i.users.Load(token)
	name, _ := user.(string)
	return name, nil
}

// ServeHTTP answers requests for the keys, and TokenReviews.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var answer []byte
	err := errors.New("only keys and TokenReviews are served")
	switch r.URL.Path {
	case "/openid/v1/jwks":
		answer, err = i.Keys(r.Context())
	case "/apis/authentication.k8s.io/v1/tokenreviews":
		answer, err = i.answerReview(r)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(answer)
}

func (i *Issuer) answerReview(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	var review authenticationv1.TokenReview
	if _, _, err = scheme.Codecs.UniversalDeserializer().Decode(body, nil, &review); err != nil {
		return nil, err
	}
	status := &review.Status
	if status.User.Username, err = i.Review(r.Context(), review.Spec.Token); err != nil {
		return nil, err
	}
	status.Authenticated = status.User.Username != ""
	status.Audiences = review.Spec.Audiences
	return json.Marshal(review)
}

// Kubeconfig returns a kubeconfig for the URL of a server without authentication.
func Kubeconfig(url string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: %q}}], users: [{name: u, user: {}}]}`, url)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
