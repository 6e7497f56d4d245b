package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

// surprises are things that operators do or overlook. Each case reads the condition, the event or
// the metric that tells them. recovery_test.go deletes things, and installation_test.go changes how
// Sluice is installed.
var surprises = []struct {
	name string
	test func(t *testing.T, c *cluster)
}{
	{"a deleted pool returns", func(t *testing.T, _ *cluster) { // recovery_test.go deleted it
		awaitEvent(t, system, "Created", "EnforcerPool default did not exist, so the manager created it")
	}},
	{"a trial", trial},
	{"a misspelt domain", misspeltDomain},
	{"a policy moves, and a pool excludes its namespace", policiesStop},
	{"a domain that another namespace wants", func(t *testing.T, c *cluster) {
		c.apply(t, "{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: owned, namespace: sluice-system}, "+
			"spec: {replicas: 0, domains: [{name: reserved, namespace: elsewhere}]}}\n---\n"+
			"{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: takeover, namespace: shop}, "+
			"spec: {poolRef: {name: owned}, domain: reserved, limits: [{name: all, rate: {requests: 5, per: 1s}}]}}")
		defer c.remove(t, "epool/owned", "-n", system)
		defer c.remove(t, "rlp/takeover", "-n", "shop")
		expect(t, `belongs to namespace elsewhere, by the entry "reserved" in spec.domains`, "get rlp takeover -n shop -o jsonpath={.status.conditions[?(@.reason=='DomainConflict')].message}")
	}},
	{"an override for a network", func(t *testing.T, c *cluster) { // this machine and all nodes are in the network
		c.apply(t, "{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: network, namespace: shop}, spec: {domain: network, limits: ["+
			"{name: all, key: [source.address], rate: {requests: 1000, per: 24h}, overrides: [{key: [198.18.0.0/15], rate: {requests: 5, per: 24h}}]}]}}")
		defer c.remove(t, "rlp/network", "-n", "shop")
		if err := c.awaitDenied(t.Context(), "network", "anyone"); err != nil {
			t.Error(err)
		}
	}},
	{"a call with three limits", func(t *testing.T, c *cluster) {
		const calls = 20
		c.apply(t, "{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: three, namespace: shop}, spec: {domain: three, limits: ["+
			"{name: a, rate: {requests: 100, per: 1s}}, {name: b, rate: {requests: 100, per: 1s}}, {name: c, rate: {requests: 100, per: 1s}}]}}")
		defer c.remove(t, "rlp/three", "-n", "shop")
		if err := kubectl(t.Context(), "wait", "--for=condition=Ready", "rlp/three", "-n", "shop", "--timeout=90s"); err != nil {
			t.Fatal(err)
		}
		c.ask(t, "three", calls)
		if got := c.metric(t, "sluice_policy_calls_total", `policy="three"`); got != calls {
			t.Errorf("%d calls count as %.0f", calls, got)
		}
	}},
	{"kubectl sluice top in a script ends", func(t *testing.T, _ *cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := contains(ctx, "storefront", "sluice", "top", "-n", "shop"); err != nil {
			t.Error(err)
		}
	}},
	{"a pool in another namespace", func(t *testing.T, c *cluster) {
		c.apply(t, "{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: lost, namespace: shop}}")
		defer c.remove(t, "epool/lost", "-n", "shop")
		expect(t, "create it there, and delete it here", "get epool lost -n shop -o jsonpath={.status.conditions[?(@.reason=='WrongNamespace')].message}")
		awaitEvent(t, "shop", "WrongNamespace", "the manager reads only pools of namespace sluice-system")
	}},
	{"a certificate that expires soon", certificateExpires},
}

// tellOperators runs the cases above.
func (c *cluster) tellOperators(t *testing.T) {
	for _, s := range surprises {
		t.Run(s.name, func(t *testing.T) { s.test(t, c) })
	}
}

