// Package dropin answers as envoyproxy/ratelimit does, with that program's configuration. Each descriptor
// counts on its own, even in a denied call. It is over its limit if the count with its hits is.
package dropin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/statsd"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

// Options configure a Service.
type Options struct {
	Node    string
	Tallies engine.Tallies
	Runner  *call.Runner
	Now     func() limit.Instant
	Shadow  bool // no call is denied, but the status of each descriptor stays
	Quota   bool // all descriptors are in quota mode

	// Metadata adds dynamic metadata to each answer.
	Metadata bool

	// NamesLimit makes each denial name its limit in dynamic metadata. Set Explain too, so that the name has no secret.
	NamesLimit bool

	// Headers is empty, or names the response headers for the limit, the rest and the seconds until the reset.
	Headers []string

	// NearRatio is the part of a limit above which hits are near it, in the metrics. The default is 0.8.
	NearRatio float32

	// TimeUnit is the unit of the response times that Collect reports. The default is a second.
	TimeUnit time.Duration

	// Sinks get the metrics by their names in StatsD, see Push.
	Sinks []statsd.Sink

	// Record is called for each valid call.
	Record func(req *request.Request, ans *request.Answer, took time.Duration)

	// Explain is called after Record, with an answer whose rule names have no secrets. It may be nil.
	Explain func(*request.Request, *request.Answer, call.Timing)
}

// Service implements Envoy's RateLimitService, admin.Inspector and prometheus.Collector. Make one with New.
type Service struct {
	rlsv3.UnimplementedRateLimitServiceServer
	options Options
	rules   atomic.Pointer[rules]
	metrics *metrics
}

// New returns a Service without limits.
func New(o Options) *Service {
	o.NearRatio = cmp.Or(o.NearRatio, 0.8)
	s := &Service{options: o, metrics: newMetrics(&o)}
	s.rules.Store(&rules{tree: &ratelimit.Tree{}})
	return s
}

// decision is a request with the rules of its descriptors.
type decision struct {
	*request.Request
	now      limit.Instant
	known    bool    // the configuration has the domain
	rules    []*rule // by descriptor; nil without a limit
	hitCount call.CountHits

	refunded []uint64 // by descriptor: the hits that were given back; nil if all are 0
	shadowed bool     // only Options.Shadow admits the call
}

