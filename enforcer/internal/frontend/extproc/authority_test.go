package extproc

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/policy"
)

// hookWith returns the hook of a call with an authority, and with pairs of metadata.
func hookWith(ctx context.Context, authority string, pairs ...string) (hook, error) {
	md := metadata.Pairs(pairs...)
	md.Set(":authority", authority)
	return hookOf(metadata.NewIncomingContext(ctx, md))
}

func TestSettingsInTheAuthority(t *testing.T) {
	const waiting = "sluice-domain=shop.storefront,sluice-max-wait=3s,sluice-message-timeout=20s"
	for _, c := range []struct {
		authority string
		metadata  []string
		want      hook
	}{
		{waiting, nil, hook{domain: "shop.storefront", maxWait: 3 * time.Second, bodyTimeout: 8 * time.Second}},
		{"sluice-trusted-hops=2,sluice-quota-headers=always,sluice-gateway=edge/public", nil, hook{gateway: "edge/public", quotaHeaders: true, trustedHops: 2}},
		{"sluice-domain=web", []string{"sluice-token", "secret", "sluice-last-attempt", "1"}, hook{domain: "web"}},
		{"sluice-domain=web, sluice-trusted-hops=1,", nil, hook{domain: "web", trustedHops: 1}},

		// A wait ends before the filter's timeout.
		{"sluice-domain=web,sluice-max-wait=30s,sluice-message-timeout=20s", nil, hook{domain: "web", maxWait: 15 * time.Second, bodyTimeout: 8 * time.Second}},
		{"sluice-domain=web,sluice-max-wait=3s,sluice-message-timeout=5s", nil, hook{domain: "web", maxWait: 2500 * time.Millisecond, bodyTimeout: 2 * time.Second}},

		// With a domain or a Gateway in the metadata, the authority means nothing.
		{waiting, []string{domainKey, "web"}, hook{domain: "web"}},
		{waiting, []string{gatewayKey, "edge/public"}, hook{gateway: "edge/public"}},
		{"sluice-other=,", []string{domainKey, "web"}, hook{domain: "web"}},
	} {
		if got, err := hookWith(t.Context(), c.authority, c.metadata...); err != nil || got != c.want {
			t.Errorf("%s with %q gives %+v, want %+v; %v", c.authority, c.metadata, got, c.want, err)
		}
	}
}

func TestAWrongAuthorityIsRefused(t *testing.T) {
	for _, c := range []struct {
		authority string
		metadata  []string
		want      string
	}{
		{"outbound|8081||sluice", nil, "initial_metadata of the ext_proc filter: add sluice-domain"},
		{"shop.storefront", nil, `set its authority to sluice-domain=DOMAIN instead of "shop.storefront"`},
		{"sluice-domain=web", []string{domainKey, ""}, "initial_metadata of the ext_proc filter: add sluice-domain"},
		{"sluice-max-wait=3s", nil, "authority of the ext_proc filter: add sluice-domain"},
		{"sluice-domain=web", []string{maxWaitKey, "3s"}, "initial_metadata has sluice-max-wait"},
		{"sluice-domain=web,sluice-maxwait=3s", nil, `"sluice-maxwait" is unknown`},
		{"sluice-domain=web,sluice-token=secret", nil, `"sluice-token" is unknown`},
		{"sluice-domain=web,sluice-domain=web", nil, "sluice-domain appears twice"},
		{"sluice-domain=web,sluice-max-wait=", nil, "sluice-max-wait has no value"},
		{"sluice-domain=web,sluice-max-wait", nil, "sluice-max-wait has no value"},
		{"sluice-gateway=edge/a,edge/b", nil, "a value cannot contain a comma"},
		{"sluice-domain=web;sluice-token=secret", nil, "separate the settings with commas"},
		{"sluice-domain=web,sluice-max-wait=3", nil, "authority of the ext_proc filter: sluice-max-wait"},
		{"sluice-gateway=public", nil, "write NAMESPACE/NAME"},
	} {
		_, err := hookWith(t.Context(), c.authority, c.metadata...)
		text := status.Convert(err).Message()
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(text, c.want) || strings.Contains(text, "secret") {
			t.Errorf("%s with %q: the error is %v, want %q", c.authority, c.metadata, err, c.want)
		}
	}
}

func TestAClientsHeadersSetNoSettings(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "")}, func(s *stage) {
		forged := post("/", "host: sluice-domain=other", "sluice-domain: other", "sluice-gateway: edge/other")
		forged.GetRequestHeaders().GetHeaders().GetHeaders()[1].RawValue = []byte("sluice-domain=other") // its :authority
		for _, want := range []int{200, 429} {
			client, err := s.client.Process(s.Context(), grpc.CallAuthority("sluice-domain=web"))
			if err != nil {
				s.Fatal(err)
			}
			one := &stream{stage: s, ExternalProcessor_ProcessClient: client}
			s.expectStatus("a request", one.play(forged), want)
		}
	})
}

func FuzzAuthority(f *testing.F) {
	f.Add("sluice-domain=shop.storefront,sluice-max-wait=3s,sluice-message-timeout=20s")
	f.Add("sluice-gateway=edge/public,sluice-trusted-hops=1,sluice-quota-headers=always")
	f.Add("sluice-domain=a,sluice-domain=b")
	f.Add("sluice-domain==,")
	f.Add("sluice")
	f.Fuzz(func(t *testing.T, authority string) {
		got, err := hookWith(t.Context(), authority)
		if err != nil {
			if status.Code(err) != codes.InvalidArgument {
				t.Errorf("the error is %v", err)
			}
			return
		}
		settings, _ := parseAuthority(authority) // hookWith has accepted it
		var parts, pairs []string
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			parts = append(parts, key+"="+settings[key])
			pairs = append(pairs, key, settings[key])
		}
		written := splitSettings(authority)
		slices.Sort(written)
		if !slices.Equal(parts, written) {
			t.Errorf("only %q was read", parts)
		}
		want, err := hookWith(t.Context(), "sluice", pairs...)
		if settings[timeoutKey] != "" { // only the authority shortens a wait
			want.maxWait = min(want.maxWait, got.maxWait)
		}
		if err != nil || got != want {
			t.Errorf("the hook is %+v, but the same metadata gives %+v; %v", got, want, err)
		}
	})
}
