package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

const listedPrices = "usage.output * {'small': 2, 'large': 10, 'medium': 5}[usage.model]"

// form returns a multipart body with the boundary b, for pairs of a name and a value.
func form(pairs ...string) (body string) {
	for pair := range slices.Chunk(pairs, 2) {
		body += "--b\r\nContent-Disposition: form-data; name=\"" + pair[0] + "\"\r\n\r\n" + pair[1] + "\r\n"
	}
	return body + "--b--\r\n"
}

func TestWhatAModelWithoutAPriceCosts(t *testing.T) {
	const dated = `{"model":"small-2026-08-07","usage":{"completion_tokens":100}}`
	const unlisted = `{"model":"small-pro","usage":{"completion_tokens":100}}`
	queued := policy.Limit{
		Algorithm: policy.FairShare, Key: []string{"request.host"}, Rate: policy.Rate{Requests: 1e6, Per: "1m"}, Burst: 1e5,
		Wait: &policy.Wait{UpTo: "5s"}, Cost: listedPrices,
	}
	shadow := daily(1e6, listedPrices)
	shadow.Mode = policy.Shadow
	for name, c := range map[string]struct {
		limit                policy.Limit
		method, body, answer string
		want                 string
	}{
		"a listed model":               {daily(1e6, listedPrices), "POST", `{"model":"small"}`, `{"usage":{"completion_tokens":100}}`, "200 used, 0 errors"},
		"a dated response":             {daily(1e6, listedPrices), "POST", `{"model":"small"}`, dated, "200 used, 1 errors"},
		"one without usage":            {daily(1e6, listedPrices), "POST", `{"model":"small","max_tokens":7}`, `{"model":"other"}`, "14 used, 1 errors"},
		"a dated request":              {daily(1e6, listedPrices), "POST", `{"model":"small-2026-08-07"}`, dated, "refused for no_price, 0 used, 1 errors"},
		"no model":                     {daily(1e6, listedPrices), "POST", `{}`, `{"model":"medium","usage":{"completion_tokens":100}}`, "500 used, 0 errors"},
		"a form":                       {daily(1e6, listedPrices), "POST", form("model", "small"), `{"usage":{"completion_tokens":100}}`, "200 used, 0 errors"},
		"an unlisted model in a form":  {daily(1e6, listedPrices), "POST", form("model", "other"), dated, "refused for no_price, 0 used, 1 errors"},
		"two models in a form":         {daily(1e6, listedPrices), "POST", form("model", "small", "model", "medium"), unlisted, "1000 used, 1 errors"},
		"another spelling":             {daily(1e6, listedPrices), "POST", form("Model", "small"), unlisted, "1000 used, 1 errors"},
		"a file that imitates a field": {daily(1e6, listedPrices), "POST", form("file", "name=\"model\"\r\n\r\nsmall"), unlisted, "1000 used, 1 errors"},
		"only a dated response":        {daily(1e6, listedPrices), "POST", `{}`, dated, "200 used, 1 errors"},
		"an alias":                     {daily(1e6, listedPrices), "POST", `{"model":"small"}`, strings.Replace(dated, "small", "tiny", 1), "200 used, 1 errors"},
		"an ignored model":             {daily(1e6, listedPrices), "POST", `{"model":"small"}`, strings.Replace(dated, "small", "Medium", 1), "500 used, 1 errors"},
		"a missing header":             {daily(1e6, "usage.output * int(request.headers['x-price'])"), "POST", `{}`, dated, "refused for no_price, 0 used, 1 errors"},
		"in a queue":                   {queued, "POST", `{"model":"other"}`, dated, "refused for no_price, 0 used, 1 errors"},
		"in mode Shadow":               {shadow, "POST", `{"model":"other"}`, dated, "would be refused, 0 used, 1 errors"},
		"a page":                       {daily(1e6, listedPrices), "GET", "", "ok", "0 used, 0 errors"},
		"usage without a prompt":       {daily(1e6, listedPrices), "GET", "", unlisted, "1000 used, 1 errors"},
		"a cost with the status":       {daily(1e6, "response.status == 200 ? "+listedPrices+" : 0"), "POST", `{"model":"other"}`, unlisted, "1000 used, 1 errors"},
	} {
		f, req := alone(t, c.limit)
		req.HTTP = &request.HTTP{Method: c.method, Path: "/v1/responses"}
		if strings.HasPrefix(c.body, "--b") {
			req.HTTP.Headers = request.Values{"content-type": "multipart/form-data; boundary=b"}
		}
		req.MaxWait = limit.Second
		req.Body = request.BodyAbsent
		if c.body != "" {
			req.Body = request.BodyFollows
		}
		var ans request.Answer
		var got string
		x := f.Open(req, &ans)
		if _, _, next := x.Bodies().Request([]byte(c.body), true); next == Decide && !x.Bodies().Decide() {
			got = fmt.Sprint("refused for ", ans.Refusal.Reason, ", ")
		} else {
			response := &request.Response{Status: 200}
			x.Bodies().BeginResponse(200, request.Values{"content-type": "application/json"})
			x.Bodies().Response([]byte(c.answer), true)
			x.Bodies().Describe(response)
			x.End(response)
		}
		if slices.ContainsFunc(ans.Applied, func(v request.Verdict) bool { return v.Doubt.Refuses() }) {
			got += "would be refused, "
		}
		got += fmt.Sprint(balancesAt(f.Runner.now(), f.Engine, req)[0].Used, " used, ", f.Engine.Inspector().Report().Failed, " errors")
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// reserving returns the operation of /v1/reserve at a node. The usage may be nil.
func (p *simulatedPool) reserving(node int, cost limit.Amount, usage *request.Usage) *Reserve {
	r := p.opening(node)
	r.Request.Cost = cost
	r.Request.Usage = usage
	r.Reservation = engine.Reservation{Hold: r.Reservation.Hold, Timeout: limit.Minute}
	return r
}

func TestAReservationHoldsWhatItsCallerStates(t *testing.T) {
	for name, c := range map[string]struct {
		formula  string
		cost     limit.Amount
		usage    *request.Usage
		min, max int // of 40 parallel reservations that pass
	}{
		"a cost":               {listedPrices, 45_000, nil, 2, 3},
		"a usage":              {listedPrices, 1, &request.Usage{Output: 4500, Model: "large"}, 2, 3},
		"a usage below a cost": {listedPrices, 45_000, &request.Usage{Output: 10, Model: "large"}, 40, 40},
		"an unpriced usage":    {listedPrices, 1, &request.Usage{Output: 10, Model: "other"}, 0, 0},
		"a cost in a header":   {"int(response.headers['x-cost'])", 45_000, nil, 2, 3},
		"a count of failures":  {failedLogin, 45_000, nil, 40, 40},
	} {
		budget := daily(100_000, c.formula)
		budget.Sharing = "Exact"
		p := newSimulatedPool(t, 3, compile(t, budget))
		admitted := 0
		for i := range 40 {
			r := p.reserving(i%3, c.cost, c.usage)
			if err := p.run(r); err != nil {
				t.Fatal(err)
			}
			if r.granted {
				admitted++
			}
		}
		if admitted < c.min || admitted > c.max {
			t.Errorf("%s: %d reservations pass, want %d to %d", name, admitted, c.min, c.max)
		}
	}
}

func TestAnyNodeKnowsTheModelOfAReservation(t *testing.T) {
	for stated, want := range map[*request.Usage]limit.Amount{{Output: 1, Model: "small"}: 200, nil: 1000} {
		p := newSimulatedPool(t, 2, compile(t, daily(100_000, listedPrices)))
		r := p.reserving(0, 1, stated)
		if err := p.run(r); err != nil {
			t.Fatal(err)
		}
		response := used(100)
		response.Usage.Model = "tiny"
		if err := p.settleItemized(1, r.Handle(), request.Settlement{Response: response}); err != nil {
			t.Fatal(err)
		}
		p.expectUsed(want)
	}
}

// limits.proto promises the length.
func TestAHandleWithTheLongestModelFitsIntoAURL(t *testing.T) {
	const large = 1_000_000_000
	budget := perYear(large)
	budget.Cost = "usage.output * size(usage.model)"
	f, req := alone(t, append(slices.Repeat([]policy.Limit{budget}, hold.MaxParts), slices.Repeat([]policy.Limit{oneSlot("1h")}, hold.MaxSlots)...)...)
	req.Usage = &request.Usage{Output: large, Model: strings.Repeat("m", 256)}
	if handle := reserve(t, f, req, 24*time.Hour); len(handle) > 5000 {
		t.Errorf("the handle has %d characters", len(handle))
	}
}
