package expression_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// networkOf returns the value of source.address.network(arguments) for an address.
func networkOf(t testing.TB, arguments, address string) string {
	t.Helper()
	e, err := new(expression.Compiler).String("source.address.network(" + arguments + ")")
	if err != nil {
		t.Fatal(err)
	}
	got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Source: address}})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestNetworksOfAddresses(t *testing.T) {
	for _, c := range []struct{ address, arguments, want string }{
		{"2001:db8:1:2:3:4:5:6", "64", "2001:db8:1:2::/64"},
		{"2001:0DB8:0001:0002::6", "64", "2001:db8:1:2::/64"}, // the same client in another notation
		{"2001:db8:1:2ff::6", "56", "2001:db8:1:200::/56"},
		{"2001:db8::1", "128", "2001:db8::1/128"},
		{"::1", "64", "::/64"},
		{"fe80::1%eth0", "64", "fe80::/64"},
		{"203.0.113.9", "64", "203.0.113.9"},
		{"203.0.113.9", "24, 64", "203.0.113.0/24"},
		{"203.0.113.9", "32, 64", "203.0.113.9/32"},
		{"::ffff:203.0.113.9", "64", "203.0.113.9"}, // IPv4 in IPv6 is IPv4
		{"::ffff:203.0.113.9", "24, 64", "203.0.113.0/24"},
		{"", "64", ""},
		{"unknown", "64", "unknown"},
		{"010.0.0.1", "24, 64", "010.0.0.1"},
		{"203.0.113.0/24", "24, 64", "203.0.113.0/24"},         // masked_remote_address of Envoy
		{"[2001:db8:1:2::6]:50001", "64", "2001:db8:1:2::/64"}, // %DOWNSTREAM_REMOTE_ADDRESS% of Envoy
		{"203.0.113.9:50001", "64", "203.0.113.9"},
		{"203.0.113.9:50001", "24, 64", "203.0.113.0/24"},
		{"shop.example:443", "64", "shop.example:443"},
		{"a:b%c", "64", "a:b%c"},
	} {
		if got := networkOf(t, c.arguments, c.address); got != c.want {
			t.Errorf("the network(%s) of %q is %q, want %q", c.arguments, c.address, got, c.want)
		}
	}
}

// The texts of an Input stay valid until Reuse, however many there are.
func TestNetworksDoNotOverwriteEachOther(t *testing.T) {
	e, err := new(expression.Compiler).String("source.address.network(24, 64) + ' ' + request.host.network(24, 64)")
	if err != nil {
		t.Fatal(err)
	}
	one, err := new(expression.Compiler).String("source.address.network(24, 64)")
	if err != nil {
		t.Fatal(err)
	}
	in := &expression.Input{}
	for range 2 {
		in.Reuse()
		var got []string
		for i := range 200 {
			in.HTTP = &request.HTTP{Source: fmt.Sprintf("10.0.%d.1", i), Host: fmt.Sprintf("2001:db8:%x::1", i+1)}
			both, _ := e.Eval(in)
			alone, _ := one.Eval(in)
			got = append(got, both, alone)
		}
		for i := range 200 {
			alone := fmt.Sprintf("10.0.%d.0/24", i)
			if both := fmt.Sprintf("%s 2001:db8:%x::/64", alone, i+1); got[2*i] != both || got[2*i+1] != alone {
				t.Fatalf("the networks are %q and %q, want %q and %q", got[2*i], got[2*i+1], both, alone)
			}
		}
	}
}

func TestNetworksDoNotAllocate(t *testing.T) {
	e, err := new(expression.Compiler).String("source.address.network(24, 64)")
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{"203.0.113.9", "2001:db8::1", "::ffff:203.0.113.9", "fe80::1%eth0", ""} {
		in := &expression.Input{HTTP: &request.HTTP{Source: address}}
		if n := testing.AllocsPerRun(100, func() {
			in.Reuse()
			_, _ = e.Eval(in)
		}); n != 0 {
			t.Errorf("%q: %v allocations, want none", address, n)
		}
	}
}

// FuzzNetwork compares the network of any text with package netip.
func FuzzNetwork(f *testing.F) {
	for _, address := range []string{"203.0.113.9", "2001:db8:1:2:3:4:5:6", "::ffff:10.1.2.3", "fe80::1%eth0", "::1%", "", "a:b", "1.2.3.4%x", "[::1]:80", "1.2.3.4:80"} {
		f.Add(address)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := networkOf(t, "24, 64", text)
		if got == text {
			if address, err := netip.ParseAddr(text); err == nil {
				t.Fatalf("the address %s has no network", address)
			}
			return
		}
		network, err := netip.ParsePrefix(got)
		if err != nil || network != network.Masked() || network.String() != got {
			t.Fatalf("the network of %q is %q, which is not canonical: %v", text, got, err)
		}
		if address, _ := canonical.Address(text); !network.Contains(address) {
			t.Fatalf("the network %s does not contain %q", network, text)
		}
	})
}