// trial sends calls beyond a limit in mode Shadow. They are admitted, and the status has the result.
func trial(t *testing.T, c *cluster) {
	if err := kubectl(t.Context(), "apply", "--server-side", "-f", "config/samples/shadow.yaml"); err != nil {
		t.Fatal(err)
	}
	defer c.remove(t, "rlp/checkout", "-n", "shop")
	if err := await(t.Context(), "the column WOULD-DENY/S", func() error {
		c.ask(t, "checkout", 20)
		out, err := command(t.Context(), "", "kubectl", "get", "rlp", "checkout", "-n", "shop", "-o", "jsonpath={.status.wouldDenyPerSecond}")
		if err == nil && (out == "" || out == "0") {
			err = fmt.Errorf("it is %q", out)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

func misspeltDomain(t *testing.T, c *cluster) {
	c.ask(t, "storefornt", 1)
	expect(t, `domain \"storefornt\" has no policy`, "logs -n sluice-system --tail=-1 -l "+pool)
	if c.metric(t, "sluice_unknown_domain_requests_total", "") < 1 {
		t.Error("sluice_unknown_domain_requests_total is 0 after a request for an unknown domain")
	}
}

// policiesStop makes a second pool lose its policies. The pool has no enforcers, because the manager
// alone reports this.
func policiesStop(t *testing.T, c *cluster) {
	const limits = ", namespace: shop}, spec: {poolRef: {name: side}, limits: [{name: all, rate: {requests: 5, per: 1s}}]}}\n---\n"
	c.apply(t, "{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: side, namespace: sluice-system}, spec: {replicas: 0}}\n---\n"+
		"{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: moves"+limits+
		"{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: stays"+limits)
	defer c.remove(t, "epool/side", "-n", system)
	defer c.remove(t, "rlp/moves", "rlp/stays", "-n", "shop")
	expect(t, "2", "get epool side -n sluice-system -o jsonpath={.status.document.policies}")

	c.patch(t, "rlp/moves", "shop", `{"spec": {"poolRef": {"name": "default"}}}`)
	expect(t, "let proxies ask the Service of pool default", "get rlp moves -n shop -o jsonpath={.status.conditions[?(@.type=='Moved')].message}")
	awaitEvent(t, "shop", "PoolChanged", "pool side no longer enforces this policy")

	c.patch(t, "epool/side", system, `{"spec": {"allowedNamespaces": {"from": "Same"}}}`)
	expect(t, "NotAllowedByPool", "get rlp stays -n shop -o jsonpath={.status.conditions[?(@.type=='Accepted')].reason}")
	awaitEvent(t, system, "PoliciesStopped", "shop/stays has the reason NotAllowedByPool")
}

// certificateExpires gives a pool a certificate with a seventh of its life left.
func certificateExpires(t *testing.T, c *cluster) {
	authority := certtest.New(t)
	end := time.Now().Add(10 * time.Minute)
	pair := authority.IssueUntil(end, "sluice-expiring."+system+".svc")
	secret, err := json.Marshal(&corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: metav1.ObjectMeta{Namespace: system, Name: "expiring"}, Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": authority.PEM},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.apply(t, string(secret)+"\n---\n"+
		"{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: expiring, namespace: sluice-system}, spec: {replicas: 1, tls: {secretName: expiring}}}")
	defer c.remove(t, "epool/expiring", "secret/expiring", "-n", system)
	awaitEvent(t, system, "CertificateExpires", "the certificate in Secret expiring ends at "+end.UTC().Format(time.RFC3339))

	if err := kubectl(t.Context(), "wait", "--for=condition=Available", "epool/expiring", "-n", system, "--timeout=90s"); err != nil {
		t.Fatal(err)
	}
	pods, err := c.pods(t.Context(), "sluice.dev/pool=expiring")
	if err != nil || len(pods) != 1 {
		t.Fatalf("%d enforcers, want 1 (%v)", len(pods), err)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: authority.Client("sluice-expiring." + system + ".svc")}}
	if got := metricOf(t, &pods[0], client, "https", "sluice_tls_certificate_expiration_timestamp_seconds", ""); int64(got) != end.Unix() {
		t.Errorf("sluice_tls_certificate_expiration_timestamp_seconds is %.0f, want %d", got, end.Unix())
	}
}

// ask sends calls that are admitted.
func (c *cluster) ask(t *testing.T, domain string, calls int) {
	t.Helper()
	url, err := c.serviceURL(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range calls {
		if code, err := get(t.Context(), url+"/v1/auth/"+domain, "alice"); code != http.StatusOK {
			t.Fatalf("a request for the domain %s gets %d (%v), want 200", domain, code, err)
		}
	}
}

// metric returns the sum of a metric over all enforcers, for the series with a label.
func (c *cluster) metric(t *testing.T, name, label string) (sum float64) {
	t.Helper()
	pods, err := c.pods(t.Context(), pool)
	if err != nil {
		t.Fatal(err)
	}
	for i := range pods {
		sum += metricOf(t, &pods[i], http.DefaultClient, "http", name, label)
	}
	return sum
}

// metricOf returns the sum of a metric's series with a label in one pod.
func metricOf(t *testing.T, pod *corev1.Pod, client *http.Client, scheme, name, label string) (sum float64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+net.JoinHostPort(pod.Status.PodIP, adminPort)+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if metric, labels, _ := strings.Cut(series, "{"); metric != name || !strings.Contains(labels, label) {
			continue
		}
		number, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += number
	}
	return sum
}

// awaitEvent waits for an event with a reason, and with a note that contains a text.
func awaitEvent(t *testing.T, namespace, reason, note string) {
	t.Helper()
	expect(t, note, "get events.events.k8s.io -n "+namespace+" -o jsonpath={.items[?(@.reason=='"+reason+"')].note}")
}

// patch changes an object like an operator.
func (c *cluster) patch(t *testing.T, object, namespace, patch string) {
	t.Helper()
	if err := kubectl(t.Context(), "patch", object, "-n", namespace, "--type=merge", "-p", patch); err != nil {
		t.Fatal(err)
	}
}

// remove deletes objects at the end of a case.
func (c *cluster) remove(t *testing.T, objects ...string) {
	t.Helper()
	if err := kubectl(context.WithoutCancel(t.Context()), append([]string{"delete", "--ignore-not-found"}, objects...)...); err != nil {
		t.Error(fmt.Errorf("clean up: %w", err))
	}
}
