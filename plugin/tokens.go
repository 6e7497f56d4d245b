package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const (
	// tokenLifetime is the shortest one that the API server grants. A token is replaced after half of it.
	tokenLifetime = 10 * time.Minute

	// teamAccount is the ServiceAccount whose token shows a namespace. Every namespace has it.
	teamAccount = "default"
)

// tokens creates the tokens for protected enforcers, with the permissions of the user. The user's own
// credentials never reach an enforcer. It is safe for concurrent use.
type tokens struct {
	account string // Options.ServiceAccount
	cluster func() (*cluster, error)
	asked   sync.Map // has the URLs of the enforcers that have answered 401

	mu      sync.Mutex
	created map[purpose]token
	user    *string // nil: not asked yet
}

// purpose selects the ServiceAccount of a token.
type purpose struct {
	write bool // for a reset, a backup or a restore
	team  bool // a token for the namespace of the policies is enough

	apiServer bool // the token is one of the team for the API server, and not for an enforcer
}

type token struct {
	text string
	at   time.Time
}

// get returns a token for a purpose.
func (t *tokens) get(ctx context.Context, p purpose) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, ok := t.created[p]; ok && time.Now().Round(0).Sub(old.at) < tokenLifetime/2 { // the wall clock includes a suspend
		return old.text, nil
	}
	c, err := t.cluster()
	if err != nil {
		return "", fmt.Errorf("the pool is protected, so the plugin needs a token from its API server: %w", err)
	}
	text, err := t.create(ctx, c, p)
	if err != nil {
		return "", fmt.Errorf("the pool is protected, and needs a token: %w", err)
	}
	if t.created == nil {
		t.created = map[purpose]token{}
	}
	t.created[p] = token{text, time.Now()}
	return text, nil
}

// create selects the ServiceAccount for a purpose, and creates its token.
func (t *tokens) create(ctx context.Context, c *cluster, p purpose) (string, error) {
	if p.apiServer {
		return c.createToken(ctx, c.namespace, cmp.Or(t.account, teamAccount))
	}
	if t.account != "" {
		text, err := c.createToken(ctx, c.namespace, t.account, v1alpha1.AdminTokenAudience)
		if err != nil {
			return "", fmt.Errorf("--service-account %s in namespace %s: %w", t.account, c.namespace, err)
		}
		return text, nil
	}
	account := v1alpha1.ObserverAccount
	if p.write {
		account = v1alpha1.ResetterAccount
	}
	text, err := c.createToken(ctx, c.pools, account, v1alpha1.AdminTokenAudience)
	switch {
	case !forbidden(err) || !p.team:
		return text, err
	case p.write:
		return "", fmt.Errorf("%w\nTo reset a client of your own namespace, add --service-account with an account that has the ClusterRole %s there: see docs/security.md",
			err, v1alpha1.NamespaceResetterRole)
	}
	return c.createToken(ctx, c.namespace, teamAccount, v1alpha1.AdminTokenAudience)
}

// userName returns the user's name at the API server, or "". It only serves the log of enforcers.
func (t *tokens) userName(ctx context.Context) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.user == nil {
		var review authenticationv1.SelfSubjectReview
		if c, err := t.cluster(); err == nil {
			_ = c.create(ctx, &review, "apis/authentication.k8s.io/v1/selfsubjectreviews")
		}
		t.user = &review.Status.UserInfo.Username
	}
	return *t.user
}

// createToken creates a token of a ServiceAccount. Without an audience, it is one for the API server.
func (c *cluster) createToken(ctx context.Context, namespace, account string, audiences ...string) (string, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		Audiences: audiences, ExpirationSeconds: new(int64(tokenLifetime / time.Second)),
	}}
	err := c.create(ctx, request, "api/v1/namespaces", namespace, "serviceaccounts", account, "token")
	return request.Status.Token, err
}

// send delivers a call, and adds a token if the enforcer needs one.
func (e enforcer) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	header := http.Header{}
	write := method == http.MethodPut
	if _, asked := e.tokens.asked.Load(e.url); asked || e.protected {
		e.protected = true
		token, err := e.tokens.get(ctx, purpose{write: write, team: e.team})
		if err != nil {
			return nil, err
		}
		header.Set(v1alpha1.AdminTokenHeader, token)
	}
	if write && (e.protected || e.route != nil) {
		header.Set(v1alpha1.AdminUserHeader, printable(e.tokens.userName(ctx)))
	}
	resp, err := e.deliver(ctx, method, path, header, body)
	if r, ok := errors.AsType[*refusal](err); ok && !e.protected && !r.apiServer && r.code == http.StatusUnauthorized {
		e.tokens.asked.Store(e.url, true)
		return e.send(ctx, method, path, body)
	}
	return resp, err
}
