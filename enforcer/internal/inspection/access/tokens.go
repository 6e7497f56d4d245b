package access

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/apimachinery/pkg/util/cache"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/process/kubeclient"
)

const (
	// maxCached is the highest number of valid tokens, and of budgets, in memory.
	maxCached = 1024

	// Each sender may show this many tokens that are not cached, per second and at once. A command of
	// the plugin shows one. So a pod cannot flood the API server, or keep the manager's token waiting.
	reviewsPerSecond = 10
	reviewBurst      = 50
)

var (
	errNoToken = &refusal{http.StatusUnauthorized, "this pool is protected, and the request has no token: use kubectl sluice, " +
		"or send a token in the header " + v1alpha1.AdminTokenHeader + ", as docs/security.md shows; spec.protection Open would let everyone read and reset quotas"}
	errLongLived = &refusal{http.StatusUnauthorized, fmt.Sprintf("the token is valid for too long: create one for at most %.0f minutes", v1alpha1.MaxAdminTokenLifetime.Minutes())}
	errTooMany   = &refusal{http.StatusTooManyRequests, "this enforcer gets too many new or invalid tokens: check yours, and try again in a second"}
)

// tokens finds the users of tokens. It is safe for concurrent use.
type tokens struct {
	client   *kubeclient.Client
	verifier *token.Verifier
	users    *cache.LRUExpireCache // *authenticationv1.UserInfo by tokenKey
	line     *semaphore.Weighted   // for reviews beyond a budget: one at a time, in the order of their arrival

	mu       sync.Mutex
	limiters *cache.LRUExpireCache // *rate.Limiter by sender
}

// sender is whose budget pays for a review: the namespace of a token that the cluster has signed, and otherwise the
// address. That alone would not do, because all users of the plugin have the API server's.
type sender struct {
	namespace string
	address   netip.Addr
}

type tokenKey struct {
	hash     [sha256.Size]byte
	audience string
}

func newTokens(client *kubeclient.Client, verifier *token.Verifier) *tokens {
	return &tokens{
		client: client, verifier: verifier, line: semaphore.NewWeighted(1),
		users: cache.NewLRUExpireCache(maxCached), limiters: cache.NewLRUExpireCache(maxCached),
	}
}

// review returns the user of a token. The audience "" is that of the API server.
func (t *tokens) review(ctx context.Context, text, audience string, from netip.Addr) (*authenticationv1.UserInfo, error) {
	if text == "" {
		return nil, errNoToken
	}
	key := tokenKey{sha256.Sum256([]byte(text)), audience}
	if who, ok := t.users.Get(key); ok {
		return who.(*authenticationv1.UserInfo), nil
	}
	if payer, mayBeValid := t.senderOf(text, audience, from); !t.allow(payer) {
		// Others can use up the budget of a valid token, so it waits instead of failing.
		patient, cancel := context.WithTimeout(ctx, reviewTimeout)
		defer cancel()
		if !mayBeValid || t.line.Acquire(patient, 1) != nil {
			return nil, errTooMany
		}
		defer t.line.Release(1)
	}
	spec := authenticationv1.TokenReviewSpec{Token: text}
	if audience != "" {
		spec.Audiences = []string{audience}
	}
	// The answer is cached for the next try, even if this caller gives up.
	switch s, err := t.client.ReviewToken(context.WithoutCancel(ctx), spec); {
	case err != nil:
		return nil, err
	case !s.Authenticated || audience != "" && !slices.Contains(s.Audiences, audience):
		return nil, &refusal{http.StatusUnauthorized, strings.TrimSuffix("the API server does not accept the token: "+s.Error, ": ")}
	case audience != "" && !shortLived(text):
		return nil, errLongLived
	default:
		t.users.Add(key, &s.User, allowTTL)
		return &s.User, nil
	}
}

// senderOf checks a token without the API server. That refuses no token, because this machine's clock or keys may be outdated.
func (t *tokens) senderOf(text, audience string, from netip.Addr) (_ sender, mayBeValid bool) {
	account, err := t.verifier.Signed(text, audience)
	if err != nil {
		return sender{address: from}, errors.Is(err, token.ErrUnverified)
	}
	return sender{namespace: account.Namespace}, true
}

// allow reports whether the budget of a sender has room for another TokenReview now.
func (t *tokens) allow(from sender) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	limiter, ok := t.limiters.Get(from)
	if !ok {
		limiter = rate.NewLimiter(reviewsPerSecond, reviewBurst)
	}
	t.limiters.Add(from, limiter, time.Minute)
	return limiter.(*rate.Limiter).Allow()
}

// shortLived reports whether a JWT is valid for at most v1alpha1.MaxAdminTokenLifetime. It does not check the signature.
func shortLived(jwt string) bool {
	parts := strings.Split(jwt, ".")
	if len(parts) != 3 {
		return false
	}
	var claims struct{ Iat, Exp int64 }
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(text, &claims) != nil {
		return false
	}
	return 0 < claims.Iat && claims.Iat < claims.Exp && claims.Exp-claims.Iat <= int64(v1alpha1.MaxAdminTokenLifetime/time.Second)
}
