package dropin

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/statsd"
)

const (
	// timesInterval is how often response times go to the sinks. Larger: a burst overflows the buffer of a UDP socket.
	timesInterval = 100 * time.Millisecond

	// maxTimes is the highest number of response times that wait for the sinks. Further ones are dropped.
	maxTimes = 20_000

	rulePrefix, servicePrefix, serverPrefix = "ratelimit.service.rate_limit.", "ratelimit.service.", "ratelimit_server.ShouldRateLimit."
)

// pusher keeps metrics for the sinks, so that no call waits for one.
type pusher struct {
	sinks   []statsd.Sink
	rules   *seriesTable // the hits since the last push
	unknown *seriesTable // the same, by domain that the configuration lacks
	service []serviceCounter

	mu    sync.Mutex
	times []time.Duration
}

// serviceCounter is a counter that belongs to no rule.
type serviceCounter struct {
	name string
	prometheus.Counter
	pushed uint64 // its value at the last push
}

func newPusher(m *metrics, sinks []statsd.Sink) *pusher {
	return &pusher{sinks: sinks, rules: newSeriesTable(byName), unknown: newSeriesTable(byName), service: []serviceCounter{
		{name: serverPrefix + "total_requests", Counter: m.calls},
		{name: servicePrefix + "call.should_rate_limit.service_error", Counter: m.invalidCalls},
		{name: servicePrefix + "global_shadow_mode", Counter: m.shadowedCalls},
		{name: servicePrefix + "config_load_success", Counter: m.loads},
		{name: servicePrefix + "config_load_error", Counter: m.failedLoads},
	}}
}

func (p *pusher) addTime(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.times) < maxTimes {
		p.times = append(p.times, took)
	}
}

func (p *pusher) addUnknown(domain string, descriptors int) {
	if s := p.unknown.ofValue(labels{statsDName(domain)}, nil); s != nil {
		s.total.Add(uint64(descriptors))
	}
}

// Push sends the counters to Options.Sinks in each interval, and when ctx ends. Then it closes the sinks.
func (s *Service) Push(ctx context.Context, interval time.Duration) {
	p := s.metrics.pusher
	if p == nil {
		return
	}
	counters, times := time.NewTicker(interval), time.NewTicker(timesInterval)
	defer counters.Stop()
	defer times.Stop()
	for running := true; running; {
		select {
		case <-times.C:
		case <-counters.C:
			p.pushCounters()
		case <-ctx.Done():
			p.pushCounters()
			running = false
		}
		p.flush()
	}
	for _, sink := range p.sinks {
		sink.Close()
	}
}

// pushCounters sends what each counter has gained. A new one is sent even if it is 0, so that Prometheus sees its first hit.
func (p *pusher) pushCounters() {
	count := func(name string, n uint64) {
		for _, sink := range p.sinks {
			sink.Count(name, n)
		}
	}
	for l, s := range p.rules.all() {
		for i, hits := range s.counters() {
			if n := hits.Swap(0); n > 0 || !s.pushed {
				count(rulePrefix+l[0]+"."+hitNames[i], n)
			}
		}
		s.pushed = true
	}
	for l, s := range p.unknown.all() {
		if n := s.total.Swap(0); n > 0 {
			count(rulePrefix+l[0]+".domain_not_found", n)
		}
	}
	for i := range p.service {
		c := &p.service[i]
		m := &dto.Metric{}
		_ = c.Write(m) // a counter has no error
		value := uint64(m.GetCounter().GetValue())
		count(c.name, value-c.pushed)
		c.pushed = value
	}
}

// flush adds the response times, and flushes the sinks.
func (p *pusher) flush() {
	p.mu.Lock()
	times := p.times
	p.times = make([]time.Duration, 0, len(times))
	p.mu.Unlock()
	for _, sink := range p.sinks {
		for _, took := range times {
			sink.Time(serverPrefix+"response_time", float64(took)/float64(time.Millisecond))
		}
		sink.Flush()
	}
}
