// Package token verifies the ServiceAccount tokens of callers.
//
// The cluster's public keys verify a token's signature, which needs no API server. A TokenReview then
// checks that its ServiceAccount and its pod still exist. So a forged token costs the API server nothing,
// and a real one works while the API server is down. Decision 36 has the reasons.
package token

import (
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const (
	// maxLength bounds the memory of a cached token, in bytes. The token of a pod has about 1,200.
	maxLength = 4 << 10

	// firstReviewWait is how long calls with a new, correctly signed token wait for its review. Larger:
	// they miss Envoy's default timeout of 20 ms. Smaller: a revoked token gets more calls through.
	firstReviewWait = 8 * time.Millisecond

	// clockSkew is how far the API server's clock may be ahead. It never extends a token's life.
	clockSkew = time.Minute
)

// The errors of Verify. All except ErrUnverified mean that the caller needs another token.
var (
	ErrInvalid    = errors.New("the token is not a valid ServiceAccount token of this cluster")
	ErrAudience   = errors.New("the token is for another audience")
	ErrExpired    = errors.New("the token has expired")
	ErrUnverified = errors.New("the token cannot be verified now")
)

// Account is the ServiceAccount of a token.
type Account struct{ Namespace, Name string }

// Options configure a Verifier.
type Options struct {
	Cluster Cluster
	Log     *slog.Logger

	// Keys are the public keys of an earlier run, or nil. SaveKeys gets them when they change.
	Keys     []byte
	SaveKeys func([]byte)

	// Reviewed is called with the result of each TokenReview: "valid", "invalid" or "error".
	Reviewed func(result string)
}

// Verifier verifies tokens. It is safe for concurrent use. Create one with New, and call Run.
type Verifier struct {
	options Options
	cache   cache

	keys     atomic.Pointer[keySet]
	wantKeys chan struct{} // a token has an unknown key
	keysRead atomic.Bool   // the last attempt to read them has succeeded

	signed, unsigned *budget
	reviews          chan *entry
	reviewFails      atomic.Bool // as last logged
}

// New returns a Verifier. It does not call the API server yet.
func New(o Options) *Verifier {
	v := &Verifier{
		options: o, wantKeys: make(chan struct{}, 1), reviews: make(chan *entry, maxQueued),
		signed: newBudget(signedRate), unsigned: newBudget(unsignedRate),
	}
	keys, err := parseKeys(o.Keys)
	if err != nil {
		keys = &keySet{}
	}
	v.keys.Store(keys)
	return v
}

// Sender is the caller that has sent a token.
type Sender struct {
	// Address returns its address. Verify calls it only for tokens that need a review.
	Address func() netip.Addr

	// Waits says whether its call may wait for the first review of the token.
	Waits bool
}

// Verify returns the ServiceAccount of a token. For a known token it neither blocks nor allocates.
func (v *Verifier) Verify(ctx context.Context, text string, from Sender) (*Account, error) {
	now := time.Now()
	e := v.cache.get(text)
	if e == nil {
		var err error
		if e, err = v.admit(text, now, from); err != nil {
			return nil, err
		}
	}
	if !now.Before(e.expires) {
		return nil, ErrExpired
	}
	if due := e.reviewAt.Load(); now.UnixNano() >= due && e.reviewAt.CompareAndSwap(due, now.Add(retryInterval).UnixNano()) {
		v.requestReview(e, now, from)
	}
	if e.verdict.Load() == unreviewed && from.Waits {
		e.await(ctx, now)
	}
	switch verdict := e.verdict.Load(); {
	case verdict == invalid:
		return nil, ErrInvalid
	case verdict == valid, e.signed:
		return &e.account, nil
	}
	return nil, ErrUnverified
}

// Signed returns the ServiceAccount of a token that the cluster has signed for an audience, or for any with "". It asks for no
// review, so the token may be revoked. The error is ErrUnverified only while the cluster's keys cannot be read.
func (v *Verifier) Signed(text, audience string) (Account, error) {
	switch e, err := v.check(text, audience, time.Now()); {
	case err != nil:
		return Account{}, err
	case e.signed:
		return e.account, nil
	case v.keysRead.Load():
		return Account{}, ErrInvalid
	}
	return Account{}, ErrUnverified
}

// check checks a token as far as that is possible without the API server.
func (v *Verifier) check(text, audience string, now time.Time) (*entry, error) {
	parsed, e, err := parse(text, audience, now)
	if err != nil {
		return nil, err
	}
	key, known := v.keys.Load().byID[parsed.Headers[0].KeyID]
	if known && parsed.Claims(key) != nil {
		return nil, ErrInvalid
	}
	e.signed = known
	if !known {
		select {
		case v.wantKeys <- struct{}{}:
		default:
		}
	}
	return e, nil
}

// admit checks a new token, and caches it.
func (v *Verifier) admit(text string, now time.Time, from Sender) (*entry, error) {
	e, err := v.check(text, v1alpha1.CallerAudience, now)
	if err != nil {
		return nil, err
	}
	if e.signed {
		e.waitUntil = now.Add(firstReviewWait)
		return v.cache.add(e, now), nil
	}
	// Anyone can make such a token, so it enters the cache only within the budget of its sender.
	if !v.unsigned.allow(from.Address().String(), now) {
		return nil, ErrUnverified
	}
	e.waitUntil = now.Add(reviewTimeout)
	e.reviewAt.Store(now.Add(retryInterval).UnixNano())
	if cached := v.cache.add(e, now); cached != e {
		return cached, nil
	}
	v.enqueue(e)
	return e, nil
}

// algorithms are those with which Kubernetes signs tokens.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512}

// parse checks the form and the claims of a token, but not its signature. The audience "" stands for any.
func parse(text, audience string, now time.Time) (*jwt.JSONWebToken, *entry, error) {
	if len(text) > maxLength || !isCanonical(text) {
		return nil, nil, ErrInvalid
	}
	var claims jwt.Claims
	parsed, err := jwt.ParseSigned(text, algorithms)
	if err != nil || parsed.UnsafeClaimsWithoutVerification(&claims) != nil {
		return nil, nil, ErrInvalid
	}
	account, ok := accountOf(claims.Subject)
	switch {
	case !ok:
		return nil, nil, ErrInvalid
	case audience != "" && !slices.Contains(claims.Audience, audience):
		return nil, nil, ErrAudience
	case claims.Expiry == nil, claims.NotBefore.Time().After(now.Add(clockSkew)):
		return nil, nil, ErrInvalid
	case !now.Before(claims.Expiry.Time()):
		return nil, nil, ErrExpired
	}
	return parsed, &entry{text: strings.Clone(text), account: account, expires: claims.Expiry.Time(), reviewed: make(chan struct{})}, nil
}

// isCanonical reports whether the parts of a token are in the only correct form of base64. Otherwise a
// revoked token could be written in many ways, and each would be new to the cache.
func isCanonical(text string) bool {
	for part := range strings.SplitSeq(text, ".") {
		if _, err := base64.RawURLEncoding.Strict().DecodeString(part); err != nil {
			return false
		}
	}
	return !strings.ContainsAny(text, "\r\n") // the decoder skips them
}

// accountOf parses the user name of a ServiceAccount.
func accountOf(user string) (a Account, ok bool) {
	rest, ok := strings.CutPrefix(user, "system:serviceaccount:")
	a.Namespace, a.Name, _ = strings.Cut(rest, ":")
	return a, ok && a.Namespace != "" && a.Name != ""
}
