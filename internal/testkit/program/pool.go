package program

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
)

// PoolOptions describe the enforcers of a pool.
type PoolOptions struct {
	Name   string // the enforcers are NAME-1, NAME-2 and so on; the default is "enforcer"
	Size   int
	Binary string   // path of the program
	Flags  []string // for all enforcers; they must select the policies
	Env    []string

	// BasePort selects fixed ports for up to nine enforcers: HTTP from BasePort+1, RLS from +11,
	// Admin from +21 and Gossip from +31. With 0, the enforcers get free ports.
	BasePort int

	// Configure, if set, can change each enforcer before it starts.
	Configure func(*Enforcer)
}

// Pool is a group of enforcers that share their counts.
type Pool []*Enforcer

// StartPool starts enforcers that have each other as peers, and waits until they are connected.
func (s *Stage) StartPool(o PoolOptions) (Pool, error) {
	pool, err := s.LaunchPool(o)
	if err != nil {
		return nil, err
	}
	return pool, pool.AwaitConnected()
}

// LaunchPool is StartPool without the waiting, for enforcers that get their policies later.
func (s *Stage) LaunchPool(o PoolOptions) (Pool, error) {
	pool := make(Pool, o.Size)
	for i := range pool {
		address := func(port int) (string, error) {
			if o.BasePort == 0 {
				return s.Ports.Free(s.Context)
			}
			return loopback.Free(s.Context, o.BasePort+10*port+i+1)
		}
		var err error
		if pool[i], err = s.newEnforcer(fmt.Sprintf("%s-%d", cmp.Or(o.Name, "enforcer"), i+1), o.Binary, o.Flags, address); err != nil {
			return nil, err
		}
	}
	for _, e := range pool {
		e.Env = slices.Clone(o.Env)
		e.Peers = pool.Each(func(peer *Enforcer) string { return peer.Gossip })
		if o.Configure != nil {
			o.Configure(e)
		}
		if err := e.Start(); err != nil {
			return nil, err
		}
	}
	return pool, nil
}

// Each returns one string for each enforcer, such as an address.
func (p Pool) Each(of func(*Enforcer) string) []string {
	all := make([]string, len(p))
	for i, e := range p {
		all[i] = of(e)
	}
	return all
}

// AwaitConnected waits until every enforcer is ready and has all the others as peers.
func (p Pool) AwaitConnected() error {
	for _, e := range p {
		err := e.stage.Eventually(e.Name+" to be ready and connected", func() error {
			state, err := e.State()
			if err == nil && (!state.Ready || len(state.Peers) < len(p)-1) {
				err = fmt.Errorf("ready is %v, with %d of %d peers", state.Ready, len(state.Peers), len(p)-1)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Metrics returns the sum of each series over all enforcers.
func (p Pool) Metrics() (Metrics, error) {
	total := Metrics{}
	for _, e := range p {
		metrics, err := e.Metrics()
		if err != nil {
			return nil, err
		}
		for series, value := range metrics {
			total[series] += value
		}
	}
	return total, nil
}

// AwaitWaiting waits until n requests wait their turn in a pool. It gives up after half of the longest wait, so a request
// that times out does not count as one that has left.
func (s *Stage) AwaitWaiting(p Pool, n int) error {
	_, err := s.Within(fmt.Sprintf("%d waiting requests", n), 30*time.Second, func() error {
		metrics, err := p.Metrics()
		if got := metrics.Sum("sluice_queue_requests"); err == nil && int(got) != n {
			err = fmt.Errorf("%v requests wait", got)
		}
		return err
	})
	return err
}
