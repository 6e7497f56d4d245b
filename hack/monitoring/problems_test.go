package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// problem is a mistake or a failure, which a test makes with real enforcers.
type problem struct {
	flags  func(t *testing.T) [][]string // of each enforcer, beside the usual ones
	domain string                        // of the requests that each enforcer gets, from a number of clients
	asking int

	metric string   // it grows with the problem, or is not 0
	alerts []string // that fire
	cause  string   // text in the runbook of the first one
}

var problems = map[string]problem{
	"a wrong domain": {
		flags:  func(*testing.T) [][]string { return [][]string{nil} },
		domain: "storefornt", asking: 1,
		metric: "sluice_unknown_domain_requests_total", alerts: []string{"SluiceUnknownDomain"},
		cause: "a proxy asks for a domain that no policy has",
	},
	"an expired certificate": {
		flags: func(t *testing.T) [][]string {
			certificate, key := writeCertificate(t, time.Now().Add(-time.Hour))
			return [][]string{{"--tls-cert-file", certificate, "--tls-private-key-file", key}}
		},
		metric: "sluice_tls_certificate_expiration_timestamp_seconds", alerts: []string{"SluiceCertificateExpires"},
		cause: "the certificate of the pool has expired",
	},
	"two enforcers with one name": {
		flags: func(t *testing.T) [][]string {
			first, second := free(t), free(t)
			same := []string{"--node-name", "same", "--peers", first + "," + second, "--gossip-listen"}
			return [][]string{append(slices.Clone(same), first), append(slices.Clone(same), second)}
		},
		metric: "sluice_gossip_frames_dropped_total", alerts: []string{"SluiceMessagesRejected", "SluiceEnforcersApart", "SluiceMinority"},
		cause: "two enforcers with one name",
	},
	"full counters": {
		flags:  func(*testing.T) [][]string { return [][]string{{"--max-keys", "64"}} },
		domain: "storefront", asking: 200,
		metric: "sluice_keys_evicted_total", alerts: []string{"SluiceMemoryFull", "SluiceLimitFull"},
		cause: "there are more clients than room for counters",
	},
	"an API server that does not answer": {
		flags: func(t *testing.T) [][]string {
			kubeconfig := writeFile(t, "kubeconfig", `{apiVersion: v1, kind: Config, current-context: c, users: [{name: u, user: {}}],
				contexts: [{name: c, context: {cluster: c, user: u}}], clusters: [{name: c, cluster: {server: "http://`+free(t)+`"}}]}`)
			return [][]string{{"--policies=", "--pool-namespace", "sluice-system", "--kubeconfig", kubeconfig}}
		},
		metric: "sluice_api_server_lost", alerts: []string{"SluiceAPIServerLost"},
		cause: "some enforcers cannot watch the API server",
	},
}

// TestAnOperatorFindsTheCause reads the metrics of enforcers with a problem. An alert fires, and the
// section of the runbook that it links to names the cause.
func TestAnOperatorFindsTheCause(t *testing.T) {
	suite.Only(t, suite.Integration)
	program := buildEnforcer(t)
	runbook := read(t, root+"docs/runbook.md")
	for name, p := range problems {
		t.Run(name, func(t *testing.T) {
			alerts := p.observe(t, program).firing(t)
			if !slices.Contains(p.alerts, "SluiceSlow") {
				delete(alerts, "SluiceSlow") // a busy machine can cause it
			}
			if got, want := slices.Sorted(maps.Keys(alerts)), slices.Sorted(slices.Values(p.alerts)); !slices.Equal(got, want) {
				t.Errorf("the alerts %v fire, want %v", got, want)
			}
			_, anchor, _ := strings.Cut(alerts[p.alerts[0]], "#")
			if text := section(runbook, anchor); !strings.Contains(text, p.cause) {
				t.Errorf("the section #%s of the runbook does not say %q, but\n%s", anchor, p.cause, text)
			}
		})
	}
}

// observe starts the enforcers, and returns what Prometheus would know after the problem has lasted for
// a while. The manager is healthy.
func (p *problem) observe(t *testing.T, program string) *history {
	t.Helper()
	var pool []*enforcer
	for i, flags := range p.flags(t) {
		pool = append(pool, start(t, program, fmt.Sprintf("enforcer-%d", i), flags))
	}
	h := &history{end: time.Now()}
	manager := scrape{`sluice_pool_enforcers{state="programmed"}`: float64(len(pool))}
	h.add(t, "manager", manager, manager)
	for _, e := range pool {
		before := e.scrape(t)
		after := before
		wait.For(t, p.metric+" to show the problem", func() error {
			e.ask(t, p.domain, p.asking)
			after = e.scrape(t)
			if now := after.total(p.metric); now == 0 || strings.HasSuffix(p.metric, "_total") && now == before.total(p.metric) {
				return fmt.Errorf("it is %v", now)
			}
			return nil
		})
		h.add(t, e.name, before, after)
	}
	return h
}

// section returns the text of a section without line breaks.
func section(page, anchor string) string {
	for _, s := range regexp.MustCompile(`(?m)^#+ `).Split(page, -1) {
		if heading, text, _ := strings.Cut(s, "\n"); anchor != "" && strings.ToLower(heading) == anchor {
			return strings.Join(strings.Fields(text), " ")
		}
	}
	return ""
}
