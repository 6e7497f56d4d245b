package controllers

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

func TestTheOldestReaderOfAPool(t *testing.T) {
	type polled = map[string]response
	reads := func(version int, guests ...report.Guest) response {
		return response{state: &report.State{MaxVersion: version, Guests: guests}}
	}
	guest := func(name string, version int) report.Guest {
		return report.Guest{Node: name, MaxVersion: version, LastHeard: day}
	}
	counting := func(calls *report.Calls) response {
		return responseWith(&report.State{}, report.Policy{Limits: []report.Usage{{Calls: calls}}})
	}
	tracker := newTracker()
	now := day
	for _, step := range []struct {
		what      string
		after     time.Duration
		responses polled
		want      int
	}{
		{"no enforcer", 0, polled{}, 0},
		{"a release without calls", 0, polled{"a": counting(nil)}, 2},
		{"a release with calls", 0, polled{"b": counting(&report.Calls{})}, 4},
		{"it leaves out its policies", 0, polled{"b": reads(0)}, 4},
		{"a rollout", 0, polled{"b": reads(0), "c": reads(6)}, 4},
		{"the old one does not answer", time.Minute, polled{"b": {}, "c": reads(6)}, 4},
		{"all have stopped", time.Minute, polled{}, 4},
		{"the rollout has ended", 0, polled{"c": reads(6)}, 6},
		{"an old guest", 0, polled{"c": reads(6, guest("old", 0), guest("new", 6))}, 4},
		{"its host stops", 3 * time.Second, polled{"d": reads(6)}, 4},
		{"it is gone for good", readerGrace, polled{"d": reads(6)}, 6},
		{"a later guest", 0, polled{"d": reads(6, guest("envoy", 5))}, 5},
		{"it is upgraded", 0, polled{"d": reads(6, guest("envoy", 6))}, 6},
		{"a rollback", 0, polled{"d": reads(6), "e": reads(5)}, 5},
		{"a new one has not answered", time.Second, polled{"d": reads(6), "f": {}}, 5},
	} {
		var members []discovery.Endpoint
		for name := range step.responses {
			members = append(members, discovery.Endpoint{Name: name})
		}
		now = now.Add(step.after)
		if o, _ := tracker.observe(now, members, step.responses); o.oldest.maxVersion != step.want {
			t.Fatalf("%s: the oldest reader is %+v, want version %d", step.what, o.oldest, step.want)
		}
	}
}

func TestWhatLimitsNewPolicies(t *testing.T) {
	old := &observation{oldest: reader{maxVersion: 4, release: "v0.4"}}
	for name, c := range map[string]struct {
		image    string
		observed *observation
		version  int
		remedy   string
	}{
		"before the first poll":           {"", nil, versionOfRefunds, "wait"},
		"no enforcers of our image":       {"", &observation{}, 0, ""},
		"no enforcers of the same image":  {"ours", &observation{}, 0, ""},
		"no enforcers of another image":   {"theirs", &observation{}, versionOfRefunds, "wait until one is ready"},
		"old enforcers of another image":  {"theirs", old, 4, "spec.image"},
		"old enforcers during an upgrade": {"", old, 4, "rollout"},
		"an old guest":                    {"theirs", &observation{oldest: reader{maxVersion: 5, guest: true}}, 5, "upgrade the guests"},
	} {
		got := oldestOf(&v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Image: c.image}}, c.observed, "ours")
		if got.MaxVersion != c.version || !strings.Contains(got.Remedy, c.remedy) {
			t.Errorf("%s: %+v, want version %d and the remedy %q", name, got, c.version, c.remedy)
		}
	}
}

func TestMetricsTellOldReleasesApart(t *testing.T) {
	for _, c := range []struct {
		state, metrics string
		want, probes   int
	}{
		{`{}`, "sluice_peers 2\n", 2, 1},
		{`{}`, "# HELP sluice_minority\nsluice_peers 2\nsluice_stored_counters 0\n", 4, 1},
		{`{}`, "sluice_minority 0\nsluice_peers 2\nsluice_stored_counters 0\n", 5, 1},
		{`{}`, "404 page not found\n", 0, 1},
		{`{"maxVersion": 7}`, "sluice_peers 2\n", 7, 0},
	} {
		var probes atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/metrics" {
				fmt.Fprint(w, c.state)
				return
			}
			probes.Add(1)
			fmt.Fprint(w, c.metrics)
		}))
		defer server.Close()
		host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
		number, _ := strconv.Atoi(port)
		e := discovery.Endpoint{Name: "a", Host: host, Ports: map[string]int{v1alpha1.AdminPort: number}}
		p := newVersionProbe(newClients(server.Client(), nil), func() time.Time { return day })
		for range 2 {
			if r := p.fetch(t.Context(), "default", e, nil); r.state == nil || r.state.MaxVersion != c.want || int(probes.Load()) != c.probes {
				t.Errorf("metrics %q: response %+v after %d probes, want version %d after %d", c.metrics, r.state, probes.Load(), c.want, c.probes)
			}
		}
	}
}

func FuzzVersionInMetrics(f *testing.F) {
	f.Add("sluice_minority 0\nsluice_peers 2\n")
	f.Fuzz(func(t *testing.T, metrics string) {
		if v := versionInMetrics(strings.NewReader(metrics)); v > versionOfMinority || v > 0 && !strings.Contains(metrics, "sluice_") {
			t.Errorf("version %d", v)
		}
	})
}
