package estimate_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// history drives a ledger with random events.
type history struct {
	*owner
	t           *rapid.T
	now         limit.Instant
	pool        estimate.Pool
	seq         uint32
	used        map[int32]int64 // tokens, by node
	incarnation map[int32]uint32
	late        int64 // tokens that the former owner has passed on
}

// event changes a ledger. It returns by how many tokens the start of totalUsed may change.
type event struct {
	name string
	run  func(h *history) (shift float64)
}

// anyShift is for events after which a count begins anew.
var anyShift = math.Inf(1)

// The invariants in the comment of Ledger hold after each event of a random history.
func TestLedgerInvariants(t *testing.T) {
	events := []event{
		{"report", (*history).report},
		{"register", (*history).register},
		{"restart", (*history).restart},
		{"time", (*history).passTime},
		{"node down", (*history).nodeDown},
		{"partition", (*history).partition},
		{"receive hand-over", (*history).receiveHandOver},
		{"hand over", (*history).handOver},
	}
	rapid.Check(t, func(t *rapid.T) {
		params := hourly
		if rapid.Bool().Draw(t, "bucket") {
			params = bucket(1000, limit.Second, 1000)
		}
		wait := limit.Span(rapid.IntRange(0, 1).Draw(t, "collecting")) * 25 * limit.Millisecond
		h := &history{
			owner: newOwner(params, 4, start.Add(wait)), t: t, now: start, pool: estimate.Pool{PredictFor: limit.Second},
			used: map[int32]int64{}, incarnation: map[int32]uint32{},
		}
		totalStart := 0.0
		for range rapid.IntRange(1, 60).Draw(t, "events") {
			e := rapid.SampledFrom(events).Draw(t, "event")
			shift := e.run(h)
			h.checkSums(e.name)
			next := h.TotalUsed(&h.params, &h.rule, h.now) - h.ForecastUsed()
			if math.Abs(next-totalStart) > shift+1e-3 { // 1e-3 tokens for rounding errors
				t.Fatalf("%s: the start of totalUsed changed from %v to %v, want a change of at most %v", e.name, totalStart, next, shift)
			}
			totalStart = next
		}
	})
}

func (h *history) checkSums(event string) {
	got := h.Sums()
	want := h.ForecastSums()
	for _, c := range []struct {
		name      string
		got, want float64
	}{
		{"constantRate", got.ConstantRate, want.ConstantRate},
		{"proportionalDemand", got.ProportionalDemand, want.ProportionalDemand},
		{"totalDemand", got.TotalDemand, want.TotalDemand},
	} {
		if math.Abs(c.got-c.want) > 1e-4 {
			h.t.Fatalf("%s: %s is %v, want %v, the sum over all forecasts", event, c.name, c.got, c.want)
		}
	}
}

func (h *history) drawNode() int32 { return rapid.Int32Range(1, 3).Draw(h.t, "node") }

// send applies a report of a node, which has used more tokens since the previous one.
func (h *history) send(node int32, rep estimate.Report) {
	h.seq++
	h.used[node] += rapid.Int64Range(0, 200).Draw(h.t, "used")
	rep.Used = h.used[node]
	rep.Generation = 1
	rep.Level = rapid.Float64Range(-100, 1000).Draw(h.t, "level")
	rep.Demand = rapid.Float64Range(0, 2000).Draw(h.t, "demand")
	rep.Rate = rep.Demand * rapid.Float64Range(0, 1).Draw(h.t, "admitted")
	from := estimate.Sender{Node: node, Incarnation: h.incarnation[node], Seq: h.seq}
	h.Apply(&h.params, &h.rule, from, &rep, h.now)
}

func (h *history) report() (shift float64) {
	h.send(h.drawNode(), estimate.Report{Fresh: true})
	return 0
}

func (h *history) register() (shift float64) {
	records := h.Records()
	others := rapid.Float64Range(0, 2000).Draw(h.t, "others")
	h.send(h.drawNode(), estimate.Report{Register: true, OthersRate: others / 2, OthersDemand: others, Unreported: 5})
	if h.Records() > records {
		return anyShift
	}
	return 0
}

func (h *history) restart() (shift float64) {
	node := h.drawNode()
	h.incarnation[node]++
	h.used[node] = 0
	h.send(node, estimate.Report{Fresh: true})
	return anyShift
}

// passTime checks the ledger up to a second later. The check ends old forecasts, and their
// fractions of a token stay charged. After a partition, it can also refund unreported usage.
func (h *history) passTime() (shift float64) {
	h.now = h.now.Add(limit.Span(rapid.Int64Range(0, int64(limit.Second)).Draw(h.t, "duration")))
	h.checkIn(h.now, h.pool, 1, 2)
	if h.pool.OwnerSilentSince != 0 {
		return anyShift
	}
	return float64(h.Records())
}

func (h *history) nodeDown() (shift float64) {
	node := h.drawNode()
	h.NodeDown(&h.params, &h.rule, node, h.now.Add(-limit.Second), h.now)
	if rapid.Bool().Draw(h.t, "reachable after all") {
		h.NodeNotDown(&h.params, &h.rule, node, h.now)
	}
	return 0
}

// partition makes a node unreachable, or ends a partition.
func (h *history) partition() (shift float64) {
	if h.pool.Minority {
		h.pool = estimate.Pool{PredictFor: limit.Second, Reachable: 3, OwnerSilentSince: start.Add(-limit.Second)}
		return 0
	}
	h.pool = estimate.Pool{PredictFor: estimate.Hold, Minority: true}
	h.NodeUnreachable(&h.params, &h.rule, h.drawNode(), h.now)
	return anyShift
}

func (h *history) receiveHandOver() (shift float64) {
	h.seq++
	h.late += rapid.Int64Range(0, 50).Draw(h.t, "late")
	rep := estimate.Report{HandOver: true, Register: true, Used: h.late, Level: 500, OthersRate: 300, OthersDemand: 600}
	h.Apply(&h.params, &h.rule, estimate.Sender{Node: 9, Seq: h.seq}, &rep, h.now)
	return anyShift
}

func (h *history) handOver() (shift float64) {
	h.HandOver(&h.params, &h.rule, h.now)
	if rapid.Bool().Draw(h.t, "cancel") {
		h.CancelHandOver()
	}
	return 0
}
