package main

import (
	"cmp"
	"time"
)

const (
	workers = 20                     // of the backend
	short   = 200 * time.Millisecond // the mean length of an ordinary request
	brief   = 10 * time.Millisecond  // of a greedy request that only needs a token
	maxWait = 5 * time.Second        // in each queue

	runTime, warmUp = 40 * time.Second, 4 * time.Second

	// leastBusy is the goal for the part of the workers' time or of the rate that is used, in percent.
	leastBusy = 95

	// vendorFile is the cookbook's policy for a vendor, relative to the root of the repository.
	vendorFile = "config/cookbook/vendor.yaml"
)

// scenario describes the clients of a backend, and what Sluice with wait must achieve for them.
type scenario struct {
	name, about string
	rate        *rate // nil: the clients share the workers instead
	greedy      []greedy
	modest      modest
	overrides   []override
	slots       int  // by default one for each worker
	cookbook    bool // Sluice reads vendorFile; rate, overrides and slots only repeat what it says

	from, to time.Duration // the time that counts; by default from warmUp to runTime

	p99    time.Duration // the goal for the wait of modest requests
	shares []share
	gap    float64 // the goal for the difference between the shares of the first two greedy clients, in points
	spread float64 // the goal for result.spread, in percent
	served float64 // the goal for the difference between the served parts of modest requests and probes, in points

	// If modest clients have a timeout, these goals replace leastBusy and p99. Both are in percent.
	timely   float64 // the goal for result.timely
	answered float64 // the goal for the part of the modest requests that is answered in time
}

// atOnce returns how many requests may run at a time.
func (s *scenario) atOnce() int { return cmp.Or(s.slots, workers) }

// rate is a limit on the requests that may begin, however long they take.
type rate struct {
	perSecond, burst int
	fair             bool // a FairShare; otherwise one Exact token bucket
	nginx            bool // the clients reach the backend through nginx; otherwise they call /v1/check
}

// greedy is a client that always has requests to send.
type greedy struct {
	name      string
	loops     int           // each sends one request after another
	length    time.Duration // the mean of its requests
	enforcers []int         // it calls these in turn; by default all
	visitors  bool          // each request has a new key, so the loops are a crowd of one-time clients
}

// modest describes clients that never retry. Except for the impatient ones, they stay within their parts on average.
type modest struct {
	clients   int
	start     time.Duration
	perSecond float64       // of all clients together, at random times
	length    time.Duration // the mean of their requests; short by default
	timeout   time.Duration // for the wait plus the work; 0: none

	burst int // instead of perSecond: so many at once
	every time.Duration

	probed bool // each request has a twin, the probe, which is sent at the same time under a new key
}

// override has the fields of an override in a policy.
type override struct {
	Key      []string `json:"key"`
	Weight   int      `json:"weight,omitempty"`
	Minimum  int      `json:"minimum,omitempty"`
	Priority string   `json:"priority,omitempty"`
}

// share is the goal for a client's part of the workers' time or of the rate, in percent.
type share struct {
	client       string
	want, within float64
}

var (
	oneGreedy   = []greedy{{name: "greedy", loops: 40, length: short}}
	interactive = modest{clients: 1, perSecond: 2, timeout: maxWait}
	lowBatch    = []override{{Key: []string{"batch"}, Priority: "Low", Minimum: 1}}
)

