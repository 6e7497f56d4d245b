package integration

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/internal/format/configmap"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// fakeEnforcer loads the document of the pool "default" and reports its state like an enforcer.
// It makes no decisions. Tests can make it lag, and stop it.
type fakeEnforcer struct {
	w       *world
	name    string
	address string
	tls     *tls.Config // nil: plain text

	loading sync.Mutex // held during load; locked before mu

	mu         sync.Mutex
	server     *http.Server // nil while stopped
	started    time.Time
	lagging    bool
	document   *policy.Document
	digests    policy.Digests
	usage      report.Usage // of every limit
	traffic    []report.Traffic
	unsupplied []report.Unsupplied
	storage    *report.Storage
	tables     []report.Table
	keys       []string // fingerprints of its gossip keys
	old        bool     // like a release without the field cost
	maxVersion int      // of the documents that it says it reads; 0 for that of this release
}

// startFake starts an enforcer that lives until the test ends.
func startFake(w *world, name string) *fakeEnforcer {
	w.Helper()
	return startAs(&fakeEnforcer{w: w, name: name})
}

// startLagging starts an enforcer that lags and has no document.
func startLagging(w *world, name string) *fakeEnforcer {
	w.Helper()
	return startAs(&fakeEnforcer{w: w, name: name, lagging: true})
}

func startAs(e *fakeEnforcer) *fakeEnforcer {
	w := e.w
	w.Helper()
	e.address = "127.0.0.1:0"
	e.start()
	go e.follow(w.Context())
	w.Cleanup(e.kill)
	return e
}

// start opens the port. The enforcer has no document yet.
func (e *fakeEnforcer) start() {
	e.w.Helper()
	listener, err := net.Listen("tcp", e.address)
	if err != nil {
		e.w.Fatal(err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.address = listener.Addr().String()
	e.started = time.Now()
	e.document = nil
	e.digests = policy.Digests{}
	e.traffic = nil
	e.unsupplied = nil
	e.server = &http.Server{Handler: e, TLSConfig: e.tls}
	if e.tls != nil {
		listener = tls.NewListener(listener, e.tls)
	}
	go func(s *http.Server) { _ = s.Serve(listener) }(e.server)
}

// kill closes the listener and all connections.
func (e *fakeEnforcer) kill() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.server != nil {
		_ = e.server.Close()
		e.server = nil
	}
}

// restart opens the same port again, and loads the document.
func (e *fakeEnforcer) restart() {
	e.w.Helper()
	e.kill()
	e.start()
	e.load(e.w.Context())
}

// lag starts or ends a lag, in which the enforcer loads no documents. At its end the enforcer
// loads the current document.
func (e *fakeEnforcer) lag(lagging bool) {
	e.loading.Lock()
	e.mu.Lock()
	e.lagging = lagging
	e.mu.Unlock()
	e.loading.Unlock()
	if !lagging {
		e.load(e.w.Context())
	}
}

// setOld replaces the enforcer by one of an old or the current release.
func (e *fakeEnforcer) setOld(old bool) {
	e.mu.Lock()
	e.old = old
	e.mu.Unlock()
	e.load(e.w.Context())
}

func (e *fakeEnforcer) use(usage report.Usage) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.usage = usage
}

// receive sets what the enforcer reports about its calls, until it restarts.
func (e *fakeEnforcer) receive(traffic []report.Traffic, unsupplied ...report.Unsupplied) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.traffic = traffic
	e.unsupplied = unsupplied
}

// storesOnAVolume lets the enforcer report storage without a database.
func (e *fakeEnforcer) storesOnAVolume() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.storage = &report.Storage{}
}

// syncs sets what the enforcer reports about its database, an hour after its start.
func (e *fakeEnforcer) syncs(d report.Database) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.storage = &report.Storage{Database: &d}
	e.started = time.Now().Add(-time.Hour)
}

// attachments returns the Gateways and the routes in the enforcer's document.
func (e *fakeEnforcer) attachments() ([]string, []policy.Route) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.document == nil {
		return nil, nil
	}
	return e.document.Gateways, e.document.Routes
}

// loadKeys reads the gossip keys of the pool. A real enforcer does so when the kubelet has
// updated its file.
func (e *fakeEnforcer) loadKeys() {
	e.w.Helper()
	keys := e.w.keyring()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.keys = keys
}

func (e *fakeEnforcer) follow(ctx context.Context) {
	for ctx.Err() == nil {
		// Without a version, the API server may wait for seconds until its cache is up to date.
		anyVersion := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		changes, err := e.w.client.Watch(ctx, &corev1.ConfigMapList{}, append(e.scope(), anyVersion)...)
		if err != nil {
			continue
		}
		e.load(ctx)
		for range changes.ResultChan() {
			e.load(ctx)
		}
	}
}

func (e *fakeEnforcer) scope() []client.ListOption {
	return []client.ListOption{client.InNamespace(e.w.operator), client.MatchingLabelsSelector{Selector: configmap.Selector("default")}}
}

// load loads the document from the ConfigMaps, if it is complete. The enforcer answers requests
// meanwhile.
func (e *fakeEnforcer) load(ctx context.Context) {
	e.loading.Lock()
	defer e.loading.Unlock()
	var list corev1.ConfigMapList
	if e.lags() || e.w.client.List(ctx, &list, e.scope()...) != nil {
		return
	}
	index, chunks := configmap.Find("default", list.Items)
	if index == nil {
		return
	}
	encoded, _, err := configmap.Assemble(index, chunks)
	if err != nil {
		return
	}
	document, err := policy.Decode(encoded)
	if err != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range document.Policies {
		for j := range document.Policies[i].Limits {
			if e.old {
				document.Policies[i].Limits[j].Cost = ""
			}
		}
	}
	e.document = document
	e.digests = document.Digests()
}

func (e *fakeEnforcer) lags() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lagging
}

// ServeHTTP answers GET /v1/state.
func (e *fakeEnforcer) ServeHTTP(resp http.ResponseWriter, req *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	state := report.State{Node: e.name, Version: "v0.9.0", Started: e.started, Now: time.Now(), Ready: e.document != nil, GossipKeys: e.keys}
	state.Traffic = e.traffic
	state.Unsupplied = e.unsupplied
	state.Storage = e.storage
	state.Tables = e.tables
	state.MaxVersion = cmp.Or(e.maxVersion, policy.NewestVersion)
	if e.document != nil {
		state.Document = &report.Document{Digest: e.digests.Document}
	}
	if !slices.Contains(req.URL.Query()[report.Known], e.digests.Document) {
		state.Policies = e.policiesLocked()
	}
	_ = json.NewEncoder(resp).Encode(state)
}

func (e *fakeEnforcer) policiesLocked() []report.Policy {
	all := []report.Policy{}
	if e.document == nil {
		return all
	}
	for i, p := range e.document.Policies {
		running := report.Policy{Namespace: p.Namespace, Name: p.Name, UID: p.UID, Generation: p.Generation, Digest: report.Digest(e.digests.Policies[i]), Domain: p.Domain}
		for _, l := range p.Limits {
			usage := e.usage
			usage.Name = l.Name
			running.Limits = append(running.Limits, usage)
		}
		all = append(all, running)
	}
	return all
}

// runs returns the policy that the enforcer has under a name, or nil.
func (e *fakeEnforcer) runs(name types.NamespacedName) *policy.Policy {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.document == nil {
		return nil
	}
	for i := range e.document.Policies {
		if p := &e.document.Policies[i]; p.Namespace == name.Namespace && p.Name == name.Name {
			return p
		}
	}
	return nil
}
