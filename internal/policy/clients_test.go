package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestWhomAPatternNames(t *testing.T) {
	const (
		network = "source.address.network(64)"
		lower   = "jwt['email'].lowerAscii()"
		alice   = "#2bd806c97f0e00af"
	)
	for _, c := range []struct {
		key, pattern, client string
		denies, favours      bool
		warning              string // of an override that misses the client
	}{
		{network, "2001:db8:9:9::7", "2001:db8:9:9::/64", true, false, `write "2001:db8:9:9::/64"`},
		{network, "2001:db8:9:9::7/128", "2001:db8:9:9::/64", true, false, `write "2001:db8:9:9::/64"`},
		{network, "2001:db8::/32", "2001:db8:9:9::/64", true, true, ""},
		{network, "192.0.2.1/32", "192.0.2.1", true, true, ""},
		{network, "192.0.2.0/24", "192.0.2.1", true, true, ""},
		{network, "192.0.2.l", "192.0.2.1", false, false, "never matches"},
		{"source.address", "2001:DB8:0::7", "2001:db8::7", true, false, `write "2001:db8::7"`},
		{"request.host", "Example.com:443", "example.com", true, false, `write "example.com"`},
		{"jwt['sub'] != '' ? jwt['sub'] : " + network, "2001:db8::7", "2001:db8::/64", false, false, `write "2001:db8::/64"`},
		{"request.path == '/' ? source.address : " + network, "2001:db8::7/128", "2001:db8::7", true, true, ""},
		{"jwt['sub']", "Bob", "bob", false, false, ""},
		{lower, "Bob@example.com", "bob@example.com", true, false, `write "bob@example.com"`},
		{lower + ".split('@')[0]", "Bob@example.com", "bob", false, false, "never matches"},
		{lower + ".split('@')[0]", "Bob", "bob", true, false, `write "bob"`},
		{"request.host + ':' + " + lower, "bob", "shop:bob", false, false, "never matches"},
		{"request.host + ':' + " + lower, "shop:bob", "shop:bob", true, true, ""},
		{lower, "Bob*", "bob@example.com", false, false, `write "bob*"`},
		{lower, alice, "alice", true, false, "needs deny: true"},
		{lower, alice[:9], "alice", false, false, "only its own text"},
		{lower, alice, alice, true, true, ""},
	} {
		for deny, want := range map[bool]bool{true: c.denies, false: c.favours} {
			o := policy.Override{Key: []string{c.pattern}, Deny: deny, Unlimited: !deny, Networks: true, Hashes: policy.IsLongHash(c.pattern)}
			l := limitWithOverrides(t, c.key, o)
			_, got := l.Override([]string{c.client})
			warnings := strings.Join(l.Warnings(), "\n")
			if got != want || !got && !strings.Contains(warnings, c.warning) || got && c.client != alice && warnings != "" {
				t.Errorf("%s with %q, deny %v: matches %v, warnings %q", c.key, c.pattern, deny, got, warnings)
			}
		}
	}
}

func TestTheFirstOverrideWinsWithHashesToo(t *testing.T) {
	hash := policy.Override{Key: []string{"#2bd806c97f0e00af"}, Deny: true, Hashes: true}
	plan := hash
	plan.When = []string{"request.method == 'POST'"}
	all := policy.Override{Key: []string{"*"}, Unlimited: true}
	for _, pair := range [][]policy.Override{{hash, all}, {all, hash}, {plan, all}, {all, plan}, {plan, hash}} {
		l := limitWithOverrides(t, "jwt['sub']", pair...)
		alice, _ := l.Select([]string{"alice"}, nil, nil)
		bob, _ := l.Select([]string{"bob"}, nil, nil)
		if alice != 0 || bob >= 0 && l.Exception(bob).Deny {
			t.Errorf("%+v: alice gets override %d, and bob %d", pair, alice, bob)
		}
	}
}

func policyWithOverrides(key string, overrides ...policy.Override) policy.Policy {
	l := policy.Limit{Name: "l", Algorithm: policy.TokenBucket, Key: []string{key}, Rate: policy.Rate{Requests: 5, Per: "1m"}, Overrides: overrides}
	return policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{l}}
}

func limitWithOverrides(t *testing.T, key string, overrides ...policy.Override) *policy.CompiledLimit {
	t.Helper()
	s, err := policy.Compile(&policy.Document{Policies: []policy.Policy{policyWithOverrides(key, overrides...)}})
	if err != nil {
		t.Fatal(err)
	}
	return s.Domain("web").Limits[0]
}
