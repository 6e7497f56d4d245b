package policy_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestNetworksInOverrides(t *testing.T) {
	for _, c := range []struct {
		pattern       string
		match, others []string
	}{
		{
			"10.0.0.0/8",
			[]string{"10.0.0.0", "10.255.255.255", "10.1.2.0/24", "10.0.0.0/8", "::ffff:10.1.2.3", "10.1.2.3:4711"},
			[]string{"9.255.255.255", "11.0.0.0", "10.0.0.0/7", "0.0.0.0/0", "::a00:1", "", "alice", "10.0.0", "10.0.0.0/33", "10.0.0.0/8*"},
		},
		{
			"2001:db8::/32",
			[]string{"2001:db8::1", "2001:db8:1:2::/64", "2001:DB8::1", "[2001:db8::1]:4711", "2001:db8::1%eth0", "2001:0db8::/32"},
			[]string{"2001:db9::1", "2001::/16", "10.0.0.1", "2001:db8"},
		},
		{"10.1.2.3/8", []string{"10.9.9.9", "10.1.2.3/8"}, []string{"11.0.0.0"}},
		{"192.0.2.7/32", []string{"192.0.2.7", "192.0.2.7/32"}, []string{"192.0.2.8"}},
		{"::ffff:10.0.0.0/104", []string{"10.1.2.3", "::ffff:10.1.2.3"}, []string{"11.0.0.0", "::1"}},
		{"0.0.0.0/0", []string{"1.2.3.4"}, []string{"::1", "alice"}},
		{"::/0", []string{"::1", "2001:db8::/64"}, []string{"1.2.3.4", ""}},
		// These are not networks, so they match only themselves.
		{"10.0.0.0/33", []string{"10.0.0.0/33"}, []string{"10.0.0.0", "10.0.0.0/8"}},
		{"10.0.0/8", []string{"10.0.0/8"}, []string{"10.0.0.1"}},
		{"10.0.0.0/08", []string{"10.0.0.0/08"}, []string{"10.0.0.1"}},
		{"10.0.0.0", []string{"10.0.0.0"}, []string{"10.0.0.0/32", "::ffff:10.0.0.0"}},
		{"10.0.0.0/8*", []string{"10.0.0.0/8", "10.0.0.0/80"}, []string{"10.0.0.1"}},
	} {
		l := keyed(t, 1, []string{c.pattern})
		for _, part := range c.match {
			if found(l, part) != 0 {
				t.Errorf("%s does not match %q", c.pattern, part)
			}
		}
		for _, part := range c.others {
			if found(l, part) == 0 {
				t.Errorf("%s matches %q", c.pattern, part)
			}
		}
		if _, patterns := l.OverrideAt([]string{c.match[0]}); len(patterns) != 1 || patterns[0] != c.pattern {
			t.Errorf("%s is reported as %q", c.pattern, patterns)
		}
	}
}

func TestNetworksAmongOtherOverrides(t *testing.T) {
	one := keyed(t, 1, []string{"10.1.0.0/16"}, []string{"10.2.0.1"}, []string{"10.0.0.0/8"}, []string{"1*"}, []string{"10.1.2.3"})
	for part, want := range map[string]int{"10.1.2.3": 0, "10.2.0.1": 1, "10.2.0.2": 2, "11.0.0.1": 3, "20.0.0.1": -1} {
		if got := found(one, part); got != want {
			t.Errorf("override %d applies to %q, want %d", got, part, want)
		}
	}
	two := keyed(t, 2, []string{"alice", "10.0.0.0/8"}, []string{"b*", "10.0.0.0/8"}, []string{"*", "::/0"}, []string{"192.0.2.0/24", "192.0.2.0/24"})
	for _, c := range []struct {
		name, address string
		want          int
	}{
		{"alice", "10.0.0.1", 0},
		{"bob", "10.0.0.1", 1},
		{"carol", "10.0.0.1", -1},
		{"carol", "::1", 2},
		{"10.0.0.1", "alice", -1},
		{"192.0.2.1", "192.0.2.2", 3},
		{"alice", "192.0.2.2", -1},
	} {
		if got := found(two, c.name, c.address); got != c.want {
			t.Errorf("override %d applies to %s at %s, want %d", got, c.name, c.address, c.want)
		}
	}
	if got := found(two, "alice"); got != -1 {
		t.Errorf("override %d applies to a key with a missing part", got)
	}
}

// A manager of an earlier release does not set Networks. Its patterns keep their old meaning.
func TestNetworksOfAnEarlierManager(t *testing.T) {
	l := plain().Limits[0]
	l.Overrides = []policy.Override{{Key: []string{"10.0.0.0/8"}, Deny: true}}
	s, err := policy.Compile(document(l))
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{"10.0.0.0/8": true, "10.0.0.1": false} {
		if _, ok := s.Domain("web").Limits[0].Override([]string{part}); ok != want {
			t.Errorf("the override applies to %s: %v, want %v", part, ok, want)
		}
	}
}

// Every pattern without a '*' matches its own text, and a network matches its first address.
func FuzzNetwork(f *testing.F) {
	for _, s := range []string{"10.0.0.0/8", "10.1.2.3/8", "2001:db8::/32", "::ffff:10.0.0.0/104", "::ffff:10.0.0.0/8", "1/1", "/", "[::1]/1", "fe80::1%a/64"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, pattern string) {
		if len(pattern) > 0 && pattern[len(pattern)-1] == '*' {
			return
		}
		l := keyed(t, 1, []string{pattern})
		if found(l, pattern) != 0 {
			t.Errorf("%q does not match itself", pattern)
		}
		if n, err := netip.ParsePrefix(pattern); err == nil && found(l, n.Masked().Addr().String()) != 0 && !n.Addr().Is4In6() {
			t.Errorf("%q does not match its first address", pattern)
		}
	})
}

func BenchmarkManyOverrides(b *testing.B) {
	for name, pattern := range map[string]string{"prefixes": "10.%d.*", "networks": "10.%d.0.0/16"} {
		b.Run(name, func(b *testing.B) {
			var patterns [][]string
			for i := range policy.MaxOverrides {
				patterns = append(patterns, []string{fmt.Sprintf(pattern, i)})
			}
			l := keyed(b, 1, patterns...)
			key := []string{"10.255.0.1"}
			b.ReportAllocs()
			for b.Loop() {
				if _, ok := l.Override(key); !ok {
					b.Fatal("no override applies")
				}
			}
		})
	}
}
