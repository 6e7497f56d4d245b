package guest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

const plainLimit = 7

func newNames() *names.Table {
	table := names.New(100_000, nil)
	table.SetLimits(map[uint64]bool{plainLimit: true})
	return table
}

// namingPool is a pool whose guest keeps names, and knows one enforcer "a".
type namingPool struct {
	*pool
	table   *names.Table
	clients int

	batches atomic.Int64 // that the guest has sent
	lose    atomic.Int64 // so many of the next batches get lost
}

func newNamingPool() *namingPool {
	p := &namingPool{pool: newPool("a"), table: newNames()}
	o := p.guest.opts
	send := o.Send
	o.Names = p.table
	o.Send = func(node string, message []byte) error {
		if q, _, _ := decode(message); q.Names != nil {
			p.batches.Add(1)
			if p.lose.Add(-1) >= 0 {
				return nil
			}
		}
		return send(node, message)
	}
	p.guest = NewGuest(o, "")
	return p
}

// host starts an enforcer, and returns its names. Without names, it answers like one of an earlier release.
func (p *namingPool) host(name string, table *names.Table) *names.Table {
	synctest.Wait()
	d := withDomain("shop")
	p.add(name, func() (*policy.Document, string) { return d, d.Digest() }).opts.Names = table
	p.names.Store(&[]string{name})
	return table
}

// serve makes the guest see new clients.
func (p *namingPool) serve(clients int) {
	for range clients {
		random := rand.NewPCG(1, uint64(p.clients))
		p.table.Note(plainLimit, limit.Key{Hi: random.Uint64(), Lo: random.Uint64()}, []string{"\xff", fmt.Sprint(p.clients)})
		p.clients++
	}
}

// arrive checks that a host gets some new names within three questions at the usual pace.
func arrive(t *testing.T, when string, host *names.Table, want int) {
	t.Helper()
	time.Sleep(3*askEvery + time.Millisecond)
	got := host.TakeAll(nil)
	if len(got) != want || slices.ContainsFunc(got, func(n names.Name) bool { return len(n.Parts) != 2 || n.Parts[0] != "\xff" }) {
		t.Errorf("%s: the host has %d new names, want %d: %v", when, len(got), want, got[:min(3, len(got))])
	}
}

func TestEachHostGetsAllNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newNamingPool()
		host := p.host("a", newNames())
		p.run(t)
		p.serve(8000)
		arrive(t, "at first", host, 8000)
		if n := p.batches.Swap(0); n != 5 {
			t.Errorf("the guest has sent %d batches, want 5", n)
		}
		p.serve(1)
		arrive(t, "after one more client", host, 1)
		if n := p.batches.Load(); n != 1 {
			t.Errorf("the guest has sent %d batches for one name", n)
		}
		arrive(t, "after a change of host", p.host("b", newNames()), p.clients)
		host = p.host("b", newNames())
		arrive(t, "after a restart of the host", host, p.clients)
		host.Clear()
		arrive(t, "after a new seed", host, p.clients)
	})
}

func TestLostNamesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newNamingPool()
		host := p.host("a", newNames())
		p.run(t)
		p.lose.Store(2)
		p.serve(10)
		arrive(t, "after two lost questions", host, 10)
	})
}

func TestNamesWaitForAHostThatWantsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newNamingPool()
		p.host("a", nil)
		p.run(t)
		p.serve(10)
		time.Sleep(3*askEvery + time.Millisecond)
		if n := p.batches.Load(); n > 0 {
			t.Errorf("the guest has sent %d batches to a host without names", n)
		}
		arrive(t, "after the upgrade", p.host("a", newNames()), 10)
	})
}

func TestAStoppingGuestSendsItsLastNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newNamingPool()
		host := p.host("a", newNames())
		p.run(t)
		time.Sleep(askEvery / 2)
		p.serve(10)
		p.guest.Flush()
		synctest.Wait()
		if got := host.TakeAll(nil); len(got) != 10 {
			t.Errorf("the host has %d names, want 10", len(got))
		}
	})
}
