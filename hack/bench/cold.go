package main

import (
	"fmt"
	"math/rand/v2"
	"text/tabwriter"
	"time"

	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const coldFor = 3 * time.Second

// coldRates are the calls per second, each for a new key.
var coldRates = []float64{500, 5000}

// coldGoal is for the milliseconds that the call to the owner adds to the p99 of a decision. At the higher rate, enforcers
// that share two cores wait for CPU time.
func coldGoal(enforcers int, rate float64) goal {
	switch {
	case rate == coldRates[0]:
		return coldLightGoal
	case enforcers < bigPool:
		return coldBusyGoal
	}
	return coldBusyBigPoolGoal
}

// coldQuota is never used up, because each client sends one call.
var coldQuota = quota{requests: 1000, per: "1s", seconds: 1, burst: 1000}

// latencies has the latencies of one round.
type latencies struct{ median, p99 time.Duration }

// coldCost measures how much the call to the owner adds to the first decision of a key. It
// compares the latencies of Exact and Gossip limits on the same enforcers, in alternating
// rounds.
func coldCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	met = true
	for _, size := range []int{3, bigPool} {
		ok, err := s.coldPool(t, size)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
}

func (s *stage) coldPool(t *tabwriter.Writer, size int) (met bool, err error) {
	quotas := []quota{coldQuota.shared("gossip", ""), coldQuota.shared("exact", exactSharing)}
	pods, err := s.startPool(size, quotas)
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	met = true
	for _, rate := range coldRates {
		took := make([][]latencies, len(quotas))
		for round := range s.opts.rounds + 1 {
			for i, q := range quotas {
				l, err := s.cold(pods, q, rate, round)
				if err != nil {
					return false, err
				}
				if round > 0 { // the first round opens connections
					took[i] = append(took[i], l)
				}
			}
		}
		ok := printCold(t, fmt.Sprintf("%d enforcers, %.0f/s", size, rate), coldGoal(size, rate), took[0], took[1])
		met = met && ok
	}
	return met, nil
}

// cold offers calls of clients that each send one.
func (s *stage) cold(pods []*pod, q quota, rate float64, round int) (latencies, error) {
	l := load.Load{Domain: q.domain, Rate: rate, Even: true}
	for i := range int(1.2 * rate * coldFor.Seconds()) {
		l.Clients = append(l.Clients, fmt.Sprint(rate, round, "-", i))
	}
	l.To = func(r *rand.Rand, _ time.Duration, _ int) grpc.ClientConnInterface {
		return pods[r.IntN(len(pods))].conn
	}
	o := l.Offer(s.Context, coldFor)
	if err := s.Context.Err(); err != nil {
		return latencies{}, err
	}
	if n := o.Failed + o.Unsent + o.Refused(); n > 0 || len(o.Answers) == 0 {
		return latencies{}, fmt.Errorf("%d of %d clients were not admitted at their first call: see the logs in %s", n, n+len(o.Answers), s.Dir)
	}
	got := latencies{o.Latency(.5), o.Latency(.99)}
	s.Say("%d enforcers, %s, %.0f/s: p50 %s p99 %s ms, load %s", len(pods), q.domain, rate, millis(got.median), millis(got.p99), loadAverage())
	return got, nil
}

// printCold prints the medians of all rounds with the goal, and returns whether it was met.
func printCold(t *tabwriter.Writer, what string, g goal, gossip, exact []latencies) (met bool) {
	p50 := func(l latencies) float64 { return float64(l.median) }
	p99 := func(l latencies) float64 { return float64(l.p99) }
	added := func(of func(latencies) float64) time.Duration {
		return time.Duration(median(exact, of) - median(gossip, of))
	}
	measured := fmt.Sprintf("p99 %s, p50 %s ms (to %s, %s ms)", millis(added(p99)), millis(added(p50)),
		millis(time.Duration(median(gossip, p99))), millis(time.Duration(median(gossip, p50))))
	return g.judgeAs(t, "added to a key's first decision: "+what, measured, micros(added(p99))/1e3)
}
