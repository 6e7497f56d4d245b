package replay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
)

func TestWarnings(t *testing.T) {
	when := func(condition string) func(*policy.Limit) {
		return func(l *policy.Limit) { l.When = []string{condition} }
	}
	with := func(change func(*policy.Limit)) policy.Limit { return perAddress(1, "1s", change) }
	plain := perAddress(1, "1s")
	timed := every(second, 3, alice, 0)
	for _, c := range []struct {
		limit           policy.Limit
		log, kind, want string
		inconclusive    bool
	}{
		{with(keyed("request.headers['x-api-key']")), timed, replay.MissingValue, "web/l reads request.headers['x-api-key'], which the log lacks. A missing value is empty, so all requests share one key.", true},
		{with(keyed("request.json['model']")), timed, replay.MissingValue, "request.json['model'], which the log lacks", true},
		{with(keyed("source.address", "jwt['sub']")), timed, replay.MissingValue, "jwt['sub'], which the log lacks. A missing value is empty, so different clients may share a key", true},
		{with(keyed("request.cookies['id']")), timed, replay.MissingValue, "reads request.cookies['id'], which", true},
		{with(when("request.host == 'a' && route.name == 'b'")), timed, replay.MissingValue, "request.host and route.name, which the log lacks. A missing value is empty, so the limit may apply to the wrong", true},
		{with(costs("size(request.headers['x-items'])")), timed, replay.MissingValue, "costs may be wrong", true},
		{with(keyed("descriptor['user']")), timed, replay.Skipped, "web/l is not replayed: it reads descriptors", true},
		{with(costs("usage.total")), timed, replay.Skipped, "usage.*", true},
		{with(costs("int(response.headers['x-cost'])")), timed, replay.Skipped, "response.headers", true},
		{with(inFlight(1)), combined, replay.Skipped, "how long they took", true},
		{with(costs("response.status / 400")), combined, replay.NoDurations, "counts at once", false},
		{with(costs("int(request.path)")), timed, replay.FailedExpressions, "3 times", false},
		{with(keyed("request.query['user']")), timed + line(0, bob, "/?user=b", 200, 0), replay.EmptyKey, "3 of its 4 requests", false},
		{with(when("request.method == 'PUT'")), timed, replay.NoMatch, "web/l applies to no request", false},
		{perAddress(0, "", inFlight(1), func(l *policy.Limit) { l.InFlight.PerEndpointOf = "web" }), timed, replay.Skipped, "how many endpoints", true},
		{with(func(l *policy.Limit) { l.Wait = &policy.Wait{UpTo: "1s"} }), timed, replay.NoWait, "count as denied", false},
		{with(shared("Local")), timed, replay.LocalSharing, "N times", false},
		{perAddress(1, "1h"), timed, replay.ShortLog, "counts per 1h, but the log covers only 2s", false},
		{plain, timed + line(0, bob, "/", 429, 0), replay.AlreadyLimited, "429 for 1 of", false},
		{plain, strings.ReplaceAll(combined, alice, "web-0"), replay.NoAddress, `is no IP address, such as "web-0"`, true},
		{plain, strings.Repeat(timed, 10) + strings.ReplaceAll(combined[:strings.IndexByte(combined, '\n')], alice, "unix:"), replay.NoAddress, "1 of 31", false},
		{plain, timed + strings.Repeat("GET /a\n", 2), replay.Input, "2 unreadable lines that seem to be requests", true},
		{plain, combined, replay.WholeSeconds, "whole seconds", false},
		{plain, timed + "nonsense\n", replay.Unreadable, "1 of 4 lines", false},
		{plain, timed + strings.Repeat("nonsense\n", 4), replay.Unreadable, "4 of 7 lines", true},
	} {
		r := run(t, web(c.limit, perAddress(1, "1s", named("other"))), c.log, replay.Options{})
		if w := warning(r, c.kind); !strings.Contains(w.Message, c.want) || w.Inconclusive != c.inconclusive {
			t.Errorf("want %s with %q, inconclusive: %v; got %+v", c.kind, c.want, c.inconclusive, r.Warnings)
		}
		if skipped := r.Limits[0].Skipped != ""; skipped != (c.kind == replay.Skipped) || r.Limits[1].Requests != r.Requests {
			t.Errorf("%s: limits %+v", c.want, r.Limits)
		}
	}
}

