package call

import (
	"cmp"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// withPrices returns a snapshot with one large yearly budget, which costs usage.price.
func withPrices(t testing.TB, sharing string, prices ...policy.Price) *policy.Snapshot {
	t.Helper()
	budget := perYear(1e15)
	budget.Name = "spend"
	budget.Key = []string{"request.host"}
	budget.Cost = "usage.price"
	budget.Sharing = sharing
	s, err := policy.Compile(policy.New("default", []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Usage: policy.Auto, Prices: prices, Limits: []policy.Limit{budget},
	}}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// smallAndOthers returns a list with an output price for the model small, and 10 for all others.
func smallAndOthers(output string) []policy.Price {
	return []policy.Price{{Model: "small", Input: "0", Output: output}, {Model: "*", Input: "0", Output: "10"}}
}

func TestWhatAProxiedCallHoldsAndPaysByAPriceList(t *testing.T) {
	answer := func(model string) string { return `{"model":"` + model + `","usage":{"completion_tokens":101}}` }
	for name, c := range map[string]struct {
		body, answer string
		held, used   limit.Amount
	}{
		"a listed model":   {`{"model":"small","max_tokens":200}`, answer("small"), 100, 51},
		"a dated response": {`{"model":"small","max_tokens":200}`, answer("small-2026-08-07"), 100, 51},
		"an alias":         {`{"model":"small","max_tokens":200}`, answer("tiny"), 100, 51},
		"a dated request":  {`{"model":"small-2026-08-07","max_tokens":200}`, answer("small-2026-08-07"), 100, 51},
		"no model":         {`{"max_tokens":200}`, answer("small"), 2000, 51},
		"no usage":         {`{"model":"small","max_tokens":200}`, `{}`, 100, 100},
		"a form":           {form("model", "small"), answer(""), 512, 51},
	} {
		f, req := alone(t, perYear(1))
		f.Engine.Driver().SetPolicy(f.Runner.now(), withPrices(t, "", smallAndOthers("0.5")...))
		req.HTTP = &request.HTTP{Method: "POST", Path: "/v1/responses"}
		if strings.HasPrefix(c.body, "--b") {
			req.HTTP.Headers = request.Values{"content-type": "multipart/form-data; boundary=b"}
		}
		req.Body = request.BodyFollows
		x := open(t, f, req)
		if _, _, next := x.Bodies().Request([]byte(c.body), true); next != Decide || !x.Bodies().Decide() {
			t.Fatalf("%s is not admitted with its body", name)
		}
		held := balancesAt(f.Runner.now(), f.Engine, req)[0].Held

		f.Engine.Driver().SetPolicy(f.Runner.now(), withPrices(t, "", smallAndOthers("7")...)) // too late for this call
		response := &request.Response{Status: 200}
		x.Bodies().BeginResponse(200, request.Values{"content-type": "application/json"})
		x.Bodies().Response([]byte(c.answer), true)
		x.Bodies().Describe(response)
		x.End(response)
		used := balancesAt(f.Runner.now(), f.Engine, req)[0].Used
		if failed := f.Engine.Inspector().Report().Failed; held != c.held || used != c.used || failed != 0 {
			t.Errorf("%s holds %d and pays %d with %d errors, want %d and %d", name, held, used, failed, c.held, c.used)
		}
	}
}

func TestASettlementAtAnyNodePaysTheRequestedModelByTheCurrentList(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		p := newSimulatedPool(t, 2, withPrices(t, sharing, smallAndOthers("2")...))
		r := p.reserving(0, 1, &request.Usage{Output: 1000, Model: "small"})
		if err := p.run(r); err != nil {
			t.Fatal(err)
		}
		if held := r.Reservation.ResponseHolds()[0].Estimate; held != 2000 {
			t.Errorf("sharing %q: the reservation holds %d, want 2000", sharing, held)
		}
		for _, e := range p.nodes {
			e.Driver().SetPolicy(p.Now(), withPrices(t, sharing, smallAndOthers("3")...))
		}
		if err := p.settleItemized(1, r.Handle(), request.Settlement{Response: used(100)}); err != nil {
			t.Fatal(err)
		}
		p.expectUsed(300)
	}
}

// randomPrices returns a list of 100 entries, with names and prefixes that overlap.
func randomPrices(random *rand.Rand) (all []policy.Price) {
	price := func() string {
		decimals := fmt.Sprintf(".%06d", random.IntN(1e6))[:2+random.IntN(6)]
		return fmt.Sprint(random.IntN([]int{1, 10, 700}[random.IntN(3)]), []string{"", decimals, decimals}[random.IntN(3)])
	}
	optional := func() string { return []string{"", price()}[random.IntN(2)] }
	for _, n := range random.Perm(100) {
		model := fmt.Sprint("model-", n, []string{"", "*"}[random.IntN(2)])
		if n == 0 {
			model = "*"
		}
		all = append(all, policy.Price{Model: model, Input: price(), CachedInput: optional(), CacheWrite: optional(), Output: price()})
	}
	return all
}

// exactPrice is usage.price in exact fractions, for a call whose request and response name the same model.
func exactPrice(prices []policy.Price, u *request.Usage) limit.Amount {
	var entry policy.Price
	for _, p := range prices {
		if p.Model == u.Model {
			entry = p
			break
		}
		if prefix, ok := strings.CutSuffix(p.Model, "*"); ok && strings.HasPrefix(u.Model, prefix) && len(p.Model) > len(entry.Model) {
			entry = p
		}
	}
	money := new(big.Rat)
	add := func(tokens int64, perMillion string) {
		price, _ := new(big.Rat).SetString(cmp.Or(perMillion, entry.Input))
		money.Add(money, price.Mul(price, big.NewRat(tokens, 1e6)))
	}
	add(u.Input, entry.Input)
	add(u.CachedInput, entry.CachedInput)
	add(u.CacheWrite, entry.CacheWrite)
	add(u.Output, entry.Output)
	millionths := money.Mul(money, big.NewRat(1e6, 1))
	whole := new(big.Int).Quo(millionths.Num(), millionths.Denom()).Int64()
	if !millionths.IsInt() {
		whole++
	}
	return limit.Amount(whole)
}

// Each call is reserved and settled at random nodes. The balance of its client must then have grown by the exact price.
func TestTenThousandCallsPayTheirExactPrices(t *testing.T) {
	for seed, sharing := range []string{"", "Exact"} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		prices := randomPrices(random)
		p := newSimulatedPool(t, 3, withPrices(t, sharing, prices...))
		tokens := func() int64 { return random.Int64N([]int64{1, 10, 1e4, 1e7}[random.IntN(4)]) }
		bills := map[string]limit.Amount{}
		for i := range 10_000 {
			model := fmt.Sprint("model-", random.IntN(110), []string{"", "", "-pro"}[random.IntN(3)])
			usage := request.Usage{Input: tokens(), CachedInput: tokens(), CacheWrite: tokens(), Output: tokens(), Model: model, Seen: true, Final: true}
			r := p.reserving(random.IntN(3), 1, &request.Usage{Input: tokens(), Output: tokens(), Model: model})
			client := fmt.Sprint("client-", random.IntN(50))
			r.Request.HTTP.Host = client
			if err := p.run(r); err != nil || !r.granted {
				t.Fatalf("sharing %q: call %d is not admitted (%v)", sharing, i, err)
			}
			if err := p.settleItemized(random.IntN(3), r.Handle(), request.Settlement{Response: &request.Response{Status: 200, Usage: usage}}); err != nil {
				t.Fatal(err)
			}
			bills[client] += exactPrice(prices, &usage)
			balance := &Balance{Engine: r.Engine}
			balance.Accounts, _ = r.Engine.Inspector().Accounts(r.Request)
			if err := p.run(balance); err != nil {
				t.Fatal(err)
			}
			if b := balance.Result[0]; b.Used != bills[client] || b.Held != 0 {
				t.Fatalf("sharing %q: after call %d with %+v, %d are used and %d held, want %d and 0", sharing, i, usage, b.Used, b.Held, bills[client])
			}
		}
	}
}

