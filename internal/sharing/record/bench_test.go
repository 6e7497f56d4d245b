package record

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

func BenchmarkTake(b *testing.B) {
	const keys = 10_000
	for name, rule := range map[string]*Rule{"monthly": monthly(decide.MaxRequests), "bucket": bucket(decide.MaxRequests, day)} {
		b.Run(name, func(b *testing.B) {
			n := lone(0)
			now := start
			i := 0
			n.SetView(now, pairView(true))
			for b.Loop() {
				now += 1000
				i++
				n.Take(now, &Charge{Key: keyOf(i % keys), Rule: rule, Cost: 1})
			}
		})
	}
}

// BenchmarkMerge merges a new version of one cell, and then decides a request.
func BenchmarkMerge(b *testing.B) {
	for _, cells := range []int{3, 30} {
		b.Run(fmt.Sprint(cells, " cells"), func(b *testing.B) {
			n := lone(0)
			rule := monthly(decide.MaxRequests)
			now := start
			for i := range cells {
				writer := lone(1 + i)
				now = start.Add(limit.Span(i/3) * day)
				writer.Add(now, key, rule, 1)
				n.learn(now, writer.entriesOf(key))
			}
			in := n.entriesOf(key)[cells-1:]
			sh := n.shardOf(key)
			for b.Loop() {
				in[0].version++
				n.merge(now, sh, sh.find(key), in, 1)
				n.take(now, rule, 0)
			}
		})
	}
}

// BenchmarkPlanHandOvers measures the pass over all partitions after a change of the view.
func BenchmarkPlanHandOvers(b *testing.B) {
	v := &pool.View{Self: pool.Member{Name: "node-0", Owns: true, Reachable: true}}
	for i := range int32(30) {
		name := fmt.Sprint("node-", i+1)
		v.Peers = append(v.Peers, pool.Member{Name: limit.NodeID(name), Number: i + 1, Address: name, Owns: true, Reachable: true})
	}
	n := lone(0)
	n.SetView(start, v)
	for b.Loop() {
		n.planHandOvers(n.view.Load(), n.view.Load(), false)
	}
}
