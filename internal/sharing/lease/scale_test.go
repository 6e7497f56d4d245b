package lease_test

import (
	"flag"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The size of the simulation; make keys sets it.
var (
	manyNodes = flag.Int("nodes", 100, "nodes of the larger pool in TestALargePoolSharesTheKeysEvenly, more than 10")
	manyKeys  = flag.Int("keys", 100_000, "number of clients, each with one request, at most 1000000")
)

// A large pool distributes its keys evenly, so each node needs less memory than in a small
// pool.
func TestALargePoolSharesTheKeysEvenly(t *testing.T) {
	suite.Only(t, suite.Long)
	few, many := askOnce(t, 10, *manyKeys), askOnce(t, *manyNodes, *manyKeys)
	if each := few.heap / few.counters; each > 450 { // --max-keys says about 400
		t.Errorf("a ledger or lease needs %.0f bytes, want at most 450", each)
	}
	if most := few.heap * 10 / float64(*manyNodes) * 1.5; many.heap > most {
		t.Errorf("each of %d nodes needs %.0f bytes, and each of 10 nodes %.0f: want at most %.0f", *manyNodes, many.heap, few.heap, most)
	}
}

// footprint is the memory of a node, as the mean of a pool: the number of ledgers, copies and
// leases, and their bytes.
type footprint struct{ counters, heap float64 }

// askOnce sends one request of each client to a random node.
func askOnce(t *testing.T, nodes, keys int) footprint {
	p := newPool(t, 1, nodes, bucket(10, limit.Hour, 10))
	before := memory.Live()
	stop := p.load(500_000, func(i int) uint64 { return uint64(i % keys) }, p.anywhere)
	p.world.Run(limit.Span(float64(keys) / 500_000 * float64(sec)))
	stop()
	p.world.Run(sec) // until all requests are decided and all copies have arrived
	asked := len(p.arrivals)
	admitted := len(p.admissions)
	if admitted != asked {
		t.Errorf("%d nodes: %d of %d requests were admitted, want all", nodes, admitted, asked)
	}
	p.history = history{}
	perNode := float64(memory.Live()-before) / float64(nodes)
	var ledgers, leases, answered, decided []int
	for _, m := range p.nodes {
		s := m.node.Stats()
		ledgers = append(ledgers, s.Books)
		leases = append(leases, s.Leases)
		answered = append(answered, int(s.Answered))
		decided = append(decided, int(s.Here+s.Answered))
	}
	t.Logf("%4d nodes, %d clients: a node answers %.0f Asks, at most %d; it stores %.0f ledgers and copies, at most %d, and %.0f leases, in %.0f KB",
		nodes, keys, mean(answered), slices.Max(answered), mean(ledgers), slices.Max(ledgers), mean(leases), perNode/1000)
	for what, of := range map[string][]int{"ledgers": ledgers, "Asks": answered, "decisions": decided} {
		if most := float64(slices.Max(of)); most > 1.25*mean(of) {
			t.Errorf("%d nodes: one of them has %.0f %s, want at most 1.25 times the mean, %.0f", nodes, most, what, mean(of))
		}
	}
	if all := mean(ledgers) * float64(nodes); math.Abs(all-2*float64(keys)) > float64(keys)/1000 {
		t.Errorf("%d nodes store %.0f ledgers in total, want %d and as many copies", nodes, all, keys)
	}
	return footprint{mean(ledgers) + mean(leases), perNode}
}

func mean(of []int) float64 {
	sum := 0
	for _, n := range of {
		sum += n
	}
	return float64(sum) / float64(len(of))
}
