package dropin_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/statsd"
	"github.com/sluice-dev/sluice/internal/limit"
)

// sink sums up its counters that are above 0.
type sink struct {
	counts map[string]uint64
	closed bool
}

func (s *sink) Count(name string, n uint64) {
	if n > 0 {
		s.counts[strings.TrimPrefix(name, "ratelimit.service.")] += n
	}
}
func (s *sink) Time(string, float64) {}
func (s *sink) Flush()               {}
func (s *sink) Close()               { s.closed = true }

func TestSinksGetTheNamesOfRatelimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &sink{counts: map[string]uint64{}}
		s := newService(t, new(limit.Instant), dropin.Options{Sinks: []statsd.Sink{out}})
		ctx, stop := context.WithCancel(t.Context())
		go s.Push(ctx, 10*time.Second)
		unknown, forged := callOf("a b"), callOf("team=x")
		unknown.Domain = "other"
		forged.Descriptors[0].Entries[0].Value = "x:1|c\nforged"
		s.ShouldRateLimit(ctx, unknown)
		s.ShouldRateLimit(ctx, forged)
		for _, call := range []string{"net=192.0.2.0/24,host=a:80", "a=1,b=2,c=3,limit=5", ""} {
			s.ShouldRateLimit(ctx, callOf(call))
		}
		time.Sleep(25 * time.Second)
		synctest.Wait()
		want := map[string]uint64{"rate_limit.other.domain_not_found": 2, "call.should_rate_limit.service_error": 1}
		const network = "rate_limit.web.net_192_0_2_0/24.host_a_80"
		for _, rule := range []string{network, "rate_limit.web.a_1.b_2.c_3", "rate_limit.web.team_x_1_c_forged"} {
			want[rule+".total_hits"] = 1
			want[rule+".within_limit"] = 1
		}
		want[network+".near_limit"] = 1
		if !maps.Equal(out.counts, want) {
			t.Errorf("after two pushes the sink has\n%v, want\n%v", out.counts, want)
		}

		s.ShouldRateLimit(ctx, callOf("net=192.0.2.0/24,host=a:80"))
		stop()
		synctest.Wait()
		if got := fmt.Sprint(out.counts[network+".total_hits"], out.counts[network+".over_limit"], out.closed); got != "2 1 true" {
			t.Errorf("at the end, the hits, those over the limit and the state of the sink are %s", got)
		}
	})
}
