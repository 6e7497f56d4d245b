package access

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

const reviewTime = 10 * time.Millisecond

// slowCluster is an API server in virtual time, in which each answer takes reviewTime.
type slowCluster struct{ *tokentest.Issuer }

func (c slowCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(reviewTime)
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w.Result(), nil
}

func adminToken(i *tokentest.Issuer, namespace, name string) string {
	return i.Issue("system:serviceaccount:"+namespace+":"+name, v1alpha1.AdminTokenAudience, 10*time.Minute)
}

// All tokens come from the address of the API server's proxy.
func TestNoFloodOfTokensLocksAnAdministratorOut(t *testing.T) {
	const senders, pause, duration = 8, 20 * time.Millisecond, 2 * time.Second
	const budget, line = reviewBurst + reviewsPerSecond*int64(duration/time.Second), int64(duration / reviewTime)
	resetter := func(i *tokentest.Issuer) string { return adminToken(i, "sluice-system", v1alpha1.ResetterAccount) }
	for name, c := range map[string]struct {
		flood     func(*tokentest.Issuer) string
		hidesKeys bool
		reviews   int64 // the most that the flood may cause
		waits     bool  // the administrator
	}{
		"no JWT":               {flood: func(*tokentest.Issuer) string { return rand.Text() }, reviews: budget},
		"a forged signature":   {flood: func(i *tokentest.Issuer) string { return resetter(i.Forger()) }, reviews: budget},
		"an unknown key":       {flood: func(*tokentest.Issuer) string { return resetter(tokentest.New()) }, reviews: budget},
		"a team's own tokens":  {flood: func(i *tokentest.Issuer) string { return adminToken(i, "shop", rand.Text()) }, reviews: budget + line},
		"an observer's tokens": {flood: func(i *tokentest.Issuer) string { return adminToken(i, "sluice-system", v1alpha1.ObserverAccount) }, reviews: budget + line, waits: true},
		"unreadable keys":      {flood: func(i *tokentest.Issuer) string { return resetter(i.Forger()) }, hidesKeys: true, reviews: budget + line, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := tokentest.New()
				cluster.HidesKeys.Store(c.hidesKeys)
				ctx, stop := context.WithTimeout(t.Context(), duration)
				defer stop()
				verifier := token.New(token.Options{Cluster: cluster, Log: slog.New(slog.DiscardHandler), SaveKeys: func([]byte) {}})
				var running sync.WaitGroup
				running.Go(func() { verifier.Run(ctx) })
				synctest.Wait()
				g, err := New(&rest.Config{Host: "http://api", Transport: slowCluster{cluster}}, verifier)
				if err != nil {
					t.Fatal(err)
				}
				review := func(text string) error {
					_, err := g.tokens.review(t.Context(), text, v1alpha1.AdminTokenAudience, netip.MustParseAddr("192.0.2.1"))
					return err
				}
				var commands atomic.Int64
				repeat := func(every time.Duration, call func()) {
					running.Go(func() {
						for ; ctx.Err() == nil; time.Sleep(every) {
							call()
						}
					})
				}
				for range senders {
					repeat(pause, func() { _ = review(c.flood(cluster)) })
				}
				repeat(10*pause, func() {
					commands.Add(1)
					began := time.Now()
					if err := review(resetter(cluster)); errors.Is(err, errTooMany) {
						t.Error("the administrator is locked out")
					} else if took := time.Since(began); err != nil || took > reviewTime && !c.waits {
						t.Errorf("the administrator's review takes %v: %v", took, err)
					}
				})
				running.Wait()
				if n := cluster.Reviews.Load() - commands.Load(); n > c.reviews+senders {
					t.Errorf("the flood has caused %d reviews, want at most %d", n, c.reviews)
				}
			})
		})
	}
}
