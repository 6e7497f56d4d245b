package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestKeys(t *testing.T) {
	counter := func(node, rest string) string {
		return `{"node": "` + node + `", "namespace": "shop", "policy": "web", "limit": "l", "key": ["alice", ""], ` + rest + `}`
	}
	const used = `"rate": {"requests": 10, "per": "1s", "burst": 20}, "remaining": 3, "resetAfter": "1.7123s"`
	s := serve(t, map[string]string{
		"GET " + webPath: webPolicy, "GET " + poolPath: openPool, "GET " + podsPath: twoPods,
		"POST " + proxies + "a:9090/proxy/v1/keys": counter("a", used), "POST " + proxies + "b:9090/proxy/v1/keys": counter("b", strings.Replace(used, "3", "20", 1)),
		"PUT " + proxies + "a:9090/proxy/v1/keys": counter("a", strings.Replace(used, "3", "20", 1)), "PUT " + proxies + "b:9090/proxy/v1/keys": `502 {"kind": "Status", "message": "error trying to reach service"}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	look := plugin.Keys{Policy: "web", Limit: "l", Key: []string{"alice", ""}}
	shows(t, o, look, `
shop/web/l ["alice" ""]: 10 per 1s, burst 20

ENFORCER   LEFT   FULL IN
a          3      1.7s
b          20     1.7s
`)
	sent := s.sent["POST "+proxies+"b:9090/proxy/v1/keys"]
	want := `{"namespace":"shop","policy":"web","limit":"l","key":["alice",""]}` + "\n"
	if sent != want {
		t.Errorf("asked %s, want %s", sent, want)
	}

	reset := look
	reset.Reset = true
	out, err := run(t, o, reset)
	if want := "reset on 1 of 2 enforcers; repeat it for the others:\nenforcer b: error trying to reach service"; err == nil || err.Error() != want || !strings.Contains(out, "\na          20 ") {
		t.Errorf("output %s, error %v, want %s", out, err, want)
	}
	for _, c := range []struct{ rest, want string }{
		{`"deny": true`, "shop/web/l [\"alice\" \"\"]: an override denies all requests\n"},
		{`"unlimited": true`, "shop/web/l [\"alice\" \"\"]: an override admits all requests\n"},
	} {
		s.answers["POST "+proxies+"a:9090/proxy/v1/keys"] = counter("a", c.rest)
		if out, err := run(t, o, look); err != nil || !strings.HasPrefix(out, c.want) || !strings.Contains(out, "\na          -      -\n") {
			t.Errorf("%v\n%s", err, out)
		}
	}
	for _, pod := range []string{"a", "b"} {
		s.answers["PUT "+proxies+pod+":9090/proxy/v1/keys"] = forbids
	}
	fails(t, o, reset, `enforcer a: pods "a:9090" is forbidden`)
	fails(t, o, reset, "config/rbac/users.yaml has the required roles")
}

// With exact sharing, the owner knows the count. The counts of other enforcers can be old.
func TestKeysShowsTheOwnersCount(t *testing.T) {
	counter := func(node, left string) string {
		return `{"node": "` + node + `", "namespace": "shop", "policy": "web", "limit": "l", "key": ["alice"], "keptBy": "b",
			"rate": {"requests": 20, "per": "24h", "burst": 20}, "remaining": ` + left + `, "resetAfter": "1h"}`
	}
	s := serve(t, map[string]string{
		"GET " + webPath: webPolicy, "GET " + poolPath: openPool, "GET " + podsPath: twoPods,
		"POST " + proxies + "a:9090/proxy/v1/keys": counter("a", "20"), "POST " + proxies + "b:9090/proxy/v1/keys": counter("b", "3"),
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	look := plugin.Keys{Policy: "web", Limit: "l", Key: []string{"alice"}}
	shows(t, o, look, `
shop/web/l ["alice"]: 20 per 24h
Enforcer b owns the count.

ENFORCER   LEFT   FULL IN
b          3      1h0m0s
`)
	s.answers["POST "+proxies+"b:9090/proxy/v1/keys"] = counter("b", `3, "lent": 5`)
	if out, err := run(t, o, look); err != nil || !strings.Contains(out, "Enforcer b owns the count. It has lent 5 more tokens to other enforcers.\n") {
		t.Errorf("%v\n%s", err, out)
	}
	s.answers["POST "+proxies+"b:9090/proxy/v1/keys"] = "503 no endpoints"
	out, err := run(t, o, look)
	if want := "Enforcer b owns the count, but did not answer. The others may have an old count or none.\n\nENFORCER   LEFT   FULL IN\na          20"; err == nil || !strings.Contains(out, want) {
		t.Errorf("without the owner: %v\n%s", err, out)
	}

	only := serve(t, map[string]string{
		"GET /v1/state": `{"node": "a", "policies": [{"namespace": "shop", "name": "web"}]}`, "POST /v1/keys": counter("a", "20"),
	})
	out, err = run(t, plugin.Options{Enforcers: []string{only.URL}}, look)
	if want := "Enforcer b owns the count, so add its URL with --enforcer. The others"; err != nil || !strings.Contains(out, want) {
		t.Errorf("with the URL of another enforcer only: %v\n%s", err, out)
	}
}

// With a record, each enforcer has the balance, so it does not matter whether the owner answers.
func TestKeysShowsTheBalance(t *testing.T) {
	answers := func(balance string) map[string]string {
		return map[string]string{
			"GET /v1/state": `{"node": "a", "policies": [{"namespace": "shop", "name": "web"}]}`,
			"POST /v1/keys": `{"node": "a", "namespace": "shop", "policy": "web", "limit": "l", "key": ["alice"],
				"rate": {"requests": 20, "per": "24h", "burst": 20}, "remaining": 3, "resetAfter": "1h", ` + balance + `}`,
		}
	}
	look := plugin.Keys{Policy: "web", Limit: "l", Key: []string{"alice"}}
	shows(t, plugin.Options{Enforcers: []string{serve(t, answers(`"keptBy": "b", "balance": {"used": 12, "held": 5, "left": 3}`)).URL}}, look, `
shop/web/l ["alice"]: 20 per 24h

ENFORCER   LEFT   FULL IN   USED   HELD   BALANCE
a          3      1h0m0s    12     5      recorded
`)
	shows(t, plugin.Options{Enforcers: []string{serve(t, answers(`"balance": {"used": 17, "left": 3, "approximate": true}`)).URL}}, look, `
shop/web/l ["alice"]: 20 per 24h

ENFORCER   LEFT   FULL IN   USED   HELD   BALANCE
a          3      1h0m0s    17     -      approximate
`)
	slots := answers(`"rate": {"inFlight": true}, "resetAfter": "", "keptBy": "b", "balance": {"used": 17, "left": 3}`)
	if out, err := run(t, plugin.Options{Enforcers: []string{serve(t, slots).URL}}, look); err != nil || !strings.HasSuffix(out, "17     -      exact\n") {
		t.Errorf("slots: %v\n%s", err, out)
	}
}

func TestKeysSaysThatAKeyHasNoRecord(t *testing.T) {
	options := func(rest string) plugin.Options {
		return plugin.Options{Enforcers: []string{serve(t, map[string]string{
			"GET /v1/state": `{"node": "a", "policies": [{"namespace": "shop", "name": "api"}]}`,
			"POST /v1/keys": `{"node": "a", "namespace": "shop", "policy": "api", "limit": "monthly", "key": ["carol"], "byRequest": true,
				"rate": {"requests": 100, "per": "Month", "burst": 100}, "remaining": 100, ` + rest + `}`,
		}).URL}}
	}
	look := plugin.Keys{Policy: "api", Limit: "monthly", Key: []string{"carol"}}
	shows(t, options(`"keyFrom": ["row['org']"], "balance": {"left": 100}`), look, `
shop/api/monthly ["carol"]: 100 per Month, unless its requests select another plan: kubectl sluice explain shows that
No record of current usage exists for this key. If you expected one, check that --key has the value of row['org']. kubectl sluice explain shows it for a request.

ENFORCER   LEFT   FULL IN   USED   HELD   BALANCE
a          100    -         0      0      recorded
`)
	for rest, want := range map[string]bool{
		`"balance": {}`:                                        true,
		`"balance": {"used": 1}`:                               false,
		`"balance": {"held": 1}`:                               false,
		`"balance": {"approximate": true}`:                     false,
		`"balance": {}, "bannedUntil": "2030-01-01T00:00:00Z"`: false,
		`"balance": {}, "credits": {"balance": {"used": 1}}`:   false,
		`"balance": {}, "rate": {"inFlight": true}`:            false,
	} {
		if out, err := run(t, options(rest), look); err != nil || strings.Contains(out, "No record") != want {
			t.Errorf("%s: %v\n%s", rest, err, out)
		}
	}
}
