package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const (
	sizingClients           = 10_000
	sizingWarmUp, sizingFor = time.Second, 5 * time.Second
)

// sizingRates are the requests a second at a pool. Unlike those of a closed loop, they arrive one by one.
var sizingRates = []float64{300, 1000, 3000}

// sizedLimit is a row of the runbook's rule for CPU.
type sizedLimit struct {
	name       string
	quota      quota
	newClients bool // each request has one
	reserves   bool // each request is a reservation and its settlement
}

var sizedLimits = []sizedLimit{
	{name: "rate", quota: farQuota},
	{name: "small limit", quota: quota{requests: 10, per: "1s"}},
	{name: "FairShare rate", quota: quota{requests: 100_000, per: "1s", algorithm: "FairShare"}},
	{name: "quota", quota: monthlyQuota},
	{name: "Exact quota, returning clients", quota: monthlyQuota.shared("", exactSharing)},
	{name: "Exact quota, first calls", quota: monthlyQuota.shared("", exactSharing), newClients: true},
	{name: "Exact rate, first calls", quota: farQuota.shared("", exactSharing), newClients: true},
	{name: "Exact budget, reserved and settled", quota: monthlyQuota.shared("", exactSharing), reserves: true},
	{name: "slots, reserved and settled", quota: quota{slots: 100}, reserves: true},
}

// sizingCost measures the cores that three enforcers use together, for each kind of limit and some loads.
func sizingCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	for _, l := range sizedLimits {
		cores, err := s.size(l)
		if err != nil {
			return false, fmt.Errorf("%s: %w", l.name, err)
		}
		line(t, fmt.Sprintf("cores at %v requests/s: %s", sizingRates, l.name), strings.Join(cores, ", "), "", true)
	}
	return true, nil
}

// size returns the cores for each of the sizingRates.
func (s *stage) size(l sizedLimit) (cores []string, err error) {
	l.quota.domain = monthlyQuota.domain
	pods, err := s.startPool(poolSize, []quota{l.quota})
	if err != nil {
		return nil, err
	}
	defer stopPool(pods)
	if l.quota.per == monthlyQuota.per && !l.newClients && !l.reserves {
		if _, err := s.turn(serverOf(l.name, pods), crowd{clients: sizingClients}.tour(0, 1, poolSize+1)); err != nil {
			return nil, err
		}
	}
	for _, rate := range sizingRates {
		if _, err := s.coresOf(pods, l.load(pods, rate, sizingWarmUp), sizingWarmUp); err != nil {
			return nil, err
		}
		used, err := s.coresOf(pods, l.load(pods, rate, sizingFor), sizingFor)
		if err != nil {
			return nil, err
		}
		cores = append(cores, fmt.Sprintf("%.2f", used))
	}
	s.Say("%s: %v cores", l.name, cores)
	return cores, nil
}

// load returns the requests for some time.
func (l sizedLimit) load(pods []*pod, rate float64, lasts time.Duration) load.Load {
	offered := load.Load{Domain: l.quota.domain, Rate: rate, Even: l.newClients}
	clients := sizingClients
	prefix := clientPrefix
	if l.newClients {
		clients = int(rate * (lasts + time.Second).Seconds())
		prefix = fmt.Sprint(rate, lasts, "-")
	}
	for i := range clients {
		offered.Clients = append(offered.Clients, fmt.Sprint(prefix, i))
	}
	offered.To = func(r *rand.Rand, _ time.Duration, _ int) grpc.ClientConnInterface {
		to := pods[r.IntN(len(pods))].conn
		if l.reserves {
			return reserver{to}
		}
		return to
	}
	return offered
}

// coresOf offers a load, and returns how many cores a pool uses for it.
func (s *stage) coresOf(pods []*pod, l load.Load, lasts time.Duration) (float64, error) {
	before, err := cpuOf(processes(pods))
	if err != nil {
		return 0, err
	}
	o := l.Offer(s.Context, lasts)
	if missed := o.Failed + o.Unsent + o.Refused(); float64(missed) >= mostDenied*float64(len(o.Answers)) {
		return 0, fmt.Errorf("%d requests at %.0f a second were not admitted: try again on a quieter machine", missed, l.Rate)
	}
	after, err := cpuOf(processes(pods))
	return (after - before).Seconds() / float64(len(o.Answers)) * l.Rate, err
}

// reserver turns each call of a load into a reservation and its settlement.
type reserver struct{ grpc.ClientConnInterface }

// Invoke implements grpc.ClientConnInterface for ShouldRateLimit.
func (r reserver) Invoke(ctx context.Context, _ string, args, reply any, _ ...grpc.CallOption) error {
	call := args.(*rlsv3.RateLimitRequest)
	entry := call.GetDescriptors()[0].GetEntries()[0]
	limits := limitsv1.NewLimitsClient(r.ClientConnInterface)
	reserved, err := limits.Reserve(ctx, &limitsv1.ReserveRequest{Request: &limitsv1.Request{
		Domain:      call.GetDomain(),
		Descriptors: []*limitsv1.Descriptor{{Entries: []*limitsv1.Entry{{Key: entry.GetKey(), Value: entry.GetValue()}}}},
	}})
	if err != nil || !reserved.GetDecision().GetAdmitted() {
		return err
	}
	reply.(*rlsv3.RateLimitResponse).OverallCode = rlsv3.RateLimitResponse_OK
	_, err = limits.Settle(ctx, &limitsv1.SettleRequest{Hold: reserved.GetHold(), Cost: 1})
	return err
}