var scenarios = []scenario{{
	name: "greedy", about: "a greedy client and four modest ones",
	greedy: oneGreedy, modest: modest{clients: 4, perSecond: 30},
	p99: 100 * time.Millisecond,
}, {
	name: "long", about: "two greedy clients, one with requests ten times as long, and two modest ones",
	greedy: []greedy{{name: "short", loops: 30, length: short}, {name: "long", loops: 30, length: 10 * short}},
	modest: modest{clients: 2, perSecond: 15},
	p99:    150 * time.Millisecond, gap: 8,
}, {
	name: "burst", about: "a greedy client, and a burst of 8 requests every 5 s",
	greedy: oneGreedy, modest: modest{clients: 1, start: 5 * time.Second, burst: 8, every: 5 * time.Second},
	p99: 200 * time.Millisecond,
}, {
	name: "newcomer", about: "a client arrives while requests of 5 s fill the backend",
	greedy: []greedy{{name: "long", loops: 40, length: 25 * short}},
	modest: modest{clients: 1, start: 15 * time.Second, perSecond: 20},
	from:   15 * time.Second, to: 25 * time.Second,
	p99: 1500 * time.Millisecond,
}, {
	name: "rare", about: "rare callers beside requests of 2 s",
	greedy: []greedy{{name: "long", loops: 40, length: 10 * short}},
	modest: modest{clients: 1000, perSecond: 0.7},
	p99:    600 * time.Millisecond,
}, {
	name: "crowd", about: "a greedy client and 1,000 small ones",
	greedy: oneGreedy, modest: modest{clients: 1000, perSecond: 30},
	p99: 100 * time.Millisecond,
}, {
	name: "weights", about: "two greedy clients with weights of 3 and 1",
	greedy:    []greedy{{name: "gold", loops: 40, length: short}, {name: "plain", loops: 40, length: short}},
	overrides: []override{{Key: []string{"gold"}, Weight: 3}},
	shares:    []share{{"gold", 75, 3}},
}, {
	name: "minimum", about: "two greedy clients, one with priority Low and a minimum of 2",
	greedy:    []greedy{{name: "batch", loops: 20, length: short}, {name: "greedy", loops: 40, length: short}},
	overrides: []override{{Key: []string{"batch"}, Priority: "Low", Minimum: 2}},
	shares:    []share{{"batch", 10, 1}},
}, {
	name: "uneven", about: "three equal greedy clients, of which two reach only one enforcer",
	greedy: []greedy{
		{name: "a", loops: 30, length: short},
		{name: "b", loops: 30, length: short, enforcers: []int{2}},
		{name: "c", loops: 30, length: short, enforcers: []int{2}},
	},
	shares: []share{{"a", 100. / 3, 3}, {"b", 100. / 3, 3}, {"c", 100. / 3, 3}},
}, {
	// The crowd has a fixed size, so the shares are known: with the probes and the modest clients, about 56 clients of weight 1
	// are present. Each gets a turn within a second, so a fair queue denies none of about 180 modest requests, and chance cannot
	// cost 3 points. A modest client asks for a third of its share, so it takes ten of them to send that many.
	// Newcomers count for at most 70 % of the weight. So gold gets 19 %, but 15 % in the ideal queue, which has no such cap.
	name: "visitors", about: "50 one-time visitors at a time, a greedy client of weight 10, and ten modest ones that return",
	greedy:    []greedy{{name: "visitors", loops: 50, length: short, visitors: true}, {name: "gold", loops: 30, length: short}},
	modest:    modest{clients: 10, perSecond: 5, probed: true},
	overrides: []override{{Key: []string{"gold"}, Weight: 10}},
	shares:    []share{{"gold", 18, 4}}, served: 3,
}, {
	name: "nginx", about: "100 requests a second behind nginx, for greedy clients with weights of 3 and 1, a Low one, and ten modest ones",
	rate:      &rate{perSecond: 100, burst: 10, fair: true, nginx: true},
	greedy:    []greedy{{name: "gold", loops: 15, length: brief}, {name: "plain", loops: 15, length: brief}, {name: "batch", loops: 15, length: brief}},
	modest:    modest{clients: 10, perSecond: 10},
	overrides: []override{{Key: []string{"gold"}, Weight: 3}, {Key: []string{"batch"}, Priority: "Low"}},
	p99:       100 * time.Millisecond, shares: []share{{"gold", 67.5, 3}, {"plain", 22.5, 3}, {"batch", 0, 1}},
}, {
	name: "vendor", about: "six workers, two at each enforcer, that share 10 calls a second with a burst of 1",
	rate:   &rate{perSecond: 10, burst: 1},
	greedy: []greedy{caller("a", 0), caller("b", 0), caller("c", 1), caller("d", 1), caller("e", 2), caller("f", 2)},
	spread: 10,
}, {
	name: "batch-short", about: "the cookbook's vendor.yaml, with interactive calls beside batch calls of 0.1 s",
	cookbook: true, slots: 4, overrides: lowBatch, rate: &rate{perSecond: 8, burst: 1, fair: true},
	greedy: []greedy{{name: "batch", loops: 20, length: 100 * time.Millisecond}}, modest: interactive,
	timely: 80, answered: 90,
}, {
	name: "batch-long", about: "the cookbook's vendor.yaml, with interactive calls beside batch calls of 5 s",
	cookbook: true, slots: 4, overrides: lowBatch,
	greedy: []greedy{{name: "batch", loops: 20, length: 5 * time.Second}}, modest: interactive,
	timely: 80, answered: 90,
}, {
	name: "impatient", about: "four clients send 150 % of the capacity, and give up on a request after 5 s",
	modest: modest{clients: 4, perSecond: 1.5 * workers / short.Seconds(), timeout: maxWait},
	from:   3 * maxWait, // in the order of arrival, the waits reach the timeout at this time
	timely: 80,
}, {
	name: "impatient-long", about: "1,000 clients send 150 % of the capacity in requests of 1 s, and give up after 5 s",
	modest: modest{clients: 1000, perSecond: 1.5 * workers, length: time.Second, timeout: maxWait},
	from:   3 * maxWait,
	timely: 80,
}}

// caller returns a client that sends one request after another to one enforcer.
func caller(name string, enforcer int) greedy {
	return greedy{name: name, loops: 1, length: brief, enforcers: []int{enforcer}}
}
