package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

const (
	// modelTime is how long a model call takes: far longer than an enforcer without calls needs to stop.
	modelTime = 15 * time.Second

	// modelInterval is the time between two calls of a team, so that each enforcer always has some of them open.
	modelInterval = time.Second

	// These describe each call. The prices are those of claude-sonnet-* in the recipe.
	inputTokens, inputPrice   = 20, 3
	outputTokens, outputPrice = 600, 15
	outputChunks              = 30

	teamHeader = "X-Team"
)

// teams says for each team whether its calls are streamed.
var teams = map[string]bool{"whole": false, "streamed": true}

// billModelCalls sends long model calls through a real Envoy, while the pool rolls out and a node is drained. Each team must pay
// what the model server has reported.
func (c *cluster) billModelCalls(t *testing.T) {
	ctx := t.Context()
	if err := errors.Join(c.awaitSettled(ctx, poolSize), c.spread(ctx)); err != nil {
		t.Fatal(err)
	}
	c.apply(t, modelSpend(t))
	defer c.remove(t, "rlp/model-spend", "-n", "shop")
	shell(t, "kubectl wait --for=condition=Ready --timeout=90s -n shop rlp/model-spend")
	model := &modelServer{ledger: map[string]int{}}
	server := httptest.NewServer(model)
	defer server.Close()
	envoy := c.startEnvoy(t, "model-spend", server.Listener.Addr().String())

	finish := sync.OnceFunc(callModels(t, envoy))
	defer finish()
	if err := errors.Join(sleep(ctx, warmUp), rollingRestart(ctx, c), c.spread(ctx)); err != nil {
		t.Fatal(err)
	}
	// This Envoy may still have to learn of the newest enforcer, and the drain must meet calls.
	if err := sleep(ctx, settle); err != nil {
		t.Fatal(err)
	}
	shell(t, "kubectl drain --delete-emptydir-data --timeout=2m n1; drained=$?; kubectl uncordon n1 && exit $drained")
	if err := c.awaitSettled(ctx, poolSize); err != nil {
		t.Fatal(err)
	}
	finish()

	for team := range teams {
		want := model.owed(team)
		t.Logf("by the ledger, team %s owes %d for %d calls", team, want, want/(inputTokens*inputPrice+outputTokens*outputPrice))
		if err := await(ctx, "the bill of team "+team, func() error { return c.hasSpent(team, want) }); err != nil || want == 0 {
			t.Errorf("want a bill of %d, and above 0: %v", want, err)
		}
	}
}

// modelSpend returns the cookbook's policy for an Envoy that is no Gateway, and has no tokens to verify.
func modelSpend(t *testing.T) string {
	t.Helper()
	recipe, err := os.ReadFile(root + "/config/cookbook/model-spend.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const days = 28
	return strings.NewReplacer(
		"targetRefs:\n  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: models}", "domain: models",
		"jwt['org']", "request.headers['"+strings.ToLower(teamHeader)+"']",
		"startDay: 15", fmt.Sprint("startDay: ", (time.Now().Day()+days/2)%days+1), // so that no month ends during the test
	).Replace(string(recipe))
}

// startEnvoy runs Envoy on this machine, with the file that kubectl sluice config prints for a policy. It returns Envoy's URL.
func (c *cluster) startEnvoy(t *testing.T, policy, app string) string {
	t.Helper()
	const listen = "127.0.0.1:19180"
	const resolver = `typed_dns_resolver_config:
  name: envoy.network.dns_resolver.cares
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
    resolvers: [{socket_address: {address: 127.0.0.1, port_value: %d}}]
    dns_resolver_options: {no_default_search_domain: true}
`
	text := shell(t, fmt.Sprintf("kubectl sluice config envoy %s -n shop --app %s --listen %s", policy, app, listen))
	file := filepath.Join(t.TempDir(), "envoy.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "%s\n"+resolver, text, c.ready.serveDNS(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	path := strings.TrimSpace(shell(t, "hack/proxies/install.sh envoy"))
	background(t, func(p *program.Program) error { return p.Ready("http://" + listen) }, path, proxytest.EnvoyCommand(proxytest.Site{}, file)...)
	return "http://" + listen
}

// serveDNS stands in for the DNS of the pool's headless Service, which this cluster lacks. It answers any name with the ready
// enforcers until the test ends, and returns its port on loopback.
func (e *endpoints) serveDNS(t *testing.T) int {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		packet := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			m.Response = true
			m.RecursionAvailable = true
			if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
				for _, host := range e.hosts() {
					header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
					m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: netip.MustParseAddr(host).As4()}})
				}
			}
			if answer, err := m.Pack(); err == nil {
				_, _ = conn.WriteTo(answer, from) // Envoy asks again
			}
		}
	}()
	return conn.LocalAddr().(*net.UDPAddr).Port
}

