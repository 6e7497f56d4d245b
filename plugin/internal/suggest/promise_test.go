package suggest_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/source/files"
)

// shapes return the times of one client's requests, in a log of some length.
var shapes = []struct {
	name  string
	times func(r *rand.Rand, length time.Duration) []time.Duration
}{
	{"steady", func(r *rand.Rand, length time.Duration) (all []time.Duration) {
		step := length / time.Duration(1+r.IntN(60))
		for at := within(r, step); at < length; at += step {
			all = append(all, at)
		}
		return all
	}},
	{"bursts", func(r *rand.Rand, length time.Duration) (all []time.Duration) {
		for range 1 + r.IntN(3) {
			start := within(r, length)
			width := []time.Duration{time.Millisecond, time.Second, time.Minute, time.Hour}[r.IntN(4)]
			for range 1 + int(8*r.ExpFloat64()) {
				all = append(all, start+within(r, min(width, length)))
			}
		}
		return all
	}},
	{"edges", func(r *rand.Rand, length time.Duration) (all []time.Duration) {
		edge := within(r, length).Round([]time.Duration{time.Second, time.Minute, time.Hour}[r.IntN(3)])
		for range 1 + r.IntN(40) {
			all = append(all, edge+time.Duration(r.IntN(3)-1)*time.Millisecond)
		}
		return all
	}},
	{"ties", func(r *rand.Rand, length time.Duration) (all []time.Duration) {
		for i := range 9 + r.IntN(2) {
			all = append(all, length/2+time.Duration(i/3)*length/8)
		}
		return all
	}},
}

func within(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

// decide passes each request of a log to a function, with whether the engine denies it under a policy.
func decide(t *testing.T, policy, log string, decided func(e *accesslog.Entry, denied bool)) {
	t.Helper()
	snapshot, err := files.Parse(t.Context(), "policy", []byte(policy))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = replay.Run(t.Context(), snapshot, open(t, log), replay.Options{MaxClients: 100_000, Decided: decided}); err != nil {
		t.Fatal(err)
	}
}

// enforce is decide with the policy in mode Enforce.
func enforce(t *testing.T, policy, log string, decided func(e *accesslog.Entry, denied bool)) {
	t.Helper()
	decide(t, strings.ReplaceAll(policy, "mode: Shadow", "mode: Enforce"), log, decided)
}

// deniedByReplay returns the number of denied requests of each denied address.
func deniedByReplay(t *testing.T, policy, log string, enforced bool) map[string]int64 {
	t.Helper()
	all := map[string]int64{}
	run := decide
	if enforced {
		run = enforce
	}
	run(t, policy, log, func(e *accesslog.Entry, denied bool) {
		if denied {
			all[strings.Clone(e.HTTP.Source)]++
		}
	})
	return all
}

func TestAReplayDeniesExactlyTheClientsThatWereNamed(t *testing.T) {
	for seed := range 40 {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		length := []time.Duration{5 * time.Second, 3 * time.Minute, 150 * time.Minute, 26 * time.Hour}[r.IntN(4)]
		clients := []int{1, 7, 100, 250}[seed%4]
		o := byAddress()
		o.Untouched = []float64{100, 99, 99, 95, 50}[r.IntN(5)]
		o.Top = clients
		o.Headroom = []float64{0, 1.5, 0}[seed/4%3]
		name := "mixed"
		mix := shapes
		if i := seed % 5; i < len(shapes) {
			name = shapes[i].name
			mix = shapes[i : i+1]
		}
		t.Run(fmt.Sprintf("%d %s, %d clients, %v, %v", seed, name, clients, length, o.Untouched), func(t *testing.T) {
			var log strings.Builder
			log.WriteString(line(0, 0) + line(0, length))
			for client := range clients {
				for _, at := range mix[r.IntN(len(mix))].times(r, length) {
					text := line(client, at)
					if seed%3 == 2 { // whole seconds
						text = text[:strings.Index(text, " msec=")] + "\n"
					}
					log.WriteString(text)
				}
			}
			got := run(t, log.String(), o)
			enforced := seed%7 < 4
			denied := deniedByReplay(t, got.YAML, log.String(), enforced)
			if got.Clients != clients || float64(clients-len(denied))*100 < o.Untouched*float64(clients) {
				t.Errorf("the replay denies %d of %d clients with\n%s", len(denied), got.Clients, got.YAML)
			}
			if got.DeniedClients != len(denied) || len(got.Denied) != len(denied) {
				t.Errorf("%d clients counted and %d named, but the replay denies %d", got.DeniedClients, len(got.Denied), len(denied))
			}
			for _, c := range got.Denied {
				if n := denied[c.Key[0]]; n == 0 || enforced && n != c.Denied {
					t.Errorf("the replay denies %d requests of %+v", n, c)
				}
			}
		})
	}
}
