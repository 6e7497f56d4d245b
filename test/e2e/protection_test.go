package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// tokenHeader has the token of a ServiceAccount in calls of enforcers.
const tokenHeader = "Sluice-Token"

// newToken returns a token of a ServiceAccount for an audience.
func newToken(ctx context.Context, namespace, account, audience string) (string, error) {
	out, err := command(ctx, "", "kubectl", "create", "token", account, "-n", namespace, "--audience", audience)
	return strings.TrimSpace(out), err
}

// observer has the last token of the ServiceAccount sluice-observer. A new installation does not accept it.
var observer struct {
	sync.Mutex
	token string
}

// getAsObserver gets a path of an enforcer's admin port. It creates a token if the enforcer asks for one.
func getAsObserver(ctx context.Context, pod *corev1.Pod, path string) (answer string, err error) {
	observer.Lock()
	defer observer.Unlock()
	get := func() (int, string) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return send(ctx, http.MethodGet, adminURL(pod)+path, "", tokenHeader, observer.token)
	}
	code, answer := get()
	if code == http.StatusUnauthorized {
		if observer.token, err = newToken(ctx, system, "sluice-observer", "sluice-admin"); err != nil {
			return "", err
		}
		code, answer = get()
	}
	if code != http.StatusOK {
		return "", fmt.Errorf("GET %s of %s: status %d: %s", path, pod.Name, code, answer)
	}
	return answer, nil
}

func adminURL(pod *corev1.Pod) string {
	return "http://" + net.JoinHostPort(pod.Status.PodIP, adminPort)
}

func (c *cluster) anEnforcer(t *testing.T) *corev1.Pod {
	t.Helper()
	pods, err := c.pods(t.Context(), pool)
	if err != nil || len(pods) == 0 {
		t.Fatalf("the pool has no enforcer (%v)", err)
	}
	return &pods[0]
}

// wantAnswer checks the status code of a call.
func wantAnswer(t *testing.T, want int, method, url, body string, headers ...string) {
	t.Helper()
	if code, answer := send(t.Context(), method, url, body, headers...); code != want {
		t.Errorf("%s %s %s: status %d, want %d: %s", method, url, body, code, want, answer)
	}
}

// checkBaseline makes the calls that the README's installation refuses to a pod without a token.
func (c *cluster) checkBaseline(t *testing.T) {
	const client = `{"namespace": "shop", "policy": "storefront", "limit": "per-client", "key": ["alice"]}`
	admin := adminURL(c.anEnforcer(t))
	wantAnswer(t, http.StatusForbidden, http.MethodPost, c.mustServiceURL(t)+"/v1/check/storefront", `{"headers": {"x-api-key": "alice"}, "cost": -100}`)
	wantAnswer(t, http.StatusUnauthorized, http.MethodPut, admin+"/v1/keys", client)
	wantAnswer(t, http.StatusUnauthorized, http.MethodPost, admin+"/v1/keys", client)
	wantAnswer(t, http.StatusUnauthorized, http.MethodGet, admin+"/v1/state", "")
	wantAnswer(t, http.StatusUnauthorized, http.MethodGet, admin+"/v1/requests", "")
	if refused := c.metric(t, "sluice_limit_refunds_total", `outcome="refused"`); refused != 1 {
		t.Errorf("the metric has %.0f refused refunds, want 1", refused)
	}
	c.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: other}}\n---\n"+
		"{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: squatter, namespace: other}, "+
		"spec: {domain: shop.orders, limits: [{name: all, rate: {requests: 5, per: 1s}}]}}")
	defer c.remove(t, "rlp/squatter", "-n", "other")
	expect(t, "DomainConflict", "get rlp squatter -n other -o jsonpath={.status.conditions[?(@.type=='Accepted')].reason}")
	expect(t, "Baseline", "get epool default -n sluice-system -o jsonpath={.status.conditions[?(@.type=='Protected')].reason}")
}

// protect sets the protection of the pool, and waits for the rollout.
func (c *cluster) protect(t *testing.T, level string) {
	t.Helper()
	c.patch(t, "epool/default", system, `{"spec": {"protection": "`+level+`"}}`)
	shell(t, "kubectl wait --for=condition=Ready epool/default -n sluice-system --timeout=3m")
	expect(t, level, "get epool default -n sluice-system -o jsonpath={.status.conditions[?(@.type=='Protected')].reason}")
	if err := c.awaitSettled(t.Context(), poolSize); err != nil {
		t.Fatal(err)
	}
}

// checkRestricted charges a client of the namespace shop with the token of that namespace, of another one, and without any.
func (c *cluster) checkRestricted(t *testing.T) {
	c.protect(t, "Restricted")
	own, err := newToken(t.Context(), "shop", "default", "sluice")
	other, otherErr := newToken(t.Context(), "other", "default", "sluice")
	if err = errors.Join(err, otherErr); err != nil {
		t.Fatal(err)
	}
	url := c.mustServiceURL(t) + "/v1/check/storefront"
	body := `{"headers": {"x-api-key": "carol"}, "cost": 10}`
	wantAnswer(t, http.StatusUnauthorized, http.MethodPost, url, body)
	wantAnswer(t, http.StatusForbidden, http.MethodPost, url, body, tokenHeader, other)
	wantAnswer(t, http.StatusOK, http.MethodPost, url, body, tokenHeader, own)
	ask(t, "")
}

// lockOutGuest runs a guest on this machine, which never gets another key. Then it removes the guest's namespace from the pool.
func (c *cluster) lockOutGuest(t *testing.T) {
	const name, host = "edge-envoy", "198.18.255.1"
	shell(t, "kubectl create namespace edge && kubectl apply -f config/guests/keys.yaml")
	c.patch(t, "epool/default", system, `{"spec": {"guests": [{"namespace": "edge"}]}}`)
	const getKeys = "kubectl get secret sluice-gossip-keys -n edge -o jsonpath={.data.keys}"
	file := filepath.Join(t.TempDir(), "keys")
	if err := await(t.Context(), "the guest's key", func() error {
		out, err := command(t.Context(), "", "bash", "-c", getKeys)
		keys, _ := base64.StdEncoding.DecodeString(out)
		if err != nil || len(keys) == 0 {
			return errors.Join(err, errors.New("its Secret is empty"))
		}
		return os.WriteFile(file, keys, 0o600)
	}); err != nil {
		t.Fatal(err)
	}
	background(t, func(p *program.Program) error { return p.Ready("http://127.0.0.1:19190/readyz") }, root+"/bin/enforcer",
		"--policies-from-peers", "--node-name", name, "--gossip-key-file", file, "--gossip-listen", host+":17946", "--admin-listen", "127.0.0.1:19190",
		"--http-listen", "off", "--rls-listen", "off", "--peers", strings.Join(c.ready.hosts(), ":7946,")+":7946")
	expect(t, name, "sluice members")

	c.patch(t, "epool/default", system, `{"spec": {"guests": null}}`)
	expect(t, "GuestRemoved", "get epool default -n sluice-system -o jsonpath={.status.conditions[?(@.type=='RotatingKey')].reason}")
	if keys := shell(t, getKeys); keys != "" {
		t.Error("the removed namespace still has a key")
	}
	const rotationTime = 8 * time.Minute // until all enforcers have dropped the old key
	const pause = 20 * time.Second
	_, err := wait.Within(t.Context(), "the removed guest to leave", rotationTime, func() error {
		if strings.Contains(shell(t, "kubectl sluice members"), name) {
			return errors.Join(errors.New("it is still a member"), sleep(t.Context(), pause))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.awaitSettled(t.Context(), poolSize); err != nil {
		t.Error(err)
	}
}
