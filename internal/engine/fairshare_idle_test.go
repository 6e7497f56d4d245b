package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// idleRun is a pool with a capacity per year, whose clients have used a part of it and are idle since.
type idleRun struct {
	*capacityRun
	used []float64 // part of its bucket, by client
}

// newIdleRun lets each client use the same part of its bucket.
func newIdleRun(t *testing.T, seed uint64, nodes, clients int, part float64) *idleRun {
	r := &idleRun{capacityRun: newCapacityRun(t, seed, nodes, capacityOf(1_000_000, "8760h", 0))}
	r.showRunning()
	r.Run(3 * limit.Second)
	for i := range 3 * clients { // until the water level divides the capacity among all, although frames get lost
		r.use(0, i%clients, 20)
		r.Run(200 * limit.Millisecond)
	}
	for i := range clients {
		node := (i + int(seed)) % nodes
		r.use(node, i, part*r.burst/float64(clients))
		r.used = append(r.used, r.usedAt(node, i))
		if r.used[i] < .9*part {
			t.Fatalf("client %d has used %.3f of its bucket, want %v", i, r.used[i], part)
		}
		r.Run(limit.Second)
	}
	r.Run(15 * limit.Second)
	return r
}

// use sends a request that must be admitted.
func (r *idleRun) use(node, client int, tokens float64) {
	if !r.send(node, fmt.Sprint("1-", client), limit.Amount(tokens)) {
		r.t.Fatalf("client %d is denied", client)
	}
}

// usedAt returns the used part of a client's bucket, as one node sees it.
func (r *idleRun) usedAt(node, client int) float64 {
	name := policy.Name{Namespace: "shop", Policy: "web", Limit: "shared"}
	_, reading, _ := r.nodes[node].Inspector().Look(r.Now(), name, []string{fmt.Sprint("1-", client)})
	return float64(reading.ResetAfter) / float64(8760*limit.Hour)
}

// counted returns the part of a client's bucket that the pool had counted as used. The client uses more than the
// allowance of a node, so that the node asks the owner.
func (r *idleRun) counted(client int) float64 {
	node := r.running()
	added := 0.
	for added < .06 {
		before := r.usedAt(node, client)
		r.use(node, client, r.burst/1000)
		added += r.usedAt(node, client) - before
	}
	r.Run(3 * limit.Second)
	return r.usedAt(node, client) - added
}

// drain lets new clients take the rest of the capacity, and returns the tokens of the whole run.
func (r *idleRun) drain() float64 {
	for i := range 300 {
		r.send(r.running(), fmt.Sprint("1-late", i), limit.Amount(r.burst/250))
		r.Run(100 * limit.Millisecond)
	}
	return r.tokensSince(0)
}

func (r *idleRun) running() int {
	return slices.IndexFunc(r.nodes, func(e *engine.Engine) bool { return e != nil })
}

// showRunning gives each node a view of the running nodes, in which some are leaving.
func (r *idleRun) showRunning(leaving ...int) {
	for i, e := range r.nodes {
		if e == nil {
			continue
		}
		v := gossip.View{Leaving: slices.Contains(leaving, i)}
		for _, m := range r.view(i).Members {
			j := slices.Index(r.addrs, m.Address)
			if slices.Contains(leaving, j) {
				m.State = gossip.Leaving
			}
			if r.nodes[j] != nil {
				v.Members = append(v.Members, m)
			}
		}
		e.Driver().SetView(r.Now(), v)
	}
}

// remove stops nodes gracefully, all at once.
func (r *idleRun) remove(nodes ...int) {
	r.showRunning(nodes...)
	r.Run(2 * limit.Second)
	for _, i := range nodes {
		if !r.nodes[i].Driver().Left() {
			r.t.Fatalf("node %d has not left", i)
		}
		r.kill(i)
	}
	r.showRunning()
	r.Run(2 * limit.Second)
}

// add starts nodes, all at once.
func (r *idleRun) add(nodes ...int) {
	for _, i := range nodes {
		r.boot(i)
	}
	r.showRunning()
	r.join()
	r.Run(3 * limit.Second)
}

// replace lets a node crash, and starts it again when the others have noticed.
func (r *idleRun) replace(i int) {
	r.kill(i)
	r.Run(limit.Second)
	r.announce()
	r.Run(2 * limit.Second)
	r.add(i)
}

// checkIdleCounts checks that an event changes neither the counts of idle clients, nor that of their capacity. The event
// begins at each node once.
func checkIdleCounts(t *testing.T, nodes int, parts []float64, event func(r *idleRun, node func(int) int)) {
	g := newGoals(t)
	for first := range nodes {
		seed := uint64(first)
		node := func(i int) int { return (first + i) % nodes }
		for _, part := range parts {
			r := newIdleRun(t, seed, nodes, 6, part)
			event(r, node)
			for client, used := range r.used {
				g.want("the count of a client, relative to its usage", r.counted(client)/used, .97, 1.03)
			}
			r = newIdleRun(t, 0, nodes, 1, part)
			event(r, node)
			g.want("all tokens, relative to a run without the event", r.drain()/newIdleRun(t, 0, nodes, 1, part).drain(), .98, 1.02)
		}
	}
}

// Counters with a tenth used have no backup. With a fifth used, a joining node does not pull them.
// In one run, the last hand-over leaves with an acknowledgement, and gets none itself.
func TestFairShareKeepsIdleCountsInAPoolOfOne(t *testing.T) {
	for name, then := range map[string]func(r *idleRun, node func(int) int){
		"it stays alone": func(*idleRun, func(int) int) {},
		"the pool grows": func(r *idleRun, node func(int) int) { r.add(node(1), node(2)) },
		"it is replaced": func(r *idleRun, node func(int) int) { r.add(node(1)); r.remove(node(0)) },
	} {
		t.Run(name, func(t *testing.T) {
			checkIdleCounts(t, 3, []float64{.1, .2}, func(r *idleRun, node func(int) int) {
				r.remove(node(1), node(2))
				then(r, node)
			})
		})
	}
}

func TestFairShareKeepsIdleCountsThroughCrashes(t *testing.T) {
	suite.Only(t, suite.Long)
	for _, nodes := range []int{2, 3, 5} {
		t.Run(fmt.Sprintf("each of %d nodes crashes in turn", nodes), func(t *testing.T) {
			checkIdleCounts(t, nodes, []float64{.2}, func(r *idleRun, node func(int) int) {
				for i := range nodes {
					r.replace(node(i))
				}
			})
		})
	}
	t.Run("a crash after a rollout", func(t *testing.T) {
		checkIdleCounts(t, 5, []float64{.2}, func(r *idleRun, node func(int) int) {
			for i := range r.nodes {
				r.remove(i)
				r.add(i)
			}
			r.replace(node(0))
		})
	})
}
