package plugin_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	policyfiles "github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/plugin"
)

// visitor is a client with a value for everything that the keys of the cookbook read.
type visitor struct {
	name, address string
	anonymous     bool
}

func (v visitor) host() string { return v.name + ".Example.com:8443" }

// admitted sends one request to the domain of a policy.
func (v visitor) admitted(t *testing.T, e *enforcertest.Enforcer, policy string) bool {
	t.Helper()
	sub := v.name
	if v.anonymous {
		sub = ""
	}
	body := fmt.Sprintf(`{"source": {"address": %[2]q}, "host": %[3]q, "path": "/v1/items/%[1]s", "route": {"rule": %[1]q},
		"headers": {"x-work": %[1]q, "x-api-key": %[1]q, "cookie": "session=%[1]s"}, "json": {"model": "any"},
		"jwt": {"sub": %[4]q, "account": %[1]q, "app": %[1]q, "store": %[1]q, "mode": %[1]q, "org": %[1]q, "project": %[1]q},
		"descriptors": [{"entries": [{"key": "app", "value": %[1]q}, {"key": "name", "value": %[1]q}, {"key": "registered_domain", "value": %[1]q}]}]}`,
		v.name, v.address, v.host(), sub)
	resp, err := http.Post("http://"+e.Addresses().HTTP+"/v1/check/shop."+policy, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusTooManyRequests {
		t.Fatalf("%s answers %s", policy, resp.Status)
	}
	return resp.StatusCode == http.StatusOK
}

// values returns what a user would type for each part of a key.
func (v visitor) values(key []string) (all []string) {
	for _, part := range key {
		switch {
		case strings.HasPrefix(part, "source.address"), v.anonymous:
			all = append(all, v.address)
		case part == "request.host":
			all = append(all, v.host())
		case strings.Contains(part, "'other'"):
			all = append(all, "other")
		default:
			all = append(all, v.name)
		}
	}
	return all
}

// oneADay returns a policy whose limit l has a key and further fields.
func oneADay(name string, key []string, fields string) string {
	return fmt.Sprintf(`---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %s, namespace: shop}
spec: {limits: [{name: l, key: %s, rate: {requests: 1, per: 24h}, %s}]}
`, name, yamlList(key), fields)
}

func yamlList(texts []string) []byte {
	list, _ := json.Marshal(texts)
	return list
}

func asking(pool ...*enforcertest.Enforcer) (o plugin.Options) {
	for _, e := range pool {
		o.Enforcers = append(o.Enforcers, "http://"+e.Addresses().Admin)
	}
	return o
}

// prints returns an error unless a command succeeds with all texts in its output.
func prints(t *testing.T, o plugin.Options, c plugin.Command, texts ...string) error {
	t.Helper()
	out, err := run(t, o, c)
	if err == nil && slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		return fmt.Errorf("%+v lacks one of %q:\n%s", c, texts, out)
	}
	return err
}

func mustPrint(t *testing.T, o plugin.Options, c plugin.Command, texts ...string) {
	t.Helper()
	if err := prints(t, o, c, texts...); err != nil {
		t.Fatal(err)
	}
}

func resetOf(key ...string) plugin.Keys {
	return plugin.Keys{Policy: "web", Limit: "l", Key: key, Reset: true}
}

func deniedInConsole(t *testing.T, e *enforcertest.Enforcer) []inspect.RecentClient {
	t.Helper()
	resp, err := http.Get("http://" + e.Addresses().Admin + "/v1/figures")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var figures struct{ Denied inspect.Recent }
	if err := json.NewDecoder(resp.Body).Decode(&figures); err != nil {
		t.Fatal(err)
	}
	return figures.Denied.Clients
}

