package collect

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

const (
	// pollInterval is the time between two polls while every enforcer runs the published
	// document. It is also the longest one.
	pollInterval = time.Second

	// minPollInterval is the time between two polls just after an enforcer fell behind.
	minPollInterval = 50 * time.Millisecond

	// maxConcurrentFetches is how many enforcers of a pool are asked at the same time.
	maxConcurrentFetches = 64
)

// poller polls the enforcers of one pool. Each poll asks all of them and makes one observation.
// So a document that all enforcers load at about the same time causes one write for each
// policy, not one for each enforcer.
type poller struct {
	*collector
	pool    string
	tracker *observe.Tracker
	wake    chan struct{} // has room for one request to poll now
}

func (c *collector) newPoller(pool string) *poller {
	return &poller{collector: c, pool: pool, tracker: c.refreshes.NewTrackerFor(pool), wake: make(chan struct{}, 1)}
}

// pollNow starts the next poll at once. It never blocks.
func (p *poller) pollNow() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run polls until ctx ends.
func (p *poller) run(ctx context.Context, source discovery.Source) {
	changes := make(chan []discovery.Endpoint)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		err := source.Watch(ctx, func(members []discovery.Endpoint) {
			select {
			case changes <- ready(members):
			case <-ctx.Done():
			}
		})
		if err != nil {
			p.log.Error(err, "Cannot find the enforcers of a pool", "pool", p.pool)
		}
	})

	var (
		members []discovery.Endpoint
		known   bool // members is what discovery found
		wait    backoff
		timer   = time.NewTimer(pollInterval)
	)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case members = <-changes:
			known = true
			wait = backoff{}
		case <-p.wake:
			wait = backoff{}
		case <-timer.C:
		}
		if known {
			lagging := p.pollOnce(ctx, members)
			timer.Reset(wait.next(p.now(), lagging))
		}
	}
}

// pollOnce asks every enforcer once, and enqueues the objects whose status changes. It reports
// whether any enforcer does not run the published document, or did not answer.
func (p *poller) pollOnce(ctx context.Context, members []discovery.Endpoint) (lagging bool) {
	if result := p.cache.Get(p.pool).Result; result != nil {
		p.tracker.SetPublished(result.Digest, result.Versions)
	}
	responses := p.fetchAll(ctx, members, p.tracker.KnownDocuments(p.now()))
	if ctx.Err() != nil {
		return false
	}
	previous := p.cache.Get(p.pool).Observation
	o, unanswered := p.tracker.Observe(p.now(), members, responses)
	policies, poolChanged, digest := p.cache.SetObservation(p.pool, o)
	p.enqueuePolicies(policies, previous, o)
	if poolChanged {
		p.poolRequests.Enqueue(types.NamespacedName{Namespace: p.namespace, Name: p.pool})
	}
	return unanswered || o.Lags(digest)
}

// enqueuePolicies puts edits before the many statuses that traffic or scaling changes. The previous observation may be nil.
func (p *poller) enqueuePolicies(policies []types.NamespacedName, previous, next *observe.Observation) {
	before := map[string]observe.PolicyVersions{}
	if previous != nil {
		for _, e := range previous.Enforcers {
			before[e.Name] = e.Versions
		}
	}
	for _, name := range policies {
		hasLoadedEdit := func(e observe.Enforcer) bool {
			return before[e.Name] != nil && e.Versions != nil && before[e.Name][name] != e.Versions[name]
		}
		if slices.ContainsFunc(next.Enforcers, hasLoadedEdit) {
			p.policyRequests.Enqueue(name)
		} else {
			p.policyRequests.EnqueueLast(name)
		}
	}
}

// fetchAll asks all enforcers for their state, and returns the responses by name.
func (p *poller) fetchAll(ctx context.Context, members []discovery.Endpoint, known []string) map[string]observe.Response {
	list := make([]observe.Response, len(members))
	var fetches errgroup.Group
	fetches.SetLimit(maxConcurrentFetches)
	for i, m := range members {
		fetches.Go(func() error {
			list[i] = p.fetch(ctx, p.pool, m, known)
			return nil
		})
	}
	_ = fetches.Wait() // a problem is part of the response, not an error
	responses := make(map[string]observe.Response, len(members))
	for i, m := range members {
		responses[m.Name] = list[i]
	}
	return responses
}

// backoff computes the time between polls while an enforcer lags.
type backoff struct {
	since time.Time // start of the lag; zero if no enforcer lags
}

// next returns the time until the next poll: a quarter of the lag so far, within the limits. So
// an enforcer that never catches up costs little.
func (b *backoff) next(now time.Time, lagging bool) time.Duration {
	if !lagging {
		b.since = time.Time{}
		return pollInterval
	}
	if b.since.IsZero() {
		b.since = now
	}
	return min(max(now.Sub(b.since)/4, minPollInterval), pollInterval)
}

// ready returns the members that receive traffic. The condition Programmed is about them.
func ready(members []discovery.Endpoint) []discovery.Endpoint {
	var list []discovery.Endpoint
	for _, m := range members {
		if m.Ready {
			list = append(list, m)
		}
	}
	return list
}
