package token

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

// run returns a running Verifier that has tried to read the keys. It keeps them in saved, which may be nil.
func run(t *testing.T, cluster Cluster, saved *[]byte) *Verifier {
	if saved == nil {
		saved = new([]byte)
	}
	v := New(Options{Cluster: cluster, Log: slog.New(slog.DiscardHandler), Keys: *saved, SaveKeys: func(b []byte) { *saved = b }, Reviewed: func(string) {}})
	go v.Run(t.Context())
	synctest.Wait()
	return v
}

func host(n int) Sender {
	return Sender{Address: func() netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }, Waits: true}
}

func expect(t *testing.T, v *Verifier, what, text string, want error) {
	t.Helper()
	account, err := v.Verify(t.Context(), text, host(1))
	if !errors.Is(err, want) || err == nil && *account != (Account{"shop", "web"}) {
		t.Fatalf("%s: got %v, %v; want the error %v", what, account, err, want)
	}
	synctest.Wait()
}

func TestBadTokensAreRefusedWithoutTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := tokentest.New()
		v := run(t, cluster, nil)
		good := cluster.Token("shop", "web")
		parts, other := strings.Split(good, "."), strings.Split(cluster.Token("bank", "web"), ".")
		for what, c := range map[string]struct {
			text string
			want error
		}{
			"no JWT":             {"secret", ErrInvalid},
			"forged":             {cluster.Forger().Token("shop", "web"), ErrInvalid},
			"other claims":       {parts[0] + "." + other[1] + "." + parts[2], ErrInvalid},
			"alg none":           {"eyJhbGciOiJub25lIn0." + parts[1] + ".", ErrInvalid},
			"unused bits set":    {good[:len(good)-1] + string(good[len(good)-1]+1), ErrInvalid},
			"too long":           {cluster.Token("shop", strings.Repeat("x", maxLength)), ErrInvalid},
			"of a user":          {cluster.Issue("alice", "sluice", time.Hour), ErrInvalid},
			"for the API server": {cluster.Issue("system:serviceaccount:shop:web", "https://kubernetes.default.svc", time.Hour), ErrAudience},
			"expired":            {cluster.Issue("system:serviceaccount:shop:web", "sluice", -time.Second), ErrExpired},
		} {
			expect(t, v, what, c.text, c.want)
		}
		if n := cluster.Reviews.Load(); n != 0 || len(v.cache.entries) != 0 {
			t.Errorf("%d reviews and %d cached tokens, want none", n, len(v.cache.entries))
		}
	})
}

func TestATokenIsReviewedOnceAndEndsAtItsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := tokentest.New()
		v := run(t, cluster, nil)
		text := cluster.Issue("system:serviceaccount:shop:web", "sluice", time.Minute)
		for range 60 {
			expect(t, v, "before the expiry", text, nil)
			time.Sleep(time.Second)
		}
		expect(t, v, "at the expiry", text, ErrExpired)
		if n := cluster.Reviews.Load(); n != 1 {
			t.Errorf("%d reviews, want 1", n)
		}
	})
}

func TestRevokedTokensStopWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := tokentest.New()
		v := run(t, cluster, nil)
		unused := cluster.Token("shop", "web")
		used := cluster.Token("shop", "web")
		expect(t, v, "valid", used, nil)
		cluster.Revoke(unused)
		cluster.Revoke(used)
		expect(t, v, "revoked before its first call", unused, ErrInvalid)
		time.Sleep(reviewInterval)
		_, _ = v.Verify(t.Context(), used, host(1)) // starts the review
		synctest.Wait()
		expect(t, v, "after the next review", used, ErrInvalid)
		cluster.Down.Store(true)
		for range 2 {
			time.Sleep(reviewInterval)
			expect(t, v, "while the API server is down", used, ErrInvalid)
		}
	})
}

func TestTokensWorkWhileTheAPIServerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var saved []byte
		cluster := tokentest.New()
		v := run(t, cluster, &saved)
		text := cluster.Token("shop", "web")
		expect(t, v, "before", text, nil)
		cluster.Down.Store(true)
		for range 3 {
			time.Sleep(reviewInterval)
			expect(t, v, "a known token", text, nil)
		}
		expect(t, v, "a new token", cluster.Token("shop", "web"), nil)
		expect(t, v, "a forged token", cluster.Forger().Token("shop", "web"), ErrInvalid)
		expect(t, run(t, cluster, &saved), "after a restart", text, nil)
		expect(t, run(t, cluster, nil), "after a restart without keys", text, ErrUnverified)
	})
}

