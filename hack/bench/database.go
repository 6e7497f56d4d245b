package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"text/tabwriter"
	"time"

	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	// mostFrozenRatio is the goal for the p99 of a call with a frozen database, relative to a healthy one.
	mostFrozenRatio = 1.10

	frozenRate = 2000 // calls per second
	frozenFor  = 5 * time.Second
)

// databaseQuota is never used up.
var databaseQuota = quota{domain: "monthly", requests: 1_000_000, per: "720h", seconds: 720 * 3600, burst: 1_000_000}

// database measures pools that store their counts in PostgreSQL. It returns whether all goals were met.
func database(s *stage) (met bool, err error) {
	t := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	defer func() { _ = t.Flush() }()
	fmt.Fprintln(t, "what\tmeasured\tgoal\tload\t")
	met = true
	if s.opts.frozen {
		if met, err = s.frozenCost(t); err != nil {
			return false, err
		}
	}
	for _, clients := range s.opts.clients {
		if clients == 0 {
			continue
		}
		if err := s.databaseSize(t, clients); err != nil {
			return false, err
		}
	}
	return met, nil
}

// startDatabase starts a server with the durability and the memory of a default installation.
func (s *stage) startDatabase() (*pgtest.Instance, error) {
	return pgtest.Run(s.Context, pgtest.Options{Settings: []string{"fsync=on", "shared_buffers=128MB"}})
}

// withDatabase returns the argument of startPool that gives a pool a database.
func withDatabase(server *pgtest.Instance, more ...string) func(*program.Enforcer) {
	return func(e *program.Enforcer) {
		e.Flags = slices.Concat(e.Flags, []string{"--postgres-url", server.URL()}, more)
	}
}

// databaseOf returns what an enforcer reports about its database.
func databaseOf(p *pod) (*report.Database, error) {
	state, err := p.State()
	if err != nil {
		return nil, err
	}
	if state.Storage == nil || state.Storage.Database == nil {
		return nil, fmt.Errorf("%s reports no database", p.Name)
	}
	return state.Storage.Database, nil
}

// awaitSync waits until each enforcer has synced after this moment.
func (s *stage) awaitSync(pods []*pod) error {
	began := time.Now()
	for _, p := range pods {
		_, err := s.Within(p.Name+" to sync", 10*time.Minute, func() error {
			waited := time.Since(began).Seconds()
			db, err := databaseOf(p)
			if err == nil && db.SyncAge >= waited {
				err = fmt.Errorf("its state is %+v", *db)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// frozenCost compares the latency of calls with a healthy, a frozen and no database, in alternating rounds.
func (s *stage) frozenCost(t *tabwriter.Writer) (met bool, err error) {
	server, err := s.startDatabase()
	if err != nil {
		return false, err
	}
	defer func() { _ = server.Close() }()
	quotas := []quota{databaseQuota.shared("gossip", ""), databaseQuota.shared("exact", exactSharing)}
	for i := range quotas {
		quotas[i].scope = "Global"
	}
	with, err := s.startPool(3, quotas, withDatabase(server))
	if err != nil {
		return false, err
	}
	defer stopPool(with)
	without, err := s.startPool(3, quotas)
	if err != nil {
		return false, err
	}
	defer stopPool(without)

	met = true
	for _, q := range quotas {
		var rounds []frozenRound
		for range s.opts.rounds + 1 {
			r, err := s.frozenRound(server, with, without, q)
			if err != nil {
				return false, err
			}
			rounds = append(rounds, r)
		}
		ok := printFrozen(t, q.domain, rounds[1:]) // the first round opens connections and makes the records
		met = met && ok
	}
	return met, nil
}

// turn has the results of one load.
type turn struct {
	p99    time.Duration
	missed int // calls that were not admitted
}

// frozenRound has a turn for each state of the database.
type frozenRound struct{ none, healthy, frozen turn }

func (s *stage) frozenRound(server *pgtest.Instance, with, without []*pod, q quota) (r frozenRound, err error) {
	r.none, r.healthy = s.offerMany(without, q), s.offerMany(with, q)
	if err := server.Freeze(); err != nil {
		return r, err
	}
	r.frozen = s.offerMany(with, q)
	if err := errors.Join(server.Thaw(), s.Context.Err()); err != nil {
		return r, err
	}
	s.Say("%s: p99 %s ms without a database, %s with a healthy and %s with a frozen one, load %s", q.domain, millis(r.none.p99), millis(r.healthy.p99), millis(r.frozen.p99), loadAverage())
	return r, s.awaitSync(with) // or catching up would slow down the next round
}

// offerMany offers the calls of many clients.
func (s *stage) offerMany(pods []*pod, q quota) turn {
	l := load.Load{Domain: q.domain, Rate: frozenRate}
	for i := range manyClients {
		l.Clients = append(l.Clients, fmt.Sprint("client-", i))
	}
	l.To = func(r *rand.Rand, _ time.Duration, _ int) grpc.ClientConnInterface {
		return pods[r.IntN(len(pods))].conn
	}
	o := l.Offer(s.Context, frozenFor)
	return turn{o.Latency(.99), o.Failed + o.Unsent + o.Refused()}
}

// printFrozen prints the medians of all rounds with the goal, and returns whether it was met.
func printFrozen(t *tabwriter.Writer, what string, rounds []frozenRound) (met bool) {
	summary := func(of func(frozenRound) turn) (all turn) {
		for _, r := range rounds {
			all.missed += of(r).missed
		}
		all.p99 = time.Duration(median(rounds, func(r frozenRound) float64 { return float64(of(r).p99) }))
		return all
	}
	none := summary(func(r frozenRound) turn { return r.none })
	healthy := summary(func(r frozenRound) turn { return r.healthy })
	frozen := summary(func(r frozenRound) turn { return r.frozen })
	line(t, what+": p99 of a call with no, a healthy and a frozen database", fmt.Sprintf("%s, %s, %s ms", millis(none.p99), millis(healthy.p99), millis(frozen.p99)), "", true)

	// The p99 omits calls that fail, so it means little if many do.
	mostMissed := len(rounds) * int(frozenRate*frozenFor.Seconds()) / 1000
	complete := max(none.missed, healthy.missed, frozen.missed) <= mostMissed
	line(t, what+": calls that were not admitted", fmt.Sprintf("%d, %d, %d", none.missed, healthy.missed, frozen.missed), fmt.Sprintf("≤ %d", mostMissed), complete)

	ratio := float64(frozen.p99) / float64(healthy.p99)
	met = ratio <= mostFrozenRatio
	line(t, what+": frozen, relative to healthy (and to none)", fmt.Sprintf("%.2f (%.2f)", ratio, float64(frozen.p99)/float64(none.p99)), fmt.Sprintf("≤ %.2f", mostFrozenRatio), met)
	return met && complete
}
