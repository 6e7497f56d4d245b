package xds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	configType = "type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig"

	// emptyAfter is the time after which a first stream without an answer means that there are no limits.
	// Envoy Gateway does not answer while it has no Gateway.
	emptyAfter = 5 * time.Second
)

// WatchConfig calls update with each configuration and what was unreadable in it, until ctx ends. Calls
// do not overlap.
func (c *Client) WatchConfig(ctx context.Context, update func([]ratelimit.Config, error)) {
	var first sync.Once
	c.follow(ctx, "no connection to the control plane; the last limits stay in force", func(ctx context.Context, server ads) error {
		stream, err := server.StreamAggregatedResources(ctx)
		if err != nil {
			return err
		}
		defer time.AfterFunc(emptyAfter, panics.Func(func() { first.Do(func() { update(nil, nil) }) })).Stop()
		// Versions have no order, so each stream begins without one. The client acknowledges every
		// answer, because Envoy Gateway repeats a refused one at once.
		for version, nonce := "", ""; ; {
			_ = stream.Send(&discoveryv3.DiscoveryRequest{ // Recv returns the cause of an error
				Node: &corev3.Node{Id: c.Node}, TypeUrl: configType, VersionInfo: version, ResponseNonce: nonce,
			})
			answer, err := stream.Recv()
			if err != nil {
				return err
			}
			if nonce == "" {
				c.Log.Info("connected to the control plane", "address", c.Address)
			}
			first.Do(func() {})
			update(configsOf(answer))
			version = answer.GetVersionInfo()
			nonce = answer.GetNonce()
		}
	})
}

// configsOf returns the resources ordered by domain, because their order in an answer is random.
func configsOf(answer *discoveryv3.DiscoveryResponse) (all []ratelimit.Config, problems error) {
	for _, resource := range answer.GetResources() {
		var c configv3.RateLimitConfig
		if err := resource.UnmarshalTo(&c); err != nil {
			problems = errors.Join(problems, fmt.Errorf("a resource of the control plane is unreadable: %w", err))
			continue
		}
		all = append(all, ratelimit.Config{Domain: c.GetDomain(), Descriptors: descriptorsOf(c.GetDescriptors())})
	}
	slices.SortStableFunc(all, func(a, b ratelimit.Config) int { return cmp.Compare(a.Domain, b.Domain) })
	return all, problems
}

func descriptorsOf(in []*configv3.RateLimitDescriptor) (all []ratelimit.Descriptor) {
	for _, d := range in {
		out := ratelimit.Descriptor{
			Key: d.GetKey(), Value: d.GetValue(), Descriptors: descriptorsOf(d.GetDescriptors()),
			ShadowMode: d.GetShadowMode(), QuotaMode: d.GetQuotaMode(), DetailedMetric: d.GetDetailedMetric(), Metadata: d.GetMetadata().AsMap(),
		}
		if l := d.GetRateLimit(); l != nil {
			out.RateLimit = &ratelimit.RateLimit{RequestsPerUnit: l.GetRequestsPerUnit(), Unit: l.GetUnit().String(), Unlimited: l.GetUnlimited(), Name: l.GetName()}
			for _, r := range l.GetReplaces() {
				out.RateLimit.Replaces = append(out.RateLimit.Replaces, ratelimit.Replaced{Name: r.GetName()})
			}
		}
		all = append(all, out)
	}
	return all
}
