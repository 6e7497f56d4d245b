package plugin_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/plugin"
)

// searchConsole returns the clients that the console finds for a text.
func searchConsole(t *testing.T, e *enforcertest.Enforcer, text string) []inspect.RecentClient {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+e.Addresses().Admin+"/v1/figures", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(inspect.SearchHeader, url.PathEscape(text))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var figures struct{ Found inspect.Recent }
	if err := json.NewDecoder(resp.Body).Decode(&figures); err != nil {
		t.Fatal(err)
	}
	return figures.Found.Clients
}

// standings describes clients, without those that are shown only for their denials.
func standings(clients []inspect.RecentClient) string {
	var all []string
	for _, c := range clients {
		text := fmt.Sprintf("%s%v %d of %d", c.Policy, c.PlainKey, c.Used, c.Quota)
		if c.Credits > 0 {
			text += fmt.Sprintf(" and %d credits", c.Credits)
		}
		if c.UsedUp {
			text += " until " + c.UsedUpUntil.Format(time.DateTime)
		}
		if c.Quota > 0 || c.UsedUp {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

func monthly(name, fields string) string {
	return fmt.Sprintf(`---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %s, namespace: shop}
spec: {limits: [{name: l, key: ["jwt['sub'].lowerAscii()"], algorithm: FixedWindow, rate: {requests: 2, per: Month}, %s}]}
`, name, fields)
}

func TestTheConsoleFindsAUsedUpQuotaForAsLongAsItLasts(t *testing.T) {
	const hidden, named = "web[] 2 of 2 until 2026-07-01 00:00:00", "named[acme corp] 2 of 2 until 2026-07-01 00:00:00"
	for _, sharing := range []string{"sharing: Gossip", "sharing: Exact"} {
		enforcertest.InMemory(t, func(t *testing.T) {
			policies := enforcertest.PolicyFile(t, monthly("web", sharing)+monthly("named", "keyVisibility: Plain, "+sharing))
			pool := enforcertest.StartPool(t, 3, enforcer.Options{Policies: policies})
			for range 3 {
				visitor{name: "alice"}.admitted(t, pool[1], "web")
				visitor{name: "Acme Corp"}.admitted(t, pool[1], "named")
			}
			time.Sleep(20 * time.Minute) // longer than a denial is remembered
			if got := standings(deniedInConsole(t, pool[0])); !strings.Contains(got, hidden) || !strings.Contains(got, named) {
				t.Errorf("%s: the console lists %s", sharing, got)
			}
			mustPrint(t, asking(pool...), plugin.Top{Interval: plugin.MinInterval, Once: true}, "quota used up until 2026-07-01 00:00:00 UTC")
			finds := func(searches map[string]string) {
				t.Helper()
				for text, want := range searches {
					if got := standings(searchConsole(t, pool[0], text)); got != want {
						t.Errorf("%s: %q finds %q, want %q", sharing, text, got, want)
					}
				}
			}
			hash := clientname.Of("alice").String()
			finds(map[string]string{"alice": hidden, "alic": "", "'" + hash + "'": hidden, hash[:9]: hidden, "CORP": named, "acme named": named, "acme web": "", "bob": ""})

			pool[1].Stop() // the only one that has seen the clients
			time.Sleep(10 * time.Second)
			finds(map[string]string{"Alice": hidden, "shop/web alice": hidden, " Acme Corp ": named, "corp": ""})
			mustPrint(t, asking(pool[0], pool[2]), resetOf("alice"), "The reset removed a usage of 2")
			finds(map[string]string{"alice": ""})
		})
	}
}

func TestTheConsoleSeesWhatLetsACustomerInAgain(t *testing.T) {
	const policy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  table: {name: customers, key: "jwt['sub']"}
  limits:
  - name: l
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 9, per: Month, from: {requests: "int(row['quota'])"}}
    credits: {bought: "int(row['bought'])"}
`
	const usedUp = "web[] 2 of 2 until 2026-07-01 00:00:00"
	for name, c := range map[string]struct{ row, want string }{
		"a top-up":      {"alice,acme,2,6", "web[] 2 of 2 and 5 credits"},
		"a larger plan": {"alice,acme,4,1", "web[] 2 of 4"},
		"a reset":       {"", "web[] 0 of 2"},
	} {
		t.Run(name, func(t *testing.T) {
			table := filepath.Join(t.TempDir(), "customers.csv")
			setRow := func(row string) {
				if err := os.WriteFile(table, []byte("key,org,quota,bought\n"+row+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			setRow("alice,acme,2,1")
			enforcertest.InMemory(t, func(t *testing.T) {
				e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, policy), Tables: []string{"customers=" + table}, Storage: t.TempDir()})
				for range 4 {
					visitor{name: "alice"}.admitted(t, e, "web")
				}
				if listed, found := standings(deniedInConsole(t, e)), standings(searchConsole(t, e, "acme")); listed != usedUp || found != usedUp {
					t.Errorf("the console lists %q, and finds %q", listed, found)
				}
				if c.row == "" {
					mustPrint(t, asking(e), resetOf("acme"), "The reset removed")
				} else {
					setRow(c.row)
				}
				time.Sleep(15 * time.Second)
				if listed, found := standings(deniedInConsole(t, e)), standings(searchConsole(t, e, "acme")); listed != "" || found != c.want {
					t.Errorf("afterwards, it lists %q, and finds %q; want none and %q", listed, found, c.want)
				}
			})
		})
	}
}

func TestTopMarksATrial(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, monthly("web", "mode: Shadow"))})
		for range 3 {
			visitor{name: "alice"}.admitted(t, e, "web")
		}
		mustPrint(t, asking(e), plugin.Top{Interval: plugin.MinInterval, Once: true}, "idle (Shadow)", "1           would be denied (Shadow)")
	})
}

func TestWhatATypedValueFinds(t *testing.T) {
	const policy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  table: {name: customers, key: "jwt['sub']"}
  limits:
  - {name: monthly, key: ["row['org']"], keyVisibility: Plain, algorithm: FixedWindow, rate: {requests: 9, per: Month, from: {requests: "int(row['quota'])"}}}
  - {name: pair, key: ["row['org']", "'x' + string(size(request.path) * 0)"], algorithm: FixedWindow, rate: {requests: 5, per: Day}}
  - {name: closed, when: ["request.path == '/old'"], key: [request.host], rate: {requests: 1, per: 1s}, overrides: [{key: ["*"], deny: true}]}
  - {name: token, key: ["'Bearer ' + jwt['sub'] + ('authorization' in request.headers ? '!' : '')"], algorithm: FixedWindow, rate: {requests: 5, per: Day}}
`
	table := filepath.Join(t.TempDir(), "customers.csv")
	if err := os.WriteFile(table, []byte("key,org,quota\nalice,Acme Corp,2\nfrank,suspended,0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	enforcertest.InMemory(t, func(t *testing.T) {
		e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, policy), Tables: []string{"customers=" + table}, Storage: t.TempDir()})
		visitor{name: "alice"}.admitted(t, e, "web")
		for text, want := range map[string]string{
			"alice":             "monthly[Acme Corp] token[]",
			"Acme Corp monthly": "monthly[Acme Corp]",
			"alice x0":          "pair[]",
			"suspended":         "monthly[suspended] is shut out",
			"frank":             "monthly[suspended] is shut out",
			"nobody":            "",
		} {
			var got []string
			for _, c := range searchConsole(t, e, text) {
				got = append(got, fmt.Sprint(c.Limit, c.PlainKey))
				if c.IsShutOut() {
					got = append(got, "is shut out")
				}
			}
			if !slices.Equal(slices.Sorted(strings.FieldsSeq(strings.Join(got, " "))), slices.Sorted(strings.FieldsSeq(want))) {
				t.Errorf("%q finds %q, want %q", text, got, want)
			}
		}
	})
}

