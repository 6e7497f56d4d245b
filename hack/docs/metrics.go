package main

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

const metricsIntro = "<!-- Made by `make docs` from the metrics of a running enforcer and of a manager. Change the texts there. -->" + `

# Metrics

Both programs serve these at ` + "`:9090/metrics`" + `, and those of the Go runtime and of the process beside them. No label holds
the key of a client, so the number of series depends on the number of policies only.
`

// metric is one metric. Its labels come with their values, if these are a fixed set.
type metric struct {
	name, kind, help string
	labels           []string
}

// metricsPage lists the metrics of both programs.
func metricsPage(ctx context.Context) (string, error) {
	ofEnforcer, err := enforcerMetrics(ctx, "config/samples/per-client.yaml")
	ofLogins, loginsErr := enforcerMetrics(ctx, "config/cookbook/failed-logins.yaml") // has a ban, and a cost from the response
	optional, optionalErr := optionalMetrics()
	if err := errors.Join(err, loginsErr, optionalErr); err != nil {
		return "", fmt.Errorf("enforcer: %w", err)
	}
	for _, m := range slices.Concat(ofLogins, optional) {
		if !slices.ContainsFunc(ofEnforcer, func(known metric) bool { return known.name == m.name }) {
			ofEnforcer = append(ofEnforcer, m)
		}
	}
	ofManager, err := managerMetrics(ctx)
	if err != nil {
		return "", fmt.Errorf("manager: %w", err)
	}
	return metricsIntro +
		"\n## Enforcer\n\n" + metricTable(ofEnforcer) +
		"\n## Manager\n\n" + metricTable(ofManager) +
		"\nThe manager also serves the metrics of controller-runtime, such as `controller_runtime_reconcile_errors_total`.\n", nil
}

func metricTable(all []metric) string {
	slices.SortFunc(all, func(a, b metric) int { return strings.Compare(a.name, b.name) })
	var rows [][]string
	for _, m := range all {
		rows = append(rows, []string{"`" + m.name + "`", m.kind, strings.Join(m.labels, "; "), text(m.help)})
	}
	return table([]string{"metric", "type", "labels", "meaning"}, rows)
}

// enforcerMetrics runs an enforcer with one policy on loopback and reads its metrics. The
// enforcer uses TLS, because some metrics exist only with it.
func enforcerMetrics(ctx context.Context, policyFile string) ([]metric, error) {
	dir, err := os.MkdirTemp("", "sluice-docs")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	client, certificate, key, err := certificateIn(dir)
	if err != nil {
		return nil, err
	}
	const free = "127.0.0.1:0"
	e, err := enforcer.New(ctx, enforcer.Options{
		Node: "docs", Policies: policyFile, TLSCertFile: certificate, TLSPrivateKeyFile: key, MaxKeys: account.MinKeys,
		HTTPListen: free, RLSListen: free, GossipListen: free, AdminListen: free,
	})
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- e.Run(running) }()
	all, err := scrape(ctx, client, "https://"+e.Addresses().Admin, func() error { return provoke(ctx, client, "https://"+e.Addresses().HTTP) })
	stop()
	return all, errors.Join(err, <-done)
}

// optionalMetrics returns the metrics of the collector of an enforcer with a database, checkpoints, a queue, slots and a table. It needs no PostgreSQL.
func optionalMetrics() ([]metric, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(enforcertest.OptionalMetrics())
	families, err := registry.Gather()
	var all []metric
	for _, family := range families {
		all = append(all, metricOf(family))
	}
	return all, err
}

func metricOf(family *dto.MetricFamily) metric {
	return metric{family.GetName(), strings.ToLower(family.GetType().String()), family.GetHelp(), labelsOf(family)}
}

// certificateIn writes a certificate and its key to dir, and returns a client that trusts it.
func certificateIn(dir string) (client *http.Client, certificate, key string, err error) {
	s := httptest.NewTLSServer(nil) // has one for 127.0.0.1
	defer s.Close()
	pair := s.TLS.Certificates[0]
	private, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return nil, "", "", err
	}
	certificate, key = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	return s.Client(), certificate, key, errors.Join(
		os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600),
		os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
	)
}