// hanging is an API server that answers no review.
type hanging struct{ Cluster }

func (hanging) Review(ctx context.Context, _ string) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

func TestASlowReviewDelaysOnlyTheFirstCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := tokentest.New()
		v := run(t, hanging{cluster}, nil)
		text := cluster.Token("shop", "web")
		began := time.Now()
		expect(t, v, "first", text, nil)
		expect(t, v, "second", text, nil)
		if took := time.Since(began); took > 10*time.Millisecond {
			t.Errorf("two calls took %v, more than half of Envoy's timeout", took)
		}
	})
}

func TestATokenWithANewKeyWorksAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := tokentest.New()
		v := run(t, cluster, nil)
		cluster.RotateKey()
		expect(t, v, "by its review", cluster.Token("shop", "web"), nil)
		time.Sleep(keysPause)
		synctest.Wait()
		cluster.Down.Store(true)
		expect(t, v, "by the new key", cluster.Token("shop", "web"), nil)
	})
}

func TestAFloodOfForeignTokensHarmsNobody(t *testing.T) {
	const seconds = 40
	synctest.Test(t, func(t *testing.T) {
		cluster, foreign := tokentest.New(), tokentest.New()
		v := run(t, cluster, nil)
		known := cluster.Token("shop", "web")
		expect(t, v, "before", known, nil)
		for n := range 25 * seconds {
			if _, err := v.Verify(t.Context(), foreign.Token("shop", "web"), host(n)); err == nil {
				t.Fatal("the token of another cluster is valid")
			}
			time.Sleep(time.Second / 25)
		}
		if reviews, reads := cluster.Reviews.Load(), cluster.KeyReads.Load(); reviews > 1+(seconds+2)*unsignedRate || reads > 1+seconds/5 {
			t.Errorf("%d reviews and %d reads of the keys in %d seconds", reviews, reads, seconds)
		}
		if n := len(v.cache.entries); n != maxUntrusted+1 || v.cache.get(known) == nil {
			t.Errorf("%d tokens are cached, want %d with the known one", n, maxUntrusted+1)
		}
		expect(t, v, "a new token", cluster.Token("shop", "web"), nil)
	})
}

func TestWithoutKeysOneSenderLeavesReviewsForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, foreign := tokentest.New(), tokentest.New()
		cluster.HidesKeys.Store(true)
		v := run(t, cluster, nil)
		for range 5 * unsignedRate {
			_, _ = v.Verify(t.Context(), foreign.Token("shop", "web"), host(0))
		}
		text := cluster.Token("shop", "web")
		for n := 2; n < 7; n++ { // some may share the bucket of the flood
			_, _ = v.Verify(t.Context(), text, host(n))
		}
		expect(t, v, "from another address", text, nil)
		if _, ok := v.cache.groups["shop"]; !ok {
			t.Error("the reviewed token is among those that anyone can evict")
		}
	})
}

func TestAFullCacheEvictsFromTheLargestNamespace(t *testing.T) {
	var c cache
	now := time.Now()
	add := func(namespace string, n int) {
		for i := range n {
			c.add(&entry{text: fmt.Sprint(namespace, i), account: Account{Namespace: namespace}, signed: true, expires: now.Add(time.Second)}, now)
		}
	}
	add("shop", 100)
	add("flood", 2*maxTrusted)
	add("blog", 100)
	all := len(c.entries)
	shop := len(c.groups["shop"])
	blog := len(c.groups["blog"])
	if all != maxTrusted || shop != 100 || blog != 100 {
		t.Errorf("%d tokens, %d of shop and %d of blog; want %d, 100 and 100", all, shop, blog, maxTrusted)
	}
	now = now.Add(2 * sweepInterval)
	add("late", 1)
	if len(c.entries) != 1 || len(c.groups) != 1 {
		t.Errorf("after the expiry: %d tokens of %d namespaces, want 1", len(c.entries), len(c.groups))
	}
}

func FuzzParse(f *testing.F) {
	f.Add(tokentest.New().Token("shop", "web"))
	f.Add("e30.e30.")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = parseKeys([]byte(text))
		if parsed, e, err := parse(text, "sluice", time.Now()); err == nil && (len(parsed.Headers) != 1 || e.account.Namespace == untrusted) {
			t.Errorf("%q has %d headers and the account %v", text, len(parsed.Headers), e.account)
		}
	})
}