func TestTheConsoleCountsTheClientsThatItsListLacks(t *testing.T) {
	r := &inspect.Recent{Bans: []inspect.BanCount{{Count: 5}}}
	for range 3 {
		r.Clients = append(r.Clients, inspect.RecentClient{BannedUntil: time.Unix(1, 0)}, inspect.RecentClient{Standing: inspect.Standing{UsedUp: true}})
	}
	if l := r.List(2); len(l.Clients) != 4 || l.MoreBans != 2 || l.ShutOut != 8 {
		t.Errorf("%d are listed, %d bans have no name, and %d are shut out; want 4, 2 and 8", len(l.Clients), l.MoreBans, l.ShutOut)
	}
}

func TestTopShowsTheBanOfATrial(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := enforcertest.Start(t, enforcer.Options{Policies: enforcertest.PolicyFile(t, monthly("web", "mode: Shadow, ban: 1h"))})
		for range 3 {
			visitor{name: "alice"}.admitted(t, e, "web")
		}
		mustPrint(t, asking(e), plugin.Top{Interval: plugin.MinInterval, Once: true}, "would be banned until")
		keys := resetOf("alice")
		keys.Reset = false
		mustPrint(t, asking(e), keys, "The limit is in mode Shadow")
	})
}

func TestASearchFindsKeysWithSeveralParts(t *testing.T) {
	const policy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  table: {name: customers, key: "jwt['sub']"}
  limits:
  - name: l
    key: ["{'alice': 'Big Model', 'bob': '', 'carol': 'opus'}[jwt['sub']]", "row['org']"]
    keyVisibility: Plain
    algorithm: FixedWindow
    rate: {requests: 9, per: Month, from: {requests: "int(row['quota'])"}}
  - {name: hidden, key: ["row['org']", "jwt['sub'] == 'alice' ? 'Big Model' : 'small'"], algorithm: FixedWindow, rate: {requests: 1, per: Month}}
`
	table := filepath.Join(t.TempDir(), "customers.csv")
	if err := os.WriteFile(table, []byte("key,org,quota\nalice,Acme Corp,1\nbob,globex,1\ncarol,initech,1\ndave,idle,1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := enforcertest.StartPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, policy), Tables: []string{"customers=" + table}})
		for _, name := range []string{"alice", "alice", "bob", "bob", "carol", "carol"} {
			visitor{name: name}.admitted(t, pool[1], "web")
		}
		finds := func(searches map[string]string) {
			t.Helper()
			for text, want := range searches {
				var got []string
				for _, c := range searchConsole(t, pool[0], text) {
					if c.UsedUp && c.Limit == "l" {
						got = append(got, strings.Join(c.PlainKey, "/"))
					}
				}
				if strings.Join(got, ", ") != want {
					t.Errorf("%q finds %q, want %q", text, got, want)
				}
			}
		}
		finds(map[string]string{"alice": "Big Model/Acme Corp", "carol": "opus/initech", "dave": "", "alice opus": ""})

		for text, want := range map[string]int{"Acme Corp hidden": 1, "hidden Big Model": 1, "Corp Acme hidden": 0, "Acme hidden": 0} {
			if got := searchConsole(t, pool[0], text); len(got) != want {
				t.Errorf("%q finds %v, want %d clients", text, got, want)
			}
		}

		pool[1].Stop() // the only one that has seen the clients
		time.Sleep(10 * time.Second)
		finds(map[string]string{
			"alice Big Model": "Big Model/Acme Corp", `"Big Model" alice`: "Big Model/Acme Corp", "Big Model Acme Corp": "Big Model/Acme Corp",
			"bob": "/globex", "globex": "/globex", "opus carol": "opus/initech", "carol opus web": "opus/initech",
			"alice Big": "", "alice opus": "", "dave": "",
		})
	})
}
