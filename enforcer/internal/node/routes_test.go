package node_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

const attachedPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: all, namespace: edge}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: public}]
  limits: [{name: all, rate: {requests: 3, per: 24h}, sharing: Local}]
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  limits:
  - {name: all, rate: {requests: 2, per: 24h}, sharing: Local}
  - {name: per-user, key: ["jwt['sub']"], rate: {requests: 1, per: 24h}, sharing: Local} # forward auth has no claims
`

// A guest enforces policies with targets. Its host reports its traffic, also in the short state.
func TestRoutesFromFilesAtAGuest(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, attachedPolicies)
		host := startPool(t, 1, enforcer.Options{Policies: path})[0]
		guest := start(t, enforcer.Options{Node: "sidecar", PoliciesFromPeers: true, Peers: host.Gossip, Journal: t.TempDir()})
		var codes []int
		for _, route := range []string{"cart", "cart", "cart", "other", "other"} {
			resp, err := http.Get("http://" + guest.HTTP + "/v1/route/httproute/shop/" + route + "?gateway=edge/public")
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			codes = append(codes, resp.StatusCode)
		}
		if want := []int{200, 200, 429, 200, 429}; !slices.Equal(codes, want) {
			t.Errorf("the answers are %v, want %v", codes, want)
		}

		var full report.State
		if err := host.get("/v1/state", &full); err != nil {
			t.Fatal(err)
		}
		want := []report.Traffic{
			{Gateway: "edge/public", Kind: "Gateway", Namespace: "edge", Name: "public"}, {Gateway: "edge/public", Kind: "HTTPRoute", Namespace: "shop", Name: "cart"},
		}
		enforcertest.Soon(t, "the host to report the traffic and the missing claims", func() error {
			var s report.State
			err := host.get("/v1/state?"+report.Known+"="+full.Document.Digest, &s)
			if err == nil && (s.Policies != nil || !slices.Equal(s.Traffic, want) || len(s.Unsupplied) != 1 || s.Unsupplied[0].Limit != "per-user") {
				err = fmt.Errorf("the state is %+v", s)
			}
			return err
		})
	})
}