// ShouldRateLimit implements the RateLimitService.
func (s *Service) ShouldRateLimit(ctx context.Context, in *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	began := time.Now()
	if _, isGRPC := grpc.Method(ctx); isGRPC {
		defer s.metrics.observeCall(began)
	}
	if in.GetDomain() == "" || len(in.GetDescriptors()) == 0 {
		s.metrics.invalidCalls.Inc()
		return nil, status.Error(codes.InvalidArgument, "a call needs a domain and a descriptor: send both")
	}
	c := s.match(translate(in))
	for i, d := range in.GetDescriptors() {
		if d.GetLimit() != nil && c.known {
			c.override(i, d.GetLimit())
		}
	}
	c.Caller = ctx
	s.prepare(c)
	var ans request.Answer
	if err := s.count(ctx, c); err != nil { // the caller has left
		ans.Outcome = request.Abandoned
		ans.KnownDomain = true
		s.record(c, &ans, time.Since(began))
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	s.answer(c, &ans)
	s.addHits(c, ans.Outcome == request.Denied || c.shadowed)
	s.record(c, &ans, time.Since(began))
	return s.response(c, in, &ans), nil
}

// record reports a call. With Options.Explain, it conceals the names in the answer.
func (s *Service) record(c *decision, ans *request.Answer, took time.Duration) {
	s.options.Record(c.Request, ans, took)
	if s.options.Explain == nil {
		return
	}
	if ans.Outcome != request.Abandoned {
		c.conceal(ans)
	}
	s.options.Explain(c.Request, ans, call.Timing{Began: s.options.Now().Add(-limit.Span(took))})
}

func translate(in *rlsv3.RateLimitRequest) *request.Request {
	req := &request.Request{Domain: in.GetDomain(), Cost: max(1, limit.Amount(in.GetHitsAddend())), Descriptors: make([]request.Descriptor, len(in.GetDescriptors()))}
	for i, d := range in.GetDescriptors() {
		out := &req.Descriptors[i]
		out.HasCost = d.GetHitsAddend() != nil
		out.Cost = limit.Amount(min(d.GetHitsAddend().GetValue(), math.MaxInt64))
		if d.GetIsNegativeHits() {
			if !out.HasCost {
				out.HasCost = true
				out.Cost = req.Cost
			}
			out.Cost = -out.Cost
		}
		out.Entries = make([]request.Entry, len(d.GetEntries()))
		for j, e := range d.GetEntries() {
			out.Entries[j] = request.Entry{Key: e.GetKey(), Value: e.GetValue()}
		}
	}
	return req
}

func (s *Service) match(req *request.Request) *decision {
	config := s.rules.Load()
	domain := config.tree.Domains[req.Domain]
	c := &decision{Request: req, now: s.options.Now(), known: domain != nil, rules: make([]*rule, len(req.Descriptors))}
	for i := 0; c.known && i < len(c.rules); i++ {
		if r := domain.Match(req.Descriptors[i].Entries); r != nil {
			c.rules[i] = config.all[r.Index]
		}
	}
	return c
}

// override replaces the rule of a descriptor by the limit that it brings, unless its unit is unknown.
func (c *decision) override(i int, o *ratelimitv3.RateLimitDescriptor_RateLimitOverride) {
	source := &ratelimit.Rule{RateLimit: ratelimit.RateLimit{RequestsPerUnit: o.GetRequestsPerUnit(), Unit: o.GetUnit().String()}}
	if r := newRule(source, nameOf(c.Domain, "override")); r.quota.Per != 0 {
		r.byValue = true
		if c.rules[i] != nil {
			r.usage = c.rules[i].usage
			r.series = c.rules[i].series
		}
		c.rules[i] = r
	}
}

// prepare removes the rules that others replace, and lists the hits.
func (s *Service) prepare(c *decision) {
	var replaced []ratelimit.Replaced
	for _, r := range c.rules {
		if r != nil {
			replaced = append(replaced, r.Replaces...)
		}
	}
	for i, r := range c.rules {
		switch {
		case r == nil || r.Unlimited:
		case r.Name != "" && slices.Contains(replaced, ratelimit.Replaced{Name: r.Name}):
			c.rules[i] = nil
		default:
			id := s.idOf(c.now, c.Domain, c.Descriptors[i].Entries, r)
			hit := hitcount.Hit{ID: id, Hits: uint64(max(0, c.cost(i))), Limit: uint64(r.RequestsPerUnit)}
			if refunded := s.refunded(id); refunded > 0 {
				c.setRefunded(i, refunded)
				hit.Limit += refunded
			}
			if c.cost(i) < 0 {
				hit.Limit = math.MaxUint64 // a refund needs the exact total
			}
			c.hitCount.Call.Hits = append(c.hitCount.Call.Hits, hit)
		}
	}
}

// cost returns the hits of a descriptor. A refund has negative ones.
func (c *decision) cost(i int) limit.Amount {
	if d := &c.Descriptors[i]; d.HasCost {
		return d.Cost
	}
	return c.Cost
}

// idOf returns the hit count of a descriptor. The number of the limit is not part of it, so a client keeps its
// count when its limit changes.
func (s *Service) idOf(now limit.Instant, domain string, entries []request.Entry, r *rule) hitcount.ID {
	parts := append(make([]string, 0, 16), domain)
	for i, e := range entries {
		if i < len(r.Path) && r.Path[i].Shared {
			e.Value = r.Path[i].Value
		}
		parts = append(parts, e.Key, e.Value)
	}
	return hitcount.ID{Key: s.options.Tallies.Key(r.quota.Per, parts), Ends: uint64((limit.Span(now) + r.resetAfter(now)) / limit.Second)}
}

func (r *rule) resetAfter(now limit.Instant) limit.Span {
	return r.quota.Per - limit.Span(now)%r.quota.Per
}

// counted yields the index and the hit of each descriptor that has one.
func (c *decision) counted(yield func(int, *hitcount.Hit) bool) {
	next := 0
	for i, r := range c.rules {
		if r == nil || r.Unlimited {
			continue
		}
		if !yield(i, &c.hitCount.Call.Hits[next]) {
			return
		}
		next++
	}
}
