package queueing

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

const (
	tokenTime   = 10 * limit.Millisecond // the bucket of a vendor gains one token in each step of this time
	vendorBurst = 500
	vendorSteps = 100_000
)

// vendor is a shared rate whose clients never give up.
type vendor struct {
	order   *Order
	workers []*worker
	level   limit.Amount
	now     limit.Instant
}

// worker is a client that sends a request whenever its demand has added up to the cost.
type worker struct {
	variant      uint16
	weight       float64
	demand       float64 // part of the rate
	cost         limit.Amount
	oneAtATime   bool // it pauses for a step between two requests, and catches up afterwards
	wanted       float64
	line         []limit.Instant
	got          float64
	longestDelay limit.Span // at the head of its line
	servedAt     limit.Instant
}

func randomVendor(seed uint64) *vendor {
	r := rand.New(rand.NewPCG(seed, 2))
	rule := &fair.Rule{Total: 100, Burst: vendorBurst, BurstTime: limit.Second}
	v := &vendor{}
	for i := range 2 + r.IntN(10) {
		w := &worker{variant: uint16(i), weight: pick(r, 1., 1, 3, 10), demand: pick(r, .01, .03, .1, .5, 1), oneAtATime: r.IntN(3) == 0}
		w.cost = limit.Amount(math.Pow(vendorBurst, r.Float64()))
		if i == 0 {
			w.demand = 1
			w.cost = vendorBurst * 4 / 5
		}
		rule.Classes = append(rule.Classes, fair.Class{Weight: w.weight})
		v.workers = append(v.workers, w)
	}
	v.order = NewOrder(rule)
	return v
}

func (v *vendor) tell(w *worker) {
	d := Demand{Variant: w.variant}
	if len(w.line) > 0 {
		d = Demand{Variant: w.variant, Waits: true, Since: w.line[0], Cost: w.cost}
	}
	v.order.Set(v.now, limit.Key{Hi: uint64(w.variant)}, d)
}

func (v *vendor) step() {
	v.now = v.now.Add(tokenTime)
	v.level = min(vendorBurst, v.level+1)
	for _, w := range v.workers {
		w.wanted += w.demand
		if w.wanted >= float64(w.cost) && (len(w.line) == 0 || !w.oneAtATime) {
			w.wanted -= float64(w.cost)
			w.line = append(w.line, v.now)
			v.tell(w)
		}
	}
	for v.order.WaitingWeight() > 0 {
		key, missing := v.order.FirstForTokens(v.now, Tokens{Free: v.level, Overflows: v.level == vendorBurst})
		if missing > 0 {
			return
		}
		w := v.workers[key.Hi]
		v.order.GrantTokens(v.now, key)
		v.level -= w.cost
		w.got += float64(w.cost)
		w.longestDelay = max(w.longestDelay, v.now.Sub(max(w.line[0], w.servedAt)))
		w.servedAt = v.now
		w.line = w.line[1:]
		v.tell(w)
	}
}

// fairLevel returns the max-min fair part of the rate for a weight of 1.
func (v *vendor) fairLevel() float64 {
	low := 0.
	high := 1.
	for range 40 {
		middle := (low + high) / 2
		sum := 0.
		for _, w := range v.workers {
			sum += min(w.demand, middle*w.weight)
		}
		if sum < 1 {
			low = middle
		} else {
			high = middle
		}
	}
	return high
}

func TestClientsGetTheirSharesOfARateWhateverTheyCost(t *testing.T) {
	worst := 1.
	slowest := 0.
	for seed := range uint64(*seeds / 4) {
		v := randomVendor(seed)
		for range vendorSteps {
			v.step()
		}
		level := v.fairLevel()
		weights := 0.
		for _, w := range v.workers {
			weights += w.weight
		}
		for i, w := range v.workers {
			due := vendorSteps*min(w.demand, level*w.weight) - vendorBurst - float64(w.cost)
			worst = min(worst, w.got/max(1, due))
			if w.got < .75*due {
				t.Errorf("seed %d: client %d (weight %v, cost %d) gets %.0f tokens of %.0f", seed, i, w.weight, w.cost, w.got, due)
			}
			share := w.weight / weights // even if all clients wait
			refill := float64(w.cost) / share * float64(tokenTime)
			if w.demand < share/2 {
				slowest = max(slowest, float64(w.longestDelay)/refill)
				if float64(w.longestDelay) > 6*refill {
					t.Errorf("seed %d: modest client %d (weight %v, cost %d) waits %v, and its share pays in %v",
						seed, i, w.weight, w.cost, w.longestDelay.Duration(), limit.Span(refill).Duration())
				}
			}
		}
	}
	t.Logf("each client got at least %.2f of its due; a modest one waited at most %.1f times as long as its share needs", worst, slowest)
}