// callModels starts calls for all teams. The returned function stops that, and waits for the open calls.
func callModels(t *testing.T, envoy string) (finish func()) {
	starting, stop := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	calls.Go(func() {
		for sleep(starting, modelInterval) == nil {
			for team, stream := range teams {
				calls.Go(func() {
					if err := callModel(t.Context(), envoy, team, stream); err != nil {
						t.Errorf("at %s, a call of team %s: %v", time.Now().Format(time.TimeOnly), team, err)
					}
				})
			}
		}
	})
	return func() {
		stop()
		calls.Wait()
	}
}

// callModel returns an error unless the whole answer arrives. Its max_tokens is far above the real output, as is usual.
func callModel(ctx context.Context, envoy, team string, stream bool) error {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	body := fmt.Sprintf(`{"model": "claude-sonnet-4-5", "max_tokens": 16000, "stream": %t, "messages": [{"role": "user", "content": "Write a report."}]}`, stream)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, envoy+"/v1/chat/completions", strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(teamHeader, team)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if words := strings.Count(string(answer), " word"); err != nil || words != outputTokens {
		return errors.Join(err, fmt.Errorf("it gets %s with %d of %d words: %.200s", resp.Status, words, outputTokens, answer))
	}
	return nil
}

// hasSpent returns an error unless each enforcer has a team's bill.
func (c *cluster) hasSpent(team string, want int) error {
	question := fmt.Sprintf(`{"method": "POST", "path": "/v1/chat/completions", "headers": {%q: %q}}`, strings.ToLower(teamHeader), team)
	for _, host := range c.ready.hosts() {
		resp, err := customerClient.Post("http://"+net.JoinHostPort(host, "8080")+"/v1/balance/models", "application/json", strings.NewReader(question))
		if err != nil {
			return err
		}
		var got balances
		err = errors.Join(json.NewDecoder(resp.Body).Decode(&got), resp.Body.Close())
		if err != nil || len(got.Limits) != 1 || got.Limits[0].Used != want {
			return errors.Join(err, fmt.Errorf("%s answers %s with %+v", host, resp.Status, got.Limits))
		}
	}
	return nil
}

// modelServer is a mock of OpenAI's chat completions.
type modelServer struct {
	mu     sync.Mutex
	ledger map[string]int // the price of the usage that it has reported, by team; guarded by mu
}

func (m *modelServer) owed(team string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ledger[team]
}

// ServeHTTP implements http.Handler. A failed write needs no check, because its client reports it.
func (m *modelServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Model  string
		Stream bool
	}
	if json.NewDecoder(r.Body).Decode(&call) != nil { // a check whether Envoy is ready
		return
	}
	m.mu.Lock()
	m.ledger[r.Header.Get(teamHeader)] += inputTokens*inputPrice + outputTokens*outputPrice
	m.mu.Unlock()
	usage := fmt.Sprintf(`"model": %q, "usage": {"prompt_tokens": %d, "completion_tokens": %d}`, call.Model, inputTokens, outputTokens)
	if !call.Stream {
		_ = sleep(r.Context(), modelTime)
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"choices": [{"message": {"content": %q}, "finish_reason": "stop"}], %s}`, strings.Repeat(" word", outputTokens), usage)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for range outputChunks {
		_, _ = fmt.Fprintf(w, "data: {\"model\": %q, \"choices\": [{\"delta\": {\"content\": %q}}]}\n\n", call.Model, strings.Repeat(" word", outputTokens/outputChunks))
		_ = http.NewResponseController(w).Flush()
		_ = sleep(r.Context(), modelTime/outputChunks)
	}
	_, _ = fmt.Fprintf(w, "data: {\"choices\": [], %s}\n\ndata: [DONE]\n\n", usage)
}
