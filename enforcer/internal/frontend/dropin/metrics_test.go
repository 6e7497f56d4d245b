package dropin_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/internal/limit"
)

func scrape(t *testing.T, c prometheus.Collector) string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, f := range families {
		expfmt.MetricFamilyToText(&out, f)
	}
	return out.String()
}

func checkMetrics(t *testing.T, c prometheus.Collector, lines ...string) {
	t.Helper()
	text := scrape(t, c)
	for _, line := range lines {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

func TestMetricsHaveTheLabelsOfRatelimit(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{NearRatio: 0.5, Shadow: true})
	for _, call := range []string{"net=192.0.2.0/24,host=a:80", "site=a.example", "tenant=acme,path=x", "team=red", "team=red,cost=4", "other=x,limit=5", ""} {
		s.ShouldRateLimit(t.Context(), callOf(call))
	}
	checkMetrics(t, s,
		`ratelimit_service_rate_limit_total_hits{domain="web",key1="net_192_0_2_0/24",key2="host_a_80"} 1`,
		`ratelimit_service_rate_limit_total_hits{domain="web",key1="site_a",key2="example"} 1`,
		`ratelimit_service_rate_limit_total_hits{domain="web",key1="tenant_acme",key2="path"} 1`,
		`ratelimit_service_rate_limit_total_hits{domain="web",key1="other_x",key2=""} 1`,
		`ratelimit_service_rate_limit_total_hits{domain="web",key1="team_red",key2=""} 5`,
		`ratelimit_service_rate_limit_within_limit{domain="web",key1="team_red",key2=""} 1`,
		`ratelimit_service_rate_limit_near_limit{domain="web",key1="team_red",key2=""} 2`,
		`ratelimit_service_rate_limit_over_limit{domain="web",key1="team_red",key2=""} 1`,
		`ratelimit_service_should_rate_limit_error{err_type="service_error"} 1`,
		`ratelimit_service_global_shadow_mode 1`,
	)
}

func TestClientsCannotAddSeriesWithoutBound(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{})
	s.ShouldRateLimit(t.Context(), callOf("team="+strings.Repeat("x", 5000)))
	for i := range 10_002 {
		s.ShouldRateLimit(t.Context(), callOf(fmt.Sprint("team=", i)))
	}
	checkMetrics(t, s, `ratelimit_service_rate_limit_total_hits{domain="web",key1="team",key2=""} 3`)
}

// lastLine keeps the last line of a log.
type lastLine struct{ atomic.Value }

func (l *lastLine) Write(line []byte) (int, error) {
	l.Store(string(line))
	return len(line), nil
}

func TestAReplicaSaysThatItCountsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var others atomic.Int32
		var log lastLine
		log.Store("nothing")
		r := dropin.Replicas{Others: func() int { return int(others.Load()) }, Log: slog.New(slog.NewTextHandler(&log, nil))}
		go r.Watch(t.Context())
		for _, step := range []struct {
			others       int32
			logged, sign string
		}{{0, "nothing", "1"}, {0, "counts alone", "1"}, {2, "counts together", "0"}} {
			others.Store(step.others)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			if got := log.Load().(string); !strings.Contains(got, step.logged) {
				t.Errorf("the log has %q, want %q", got, step.logged)
			}
			checkMetrics(t, r.Metric(), "sluice_ratelimit_counts_alone "+step.sign)
		}
	})
}
