package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

const isPro = "request.headers['x-plan'] == 'pro'"

// sending returns a request of a client with further headers, given as names and values.
func sending(key string, headers ...string) *request.Request {
	req := client(key)
	for i := 0; i < len(headers); i += 2 {
		req.HTTP.Headers.(request.Values)[headers[i]] = headers[i+1]
	}
	return req
}

// admits sends requests to the nodes in turn, each after a pause. It returns how many were admitted.
func (p *pool) admits(req *request.Request, n int, pause limit.Span) (count int) {
	for i := range n {
		p.askAndWait(i%len(p.nodes), req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				count++
			}
		})
		p.Run(pause)
	}
	return count
}

func TestAnUpgradeFrom3To5Admits5(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		for _, sharing := range []string{"Gossip", "Exact", "Local"} {
			for _, per := range []string{"1m", "24h"} { // without and with records
				t.Run(algorithm+" "+sharing+" "+per, func(t *testing.T) {
					l := window(algorithm, sharing, policy.Rate{Requests: 3, Per: per})
					nodes := 3
					l.Overrides = []policy.Override{{When: []string{isPro}, Rate: &policy.Rate{Requests: 5, Per: per}}}
					if sharing == "Local" {
						nodes = 1
					}
					p := newCurrentPool(t, nodes, l)
					pause := 300 * limit.Millisecond
					free := p.admits(client("a"), 6, pause)
					pro := p.admits(sending("a", "x-plan", "pro"), 6, pause)
					again := p.admits(client("a"), 3, pause) + p.admits(sending("a", "x-plan", "pro"), 3, pause)
					if free != 3 || pro != 2 || again != 0 {
						t.Errorf("admitted %d, then %d as pro, and %d after two more changes; want 3, 2 and 0", free, pro, again)
					}
				})
			}
		}
	}
}

// The owner's denial of the lower plan is valid for a while, but says nothing about the higher one.
func TestAnUpgradeActsAtOnce(t *testing.T) {
	l := window(policy.FixedWindow, "Exact", policy.Rate{Requests: 3, Per: "1m"})
	l.Overrides = []policy.Override{{When: []string{isPro}, Rate: &policy.Rate{Requests: 5, Per: "1m"}}}
	for node := range 3 {
		p := newCurrentPool(t, 3, l)
		got := request.Denied
		p.admits(client("a"), 3, limit.Second)
		p.askAndWait(node, client("a"), func(*request.Answer, limit.Span) {
			p.At(p.Now(), func() {
				p.askAndWait(node, sending("a", "x-plan", "pro"), func(ans *request.Answer, _ limit.Span) { got = ans.Outcome })
			})
		})
		p.Run(limit.Second)
		if got != request.Admitted {
			t.Errorf("node %d: the first request after the upgrade is %v", node, got)
		}
	}
}

func TestAnUpgradeKeepsTheSlotsInUse(t *testing.T) {
	l := exports()
	l.InFlight = &policy.InFlight{Requests: 3, Timeout: "1m"}
	l.Overrides = []policy.Override{{When: []string{isPro}, InFlight: &policy.InFlightOverride{Requests: 5}}}
	e := newEngine(t, compile(t, l))
	holds := uint64(0)
	take := func(req *request.Request) (granted int) {
		for range 6 {
			holds++
			var ans request.Answer
			if _, err := e.Reserve(start, req, &ans, &engine.Reservation{Hold: hold.ID{Hi: holds, Lo: holds << 8}, SlotsOnly: true}, nil); err == nil && ans.Outcome == request.Admitted {
				granted++
			}
		}
		return granted
	}
	if free, pro := take(client("a")), take(sending("a", "x-plan", "pro")); free != 3 || pro != 2 {
		t.Errorf("%d slots, and %d more as pro; want 3 and 2", free, pro)
	}
}

func TestAPlanHasItsWeight(t *testing.T) {
	l := capacityOf(400, "1s", 0)
	l.Overrides = []policy.Override{{When: []string{isPro}, Weight: 3}}
	p := newCurrentPool(t, 3, l)
	var free, pro int
	for second := range 20 {
		if second == 10 {
			free = 0
			pro = 0
		}
		for range 500 {
			node := p.nodes[p.Rand().IntN(3)]
			free += admitted(node, p.Now(), client("a"), 1)
			pro += admitted(node, p.Now(), sending("b", "x-plan", "pro"), 1)
			p.Run(2 * limit.Millisecond)
		}
	}
	if free < 900 || free > 1100 || pro < 2700 || pro > 3300 {
		t.Errorf("in 10 s the clients got %d and %d, want about 1000 and 3000", free, pro)
	}
}

func TestTheFirstMatchingOverrideApplies(t *testing.T) {
	const fails = "int(request.headers['x-age']) > 3"
	rate := func(n int64) *policy.Rate { return &policy.Rate{Requests: n, Per: "1h"} }
	for name, c := range map[string]struct {
		overrides []policy.Override
		want      int
	}{
		"a key before a plan":         {[]policy.Override{{Key: []string{"a"}, Rate: rate(7)}, {When: []string{isPro}, Rate: rate(8)}}, 7},
		"a plan before a key":         {[]policy.Override{{When: []string{isPro}, Rate: rate(8)}, {Key: []string{"a"}, Rate: rate(7)}}, 8},
		"a plan of another client":    {[]policy.Override{{When: []string{isPro}, Key: []string{"b*"}, Rate: rate(8)}}, 5},
		"a plan of this client":       {[]policy.Override{{When: []string{isPro}, Key: []string{"a*"}, Rate: rate(8)}}, 8},
		"one condition is false":      {[]policy.Override{{When: []string{isPro, "request.method == 'PUT'"}, Rate: rate(8)}}, 5},
		"a failure is not unlimited":  {[]policy.Override{{When: []string{fails}, Unlimited: true}}, 5},
		"a failure gives no more":     {[]policy.Override{{When: []string{fails}, Rate: rate(8)}}, 5},
		"a failure may give less":     {[]policy.Override{{When: []string{fails}, Rate: rate(2)}}, 2},
		"a failure escapes no denial": {[]policy.Override{{When: []string{fails}, Deny: true}}, 0},
		"the body is unknown":         {[]policy.Override{{When: []string{"request.json['model'] != 'large'"}, Unlimited: true}}, 5},
	} {
		l := perClient("client", 5, "1h", 0)
		l.Overrides = c.overrides
		if got := admitted(newEngine(t, compile(t, l)), start, sending("a", "x-plan", "pro"), 20); got != c.want {
			t.Errorf("%s: admitted %d, want %d", name, got, c.want)
		}
	}
}

func TestLeavingOutThePlanEscapesNoLimit(t *testing.T) {
	l := total("client", 2, "1h")
	l.Key = []string{"descriptor['user']"}
	l.Overrides = []policy.Override{{When: []string{"descriptor['plan'] == 'pro' || " + isPro}, Unlimited: true}}
	if got := admitted(newEngine(t, compile(t, l)), start, described("a", 1), 5); got != 2 {
		t.Errorf("admitted %d, want 2", got)
	}
}
