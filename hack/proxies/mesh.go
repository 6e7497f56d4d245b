package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/test/frontends"
)

// meshName selects the checks of istio-sidecar.yaml and of Istio's hook with real mTLS. This file stands in for Istio's controller.
const meshName = "mesh"

const (
	meshHost     = "sluice.sluice-system.svc.cluster.local"
	outboundName = "outbound|8081||" + meshHost

	meshSlots     = 4 // in meshLimits
	floodRequests = 5 * meshSlots
)

const meshLimits = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: orders, namespace: shop}
spec:
  limits:
  - {name: callers, algorithm: FairShare, key: [source.namespace, source.serviceAccount], inFlight: {requests: 4, timeout: 10m}, wait: {upTo: 60s}}
`

// mesh is an Envoy that requires mTLS of its clients, with an enforcer and an application.
type mesh struct {
	*stage
	pool       program.Pool
	envoy, app string // the program, and the address
	address    string // of the running Envoy

	entered chan string   // gets the path of each request to /jobs/
	finish  chan struct{} // ends one of them
}

// checkMesh checks limits between services. It does nothing if they are not checked.
func (s *stage) checkMesh() error {
	path, err := s.programOf(meshName, "envoy")
	if path == "" {
		return err
	}
	m := &mesh{stage: s, envoy: path, entered: make(chan string, 2*floodRequests), finish: make(chan struct{}, meshSlots)}
	app, stop, err := frontends.Serve(m)
	if err != nil {
		return err
	}
	defer stop()
	m.app = app
	policies := filepath.Join(s.Dir, "mesh-limits.yaml")
	if err := os.WriteFile(policies, []byte(meshLimits), 0o644); err != nil {
		return err
	}
	o := program.PoolOptions{Name: "meshed", Size: 1, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies}}
	if m.pool, err = s.StartPool(o); err != nil {
		return err
	}
	defer m.pool[0].Kill()
	sidecar, err := m.sidecarFilter()
	if err != nil {
		return err
	}
	g := &gatewayv1.Gateway{}
	g.Namespace = "edge"
	g.Name = "public"
	hooked := hook.EnvoyFilter(g, hook.Pool{Service: "sluice", MeshHost: meshHost, Namespace: "sluice-system"}, hook.Options{OnFailure: hook.Deny}).Object
	for _, c := range []meshCase{
		{fact: "the hook works with strict mTLS", filter: hooked, strict: true},
		{fact: "the hook works if the mesh hides the pool", filter: hooked, hidden: true},
		{fact: "the hook works if a strict mesh hides the pool", filter: hooked, hidden: true, strict: true},
		{fact: "a sidecar works if a strict mesh hides the pool", filter: sidecar, hidden: true, strict: true},
		{fact: "a sidecar works if the mesh hides the pool", filter: sidecar, hidden: true},
		{fact: "a sidecar works with the pool's strict TLS", filter: sidecar, hidden: true, ownTLS: true},
		{fact: "a sidecar works with the pool's strict TLS in a strict mesh", filter: sidecar, strict: true, ownTLS: true},
		{fact: "a flooding service with forged headers leaves another its share", filter: sidecar, strict: true, then: m.checkShares},
	} {
		if err := m.check(c); err != nil {
			return fmt.Errorf("mesh: ✗ %s: %w; files and logs are in %s", c.fact, err, s.Dir)
		}
		s.Say("mesh: ✓ %s", c.fact)
	}
	return nil
}

type meshCase struct {
	fact   string
	filter object       // an EnvoyFilter that fails closed
	hidden bool         // Istio has no cluster for the pool
	strict bool         // the pool requires mTLS
	ownTLS bool         // the pool requires its own TLS
	then   func() error // may be nil
}

// sidecarFilter returns istio-sidecar.yaml. Its waits are long, so that a busy machine does not change the result.
func (m *mesh) sidecarFilter() (filter object, err error) {
	text, err := os.ReadFile(filepath.Join(m.opts.config, "istio-sidecar.yaml"))
	if err != nil {
		return nil, err
	}
	changes := strings.NewReplacer("failure_mode_allow: true", "failure_mode_allow: false", "value: 5s", "value: 60s", "timeout: 0.5s", "timeout: 10s")
	err = yaml.Unmarshal([]byte(changes.Replace(string(text))), &filter)
	return filter, err
}

func (m *mesh) check(c meshCase) error {
	config, err := m.configure(c)
	if err != nil {
		return err
	}
	config = bytes.ReplaceAll(config, []byte("@sluice-tunnel"), []byte("@sluice-tunnel-"+m.address)) // each Envoy needs its own socket
	file := filepath.Join(m.Dir, "mesh.json")
	if err := os.WriteFile(file, config, 0o644); err != nil {
		return err
	}
	envoy, err := m.Start(meshName, nil, m.envoy, proxytest.EnvoyCommand(site{}, file)...)
	if err != nil {
		return err
	}
	defer envoy.Kill()
	client := frontends.NewService("cart")
	err = m.Eventually("a decision", func() error { return m.call(m.Context, client, "/", "") })
	if err != nil || c.then == nil {
		return err
	}
	return c.then()
}

// configure applies the patches for clusters, listeners and HTTP filters. The same Envoy is also the enforcer's sidecar, and serves its TLS.
func (m *mesh) configure(c meshCase) (config []byte, err error) {
	var admin, enforcersSidecar, enforcersTLS string
	for _, address := range []*string{&admin, &enforcersSidecar, &enforcersTLS, &m.address} {
		if *address, err = m.Ports.Free(m.Context); err != nil {
			return nil, err
		}
	}
	outbound := envoytest.Cluster(outboundName, enforcersSidecar)
	outbound["transport_socket"] = clientSocket(frontends.NewService("orders"))
	enforcer := envoytest.Cluster("enforcer", m.pool[0].RLS)
	clusters := []object{envoytest.Cluster("app", m.app), enforcer}
	inDNS := enforcer
	listeners := []object{strictListener(enforcersSidecar, "enforcer")}
	if c.ownTLS {
		inDNS = envoytest.Cluster("enforcer-tls", enforcersTLS)
		clusters = append(clusters, inDNS)
		listeners = []object{tcpListener(enforcersSidecar, "enforcer-tls"), poolListener(enforcersTLS, "enforcer")}
	}
	if !c.hidden {
		clusters = append(clusters, outbound)
	}
	if c.strict {
		inDNS = outbound
	}
	var filters []object
	patches, _ := find(c.filter, "spec")["configPatches"].([]any)
	for _, patch := range patches {
		value := find(patch, "patch", "value")
		switch {
		case find(patch)["applyTo"] == "HTTP_FILTER":
			filters = append(filters, value)
		case find(patch)["applyTo"] == "LISTENER":
			listeners = append(listeners, value)
		case find(patch, "match", "cluster")["name"] == outboundName:
			maps.Copy(outbound, value)
		case value["name"] == "sluice-mtls" && c.ownTLS: // the real one would reject the pool's certificate
		case find(patch, "patch")["operation"] == "ADD":
			if value["type"] == "STRICT_DNS" {
				value["load_assignment"] = inDNS["load_assignment"]
			}
			if value["name"] == "sluice-mtls" || value["name"] == "sluice-tunnel-exit" { // there is no agent of Istio to provide the certificate
				value["transport_socket"] = outbound["transport_socket"]
			}
			clusters = append(clusters, value)
		}
	}
	listeners = append(listeners, strictListener(m.address, "app", filters...))
	return json.Marshal(envoytest.Bootstrap(admin, listeners, clusters...))
}

// tcpListener is a strictListener that forwards bytes, as a sidecar does for a port with TLS.
func tcpListener(address, cluster string) object {
	l := strictListener(address, cluster)
	find(l, "filter_chains", 0)["filters"] = []object{{"name": "tcp", "typed_config": object{
		"@type": envoytest.Filters + "network.tcp_proxy.v3.TcpProxy", "stat_prefix": cluster, "cluster": cluster,
	}}}
	return l
}

// poolListener serves TLS to clients without a certificate.
func poolListener(address, cluster string) object {
	l := tcpListener(address, cluster)
	find(l, "filter_chains", 0, "transport_socket", "typed_config")["require_client_certificate"] = false
	return l
}

func strictListener(address, cluster string, filters ...object) object {
	l := envoytest.Listener(address, []object{envoytest.Route("/", cluster, "HTTPRoute/shop/all")}, filters...)
	chain := find(l, "filter_chains", 0)
	chain["transport_socket"] = frontends.RequireCertificates()
	find(chain, "filters", 0, "typed_config")["forward_client_cert_details"] = "APPEND_FORWARD" // as in Istio, a forged header stays
	return l
}

func clientSocket(s *frontends.Service) object {
	own := object{"certificate_chain": object{"inline_bytes": s.Pair.Certificate}, "private_key": object{"inline_bytes": s.Pair.Key}}
	return object{"name": "tls", "typed_config": object{
		"@type":              "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
		"common_tls_context": object{"tls_certificates": []object{own}},
	}}
}

// ServeHTTP is the application.
func (m *mesh) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, "/jobs/") {
		return
	}
	m.entered <- r.URL.Path
	select {
	case <-m.finish:
	case <-r.Context().Done():
	}
}

// call sends a request of a service, whose header claims another principal. It returns an error unless the status is 200.
func (m *mesh) call(ctx context.Context, from *frontends.Service, path, claimed string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+m.address+path, http.NoBody)
	if err != nil {
		return err
	}
	req.Header.Set("X-Forwarded-Client-Cert", "URI="+claimed)
	transport := &http.Transport{TLSClientConfig: from.TLS, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// checkShares lets one service fill all slots and the queue, in the name of a second one. The second service comes last,
// and must still get the next free slots, up to half of all.
func (m *mesh) checkShares() error {
	const share = meshSlots / 2
	ctx, leave := context.WithTimeout(m.Context, wait.Patience)
	defer leave()
	cart := frontends.NewService("cart")
	search := frontends.NewService("search")
	send := func(from *frontends.Service, path string, requests, waiting int) error {
		for range requests {
			go func() { _ = m.call(ctx, from, path, search.Principal) }() // the application shows what happens to it
		}
		return m.AwaitWaiting(m.pool, waiting)
	}
	if err := send(cart, "/jobs/cart", floodRequests, floodRequests-meshSlots); err != nil {
		return err
	}
	if err := m.expectWork(ctx, "/jobs/cart", meshSlots); err != nil {
		return err
	}
	if err := send(search, "/jobs/search", share, floodRequests-meshSlots+share); err != nil {
		return err
	}
	for range share {
		m.finish <- struct{}{}
	}
	return m.expectWork(ctx, "/jobs/search", share)
}

// expectWork checks the path of the next requests that reach the application.
func (m *mesh) expectWork(ctx context.Context, want string, requests int) error {
	for range requests {
		select {
		case got := <-m.entered:
			if got != want {
				return fmt.Errorf("a slot goes to %s, want %s", got, want)
			}
		case <-ctx.Done():
			return fmt.Errorf("%s gets no slot: %w", want, ctx.Err())
		}
	}
	return nil
}