// provoke fills an enforcer, and sends it a refund. A limit has some metrics only afterwards.
func provoke(ctx context.Context, client *http.Client, url string) error {
	for i := range 2 * account.MinKeys {
		body := fmt.Sprintf(`{"headers": {"x-api-key": "%d"}, "cost": %d}`, i, min(10, 2*i-1))
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v1/check/storefront", strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		_, _ = io.Copy(io.Discard, resp.Body) // keeps the connection
		_ = resp.Body.Close()
	}
	return nil
}

// scrape waits until an enforcer is ready, calls prepare, and reads the enforcer's own metrics.
func scrape(ctx context.Context, client *http.Client, url string, prepare func() error) ([]metric, error) {
	for {
		resp, err := get(ctx, client, url+"/readyz")
		if err != nil {
			return nil, err
		}
		_ = resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if err := prepare(); err != nil {
		return nil, err
	}
	resp, err := get(ctx, client, url+"/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	var all []metric
	for name, family := range families {
		if strings.HasPrefix(name, "sluice_") {
			all = append(all, metricOf(family))
		}
	}
	return all, err
}

func get(ctx context.Context, client *http.Client, url string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	return client.Do(req)
}

// labelsOf names the labels of a metric. The enforcer has one policy with one limit, so a
// label with several values has a fixed set of them.
func labelsOf(family *dto.MetricFamily) []string {
	values := map[string]map[string]bool{}
	for _, sample := range family.GetMetric() {
		for _, l := range sample.GetLabel() {
			if values[l.GetName()] == nil {
				values[l.GetName()] = map[string]bool{}
			}
			values[l.GetName()][l.GetValue()] = true
		}
	}
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		label := "`" + name + "`"
		if len(values[name]) > 1 {
			label += ": " + strings.Join(slices.Sorted(maps.Keys(values[name])), ", ")
		}
		labels = append(labels, label)
	}
	return labels
}

// description matches the text of a prometheus.Desc.
var description = regexp.MustCompile(`^Desc\{fqName: ("(?:[^"\\]|\\.)*"), help: ("(?:[^"\\]|\\.)*"),.* variableLabels: \{(.*)\}\}$`)

// managerMetrics sets up a manager and returns the metrics that it registers. The manager
// needs no API server until it starts. Without pools it has no samples, so the type follows
// from the name: a counter ends in _total, and a gauge does not.
func managerMetrics(ctx context.Context) ([]metric, error) {
	const namespace = "sluice-system"
	options, err := controllers.ManagerOptions(namespace)
	if err != nil {
		return nil, err
	}
	options.Metrics = server.Options{BindAddress: "0"} // serves none
	options.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) {
		return testrestmapper.TestOnlyStaticRESTMapper(options.Scheme), nil
	}
	mgr, err := ctrl.NewManager(&rest.Config{}, options)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	err = controllers.Setup(ctx, mgr, controllers.Options{
		Namespace: namespace, Image: "none", Metrics: registry,
		Discover: func(string, string) discovery.Source { return nil },
	})
	if err != nil {
		return nil, err
	}
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		registry.Describe(descriptions)
	}()
	var all []metric
	for d := range descriptions {
		m := description.FindStringSubmatch(d.String())
		if m == nil {
			return nil, fmt.Errorf("cannot parse the description of a metric: client_golang has changed its format: %s", d)
		}
		name, nameErr := strconv.Unquote(m[1])
		help, helpErr := strconv.Unquote(m[2])
		if err := errors.Join(nameErr, helpErr); err != nil {
			return nil, err
		}
		kind := "gauge"
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}
		all = append(all, metric{name, kind, help, []string{"`" + strings.ReplaceAll(m[3], ",", "`; `") + "`"}})
	}
	return all, nil
}