// pricedCaller returns a function that reserves and settles n calls at an engine without peers. The models of its list differ
// only at their ends, and the response has a dated name.
func pricedCaller(b *testing.B, entries int) func(n int) {
	prices := []policy.Price{{Model: "*", Input: "15", Output: "75"}}
	for i := range entries - 1 {
		prices = append(prices, policy.Price{Model: fmt.Sprintf("vendor-model-%03d", i), Input: "0.25", CachedInput: "0.025", Output: "2"})
	}
	now := limit.Instant(1_798_761_600 * limit.Second)
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: now})
	if err != nil {
		b.Fatal(err)
	}
	e.Driver().SetView(now, gossip.View{Expected: 1})
	e.Driver().SetPolicy(now, withPrices(b, "", prices...))
	var number uint64
	return func(n int) {
		for range n {
			number++
			now = now.Add(limit.Millisecond)
			model := prices[1+int(number)%(entries-1)].Model
			req := webRequest()
			req.Usage = &request.Usage{Input: 1000, Output: 1000, Model: model}
			r := &Reserve{Check: Check{Engine: e, Request: req, Answer: new(request.Answer)}}
			r.Reservation = engine.Reservation{Hold: hold.ID{Hi: number, Lo: number << 8}, Timeout: limit.Minute}
			if pending, err := r.Step(now, nil); pending || !r.granted {
				b.Fatalf("the call is not admitted (%v)", err)
			}
			response := used(300)
			response.Usage.Model = model + "-2026-08-07"
			settle, err := NewItemized(now, e, r.Handle(), &request.Settlement{Response: response}, number)
			if err != nil {
				b.Fatal(err)
			}
			if pending, err := settle.Step(now, polling{}); pending || err != nil {
				b.Fatalf("the call is not settled (%v)", err)
			}
		}
		e.Driver().Tick(now, nil)
	}
}

// BenchmarkRatio256PricesToTwo compares whole calls. Both sides take short turns, so a change in the machine's speed affects them alike.
func BenchmarkRatio256PricesToTwo(b *testing.B) {
	const batch = 10
	timed := func(call func(int)) float64 {
		began := time.Now()
		call(batch)
		return float64(time.Since(began)) / batch
	}
	many := pricedCaller(b, policy.MaxPrices)
	two := pricedCaller(b, 2)
	var ofMany, ofTwo []float64
	for b.Loop() {
		ofMany = append(ofMany, timed(many))
		ofTwo = append(ofTwo, timed(two))
	}
	median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[len(times)/2] }
	b.ReportMetric(median(ofMany)/median(ofTwo), "ratio-of-medians")
	b.ReportMetric(median(ofMany), "ns/call")
}
