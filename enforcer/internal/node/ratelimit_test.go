package node_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

// yearly is a call for a limit of 2 a year in the stored xDS files.
const yearly = `{"domain": "shop/edge/http", "descriptors": [{"entries": [
	{"key": "httproute/shop/requests/rule/0/match/0/*", "value": "httproute/shop/requests/rule/0/match/0/*"},
	{"key": "rule-1-match-0", "value": "a"}, {"key": "rule-1-match-1", "value": "rule-1-match-1"}, {"key": "rule-1-match-2", "value": "rule-1-match-2"}]}]}`

// serves waits until a call gets a status code, and a body with some texts. Without a body it sends GET.
func (r *running) serves(address, body string, code int, texts ...string) {
	r.t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""]
	enforcertest.Soon(r.t, address, func() error {
		req, _ := http.NewRequest(method, "http://"+address, strings.NewReader(body))
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		got, _ := io.ReadAll(resp.Body)
		for _, text := range append(texts, "") {
			if resp.StatusCode != code || !strings.Contains(string(got), text) {
				return fmt.Errorf("%s: %s, want %d with %q", resp.Status, got, code, text)
			}
		}
		return nil
	})
}

func TestInPlaceOfRatelimit(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 3, enforcer.Options{Ratelimit: enforcer.RatelimitOptions{XDS: startControlPlane(t), XDSNode: "envoy-ratelimit"}})
		a := pool[0]
		b := pool[1]
		c := pool[2]
		a.serves(a.HTTP+"/healthcheck", "", 200, "OK")
		a.serves(a.HTTP+"/json", "{}", 400, "Bad Request")
		a.serves(a.HTTP+"/json", yearly, 200, `"YEAR"`)
		a.serves(a.HTTP+"/json", yearly, 429, "OVER_LIMIT")
		a.serves(a.Admin+"/metrics", "", 200, `ratelimit_service_rate_limit_over_limit{domain="shop/edge/http"`, "sluice_policies_last_reload_successful 0")
		a.serves(a.Admin+"/v1/state", "", 200, "descriptor faulty: the unit is", `"limited":1`)
		a.serves(a.Admin+"/v1/figures", "", 200, "2 per 8760h")
		c.serves(c.Admin+"/v1/try", yearly, 200, `"outcome":"denied"`)
		a.serves(a.Admin+"/metrics", "", 200, "sluice_ratelimit_counts_alone 0\n")

		a.Stop()
		b.Stop()
		again := start(t, a.Options)
		again.serves(again.Admin+"/v1/try", yearly, 200, `"outcome":"denied"`)
	})
}

func TestFilesOfRatelimit(t *testing.T) {
	t.Parallel()
	const call = `{"domain": "web", "descriptors": [{"entries": [{"key": "user", "value": "alice"}]}]}`
	dir := t.TempDir()
	certs := t.TempDir()
	authority := certtest.New(t)
	pair := authority.Issue("limiter")
	for name, text := range map[string][]byte{"crt": pair.Certificate, "key": pair.Key, "ca": authority.PEM} {
		writePolicy(t, filepath.Join(certs, name), string(text))
	}
	writePolicy(t, filepath.Join(dir, "web.yaml"), "domain: web\ndescriptors: [{key: user, rate_limit: {unit: year, requests_per_unit: 0}}]")
	e := start(t, enforcer.Options{
		Ratelimit:   enforcer.RatelimitOptions{Config: dir},
		TLSCertFile: filepath.Join(certs, "crt"), TLSPrivateKeyFile: filepath.Join(certs, "key"), TLSClientCAFiles: []string{filepath.Join(certs, "ca")},
	})
	writePolicy(t, filepath.Join(dir, "web.yaml"), "domain: web\ndescriptorz: []")
	e.serves(e.Admin+"/v1/state", "", 200, "line 2: field descriptorz not found", "gossipKeys")
	e.serves(e.HTTP+"/json", call, 429)

	other := &http.Client{Transport: &http.Transport{DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 6)}}).DialContext}}
	resp, err := other.Post("http://"+e.HTTP+"/json", "", strings.NewReader(call))
	if err != nil {
		t.Skip("this system has only one loopback address:", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("a caller without a certificate gets %s", resp.Status)
	}
}

func TestPoliciesAnswerInJSON(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(5))
		e := start(t, enforcer.Options{Policies: path})
		e.serves(e.HTTP+"/json", `{"domain": "web", "hitsAddend": 3, "descriptors": [{"entries": [{"key": "tenant", "value": "a"}]}]}`, 429, "per-tenant")
	})
}

func TestHitCountsAndRefundsSurviveTheEndOfAllReplicas(t *testing.T) {
	const call = `{"domain": "web", "descriptors": [{"entries": [{"key": "user", "value": "alice"}], "hitsAddend": %d, "isNegativeHits": %t}]}`
	enforcertest.InMemory(t, func(t *testing.T) {
		config := t.TempDir()
		writePolicy(t, filepath.Join(config, "web.yaml"), "domain: web\ndescriptors: [{key: user, rate_limit: {unit: year, requests_per_unit: 100}}]")
		pool := startPool(t, 3, enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: config}, Storage: t.TempDir(), StorageIsDefault: true})
		pool[0].serves(pool[0].HTTP+"/json", fmt.Sprintf(call, 50, false), 200, `"limitRemaining":50,`)
		pool[0].Stop() // its folder misses the refund
		pool[1].serves(pool[1].HTTP+"/json", fmt.Sprintf(call, 23, true), 200, `"limitRemaining":73,`)
		restartAll(t, pool, false)
		for _, e := range pool {
			e.serves(e.HTTP+"/json", fmt.Sprintf(call, 0, false), 200, `"limitRemaining":73,`)
		}
	})
}