func TestALogWithoutRequestsIsAnError(t *testing.T) {
	for log, want := range map[string]string{"": "it is empty", "nonsense\n": ": nonsense"} {
		if _, err := try(t, web(perAddress(1, "1s")), log, replay.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("log %q: error %v, want one with %q", log, err, want)
		}
	}
}

func TestChoiceOfPolicies(t *testing.T) {
	one := func(name string, targets ...policy.Target) policy.Policy {
		return policy.Policy{Namespace: "shop", Name: name, Domain: "shop." + name, Limits: []policy.Limit{perAddress(1, "1s")}, Targets: targets}
	}
	a, b := one("a"), one("b")
	public, private := one("public", policy.Target{Kind: "Gateway", Name: "public"}), one("private", policy.Target{Kind: "Gateway", Name: "private"})
	cart, rule := one("cart", policy.Target{Kind: "HTTPRoute", Name: "cart"}), one("rule", policy.Target{Kind: "HTTPRoute", Name: "cart", Rule: "pay"})
	alsoA := one("c")
	alsoA.Namespace = "team"
	alsoA.Domain = a.Domain
	var routed string
	for _, route := range []string{"httproute/shop/cart/rule/0/match/0/*", "httproute/shop/news/rule/0/match/0/*", "-"} {
		routed += `{"start_time":"2026-03-14T10:00:00.000Z","method":"GET","x-envoy-origin-path":"/","response_code":200,"duration":1,` +
			`"downstream_remote_address":"192.0.2.1:1234","route_name":"` + route + `"}` + "\n"
	}
	type all = []policy.Policy
	for _, c := range []struct {
		policies all
		options  replay.Options
		log      string
		want     string // each limit with its requests, or a part of the error
	}{
		{all{a, b}, replay.Options{}, combined, "add one of --domain shop.a, --domain shop.b"},
		{all{a, b}, replay.Options{Domain: "shop.b"}, combined, "[b/l:1]"},
		{all{a, b}, replay.Options{Domain: "nonsense"}, combined, "no policy applies to nonsense"},
		{all{a, alsoA}, replay.Options{}, combined, "[shop/a/l:1 team/c/l:1]"},
		{all{a, alsoA}, replay.Options{Skip: []string{"a/l"}}, combined, "[shop/a/l:0 team/c/l:1]"},
		{all{a}, replay.Options{Skip: []string{"m"}}, combined, "--skip m: write the name of a limit, such as a/l"},
		{all{a}, replay.Options{Skip: []string{"l"}}, combined, "no limit can be replayed"},
		{all{public}, replay.Options{}, combined, "[public/l:1]"},
		{all{public, private}, replay.Options{}, combined, "--gateway shop/private, --gateway shop/public"},
		{all{a, cart}, replay.Options{}, combined, "--gateway NAMESPACE/NAME"},
		{all{a, cart}, replay.Options{Gateway: "edge/any"}, routed, "[cart/l:1]"},
		{all{a, public, private, cart}, replay.Options{Gateway: "shop/public"}, routed, "[cart/l:1 public/l:3]"},
		{all{public, cart}, replay.Options{Gateway: "shop/typo"}, routed, "no policy applies to shop/typo"},
		{all{cart, rule}, replay.Options{}, routed, "[cart/l:1 rule/l:0]"},
		{all{cart}, replay.Options{}, combined, "the log names no route; to apply the policy to all requests of the log, add --domain shop.cart"},
		{all{cart}, replay.Options{Domain: "shop.cart"}, routed, "[cart/l:3]"},
	} {
		r, err := try(t, c.policies, c.log, c.options)
		got := fmt.Sprint(err)
		if err == nil {
			var limits []string
			for _, l := range r.Limits {
				limits = append(limits, fmt.Sprint(l.Name, ":", l.Requests))
			}
			got = fmt.Sprint(limits)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