func keysOfCookbook(t *testing.T) (keys [][]string) {
	t.Helper()
	paths, _ := filepath.Glob("../config/cookbook/*.yaml")
	for _, path := range paths {
		s, err := policyfiles.Load(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range s.Document.Policies {
			for _, l := range p.Limits {
				if len(l.Key) > 0 {
					keys = append(keys, l.Key)
				}
			}
		}
	}
	if len(keys) == 0 {
		t.Fatal("the cookbook has no keys")
	}
	slices.SortFunc(keys, slices.Compare)
	return slices.CompactFunc(keys, slices.Equal)
}

// visitorsOf draws clients with public and private addresses of both families. No two share a name or a network.
func visitorsOf(key []string, seed int) (all []visitor) {
	mayBeAnonymous := strings.Contains(key[0], ": source.address")
	for i, network := range []string{"2001:db8:1::", "2001:db8:2::", "fd00:1::", "203.0.113.0", "10.0.0.0"} {
		address := netip.MustParseAddr(network).AsSlice()
		address[len(address)-1] = rapid.ByteMin(1).Example(seed + i)
		parsed, _ := netip.AddrFromSlice(address)
		name := fmt.Sprint(rapid.StringMatching(`[A-Z][a-zA-Z0-9-]{0,20}`).Example(seed+i), i)
		all = append(all, visitor{name, strings.ToUpper(parsed.StringExpanded()), mayBeAnonymous && i != 1})
	}
	return all
}

func TestEachNameOfAClientResetsAndBlocksOnlyThatClient(t *testing.T) {
	keys := append(keysOfCookbook(t), []string{"jwt['sub'].lowerAscii()"}, []string{"sha256(jwt['sub'])"}, []string{"source.address.network(24, 64)"})
	for seed, key := range keys {
		t.Run(strings.Join(key, ","), func(t *testing.T) {
			visitors := visitorsOf(key, 10*seed)
			enforcertest.InMemory(t, func(t *testing.T) { checkNames(t, key, visitors) })
		})
	}
}

func checkNames(t *testing.T, key []string, visitors []visitor) {
	t.Helper()
	e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, oneADay("web", key, ""))})
	for i, v := range visitors {
		for range 1 + len(visitors) - i { // so the console lists them in this order
			v.admitted(t, e, "web")
		}
	}
	shown := deniedInConsole(t, e)
	if len(shown) != len(visitors) {
		t.Fatalf("the console shows %+v: give visitor the values that this key reads", shown)
	}
	var blocks strings.Builder
	blocked := map[string]visitor{}
	for i, v := range visitors {
		for _, name := range [][]string{v.values(key), shown[i].Hashes, shown[i].Key} {
			mustPrint(t, asking(e), resetOf(name...), "The reset removed a usage of 1.")
			for _, other := range visitors {
				if got := other.admitted(t, e, "web"); got != (other == v) {
					t.Fatalf("after a reset of %q, %v is admitted: %v", name, other, got)
				}
			}
		}
		for _, name := range [][]string{v.values(key), shown[i].Hashes} {
			policy := fmt.Sprint("block-", len(blocked))
			blocked[policy] = v
			blocks.WriteString(oneADay(policy, key, fmt.Sprintf("overrides: [{key: %s, deny: true}]", yamlList(name))))
		}
	}
	e.Stop()
	e = enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, blocks.String())}) // with another hash seed
	for policy, v := range blocked {
		for _, other := range visitors {
			if got := other.admitted(t, e, policy); got == (other == v) {
				t.Errorf("%s blocks %v, and %v is admitted: %v", policy, v, other, got)
			}
		}
	}
}

// Only a guest has seen the client, and its last request was admitted.
func TestABanIsListedAndLiftedByItsHash(t *testing.T) {
	for _, fields := range []string{"sharing: Gossip", "sharing: Exact, overrides: [{key: [alice], rate: {requests: 1, per: 12h}}]"} {
		enforcertest.InMemory(t, func(t *testing.T) {
			pool := enforcertest.StartPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, oneADay("web", []string{"jwt['sub']"}, "cost: '1', ban: 1h, "+fields))})
			guest := enforcertest.Start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: pool[0].Options.Peers})
			o := asking(pool...)
			alice := visitor{name: "alice", address: "192.0.2.1"}
			const hash = "#2bd806c97f0e00af"
			top := plugin.Top{Interval: plugin.MinInterval, Once: true}
			alice.admitted(t, guest, "web")
			enforcertest.Soon(t, "the ban in top", func() error { return prints(t, o, top, "banned until 2026-06-17 10:0", "'"+hash+"'") })
			out, _ := run(t, o, top)
			if shown := deniedInConsole(t, pool[0]); len(shown) != 1 || strings.Contains(out+fmt.Sprint(shown), "alice") || strings.Contains(out, "more ban") {
				t.Errorf("the console shows %+v, and top:\n%s", shown, out)
			}
			mustPrint(t, o, plugin.Keys{Policy: "web", Limit: "l", Key: []string{"alice"}}, "The client is banned until 2026-06-17 10:0")
			mustPrint(t, o, resetOf("alicia"), "Nothing to reset")
			mustPrint(t, o, resetOf(hash), "The reset removed a usage of 1 and a ban until 2026-06-17 10:0")
			enforcertest.Soon(t, "the end of the ban", func() error {
				if !alice.admitted(t, guest, "web") {
					return fmt.Errorf("%s is denied", alice.name)
				}
				return nil
			})
		})
	}
}

func TestKeysNeverGuessesAClient(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, oneADay("web", []string{"jwt['sub']"}, "keyVisibility: Plain"))})
		const twin, otherTwin, shared = "user-32057", "user-20491", "#d977d49a"
		long := clientname.Of(twin).String()
		for _, name := range []string{twin, twin, otherTwin, otherTwin, long, long, "#ff00ff00"} {
			visitor{name: name}.admitted(t, e, "web")
		}
		o := asking(e)
		mustPrint(t, o, plugin.Top{Interval: plugin.MinInterval, Once: true}, "'"+long+"'   "+twin, clientname.Of(long).String()+"'   -")
		fails(t, o, resetOf(shared), "several clients match")
		mustPrint(t, o, resetOf("#12345678"), "Nothing to reset")
		mustPrint(t, o, resetOf("#ff00ff00"), "The reset removed")
		mustPrint(t, o, resetOf(long), "The reset removed")
		for name, want := range map[string]bool{twin: true, otherTwin: false, long: false, "#ff00ff00": true} {
			if got := (visitor{name: name}).admitted(t, e, "web"); got != want {
				t.Errorf("%s is admitted: %v", name, got)
			}
		}
	})
}
