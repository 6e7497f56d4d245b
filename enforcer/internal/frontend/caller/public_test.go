package caller

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/peer"
)

// standalone returns a front end with protection Baseline that allows two public networks.
func standalone(t testing.TB) *Frontend {
	t.Helper()
	metrics, err := NewMetrics(prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{
		RefusesPublic: true, PublicNetworks: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("2001:db8:1::/48")},
		Metrics: metrics, Warn: func(string, netip.Addr, func() string) {},
	}).Frontend("test")
}

// callsFrom returns an HTTP call and the context of a gRPC call.
func callsFrom(t testing.TB, address string) (*http.Request, context.Context) {
	from := netip.AddrPortFrom(netip.MustParseAddr(address), 1)
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = from.String()
	r.Header.Set("X-Forwarded-For", "10.0.0.1")
	return r, peer.NewContext(t.Context(), &peer.Peer{Addr: net.TCPAddrFromAddrPort(from)})
}

func TestWhichAddressesMayCall(t *testing.T) {
	f := standalone(t)
	for allowed, addresses := range map[bool][]string{
		true: {
			"127.0.0.1", "::1", "10.1.2.3", "172.31.0.1", "192.168.0.1", "100.64.0.1", "100.127.255.254", "198.18.0.1", "169.254.0.1", "fd00::1", "fe80::1%eth0",
			"::ffff:10.1.2.3", "::ffff:100.64.0.1", "198.51.100.7", "::ffff:198.51.100.7", "64:ff9b::198.51.100.7", "2001:db8:1::7",
		},
		false: {"203.0.113.9", "::ffff:203.0.113.9", "2001:db8::9", "172.32.0.1", "100.128.0.1", "64:ff9b::203.0.113.9", "64:ff9b::10.1.2.3"},
	} {
		for _, address := range addresses {
			r, ctx := callsFrom(t, address)
			_, overHTTP := f.AuthorizeDomain(r, "shop")
			for _, err := range []error{overHTTP, f.AuthorizeHold(r, "hold"), f.AuthorizeGRPC(ctx, "shop")} {
				if (err == nil) != allowed {
					t.Errorf("%s: %v", address, err)
				}
			}
		}
	}
}

func TestAPrivateCallerCostsNoAllocation(t *testing.T) {
	f := standalone(t)
	r, ctx := callsFrom(t, "fd00::1")
	if n := testing.AllocsPerRun(100, func() {
		if _, err := f.AuthorizeDomain(r, "shop"); err != nil || f.AuthorizeGRPC(ctx, "shop") != nil {
			t.Fatal("it is refused")
		}
	}); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

func BenchmarkAPrivateCaller(b *testing.B) {
	f := standalone(b)
	r, ctx := callsFrom(b, "10.1.2.3")
	b.Run("HTTP", func(b *testing.B) {
		for b.Loop() {
			_, _ = f.AuthorizeDomain(r, "shop")
		}
	})
	b.Run("gRPC", func(b *testing.B) {
		for b.Loop() {
			_ = f.AuthorizeGRPC(ctx, "shop")
		}
	})
}
