package extproc

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheIdentityComesOnlyFromTheConnection(t *testing.T) {
	const cart, search = "spiffe://cluster.local/ns/shop/sa/cart", "spiffe://cluster.local/ns/shop/sa/search"
	for _, attribute := range []string{peerAttribute, validPeerAttribute} {
		run(t, attribute, []policy.Limit{daily(1, "", "source.serviceAccount")}, func(s *stage) {
			for i, step := range []struct {
				principal string
				want      int
			}{{cart, 200}, {cart, 429}, {"", 200}, {"", 429}, {search, 200}} {
				m := post("/", "x-forwarded-client-cert: URI="+search, peerAttribute+": "+search)
				if step.principal != "" {
					m = withAttributes(m, map[string]any{attribute: step.principal})
				}
				if got := s.status(m); got != step.want {
					s.Errorf("request %d, from %q, gets %d, want %d", i, step.principal, got, step.want)
				}
			}
		})
	}
}
