package main

import "time"

const (
	workers = 20                     // of the backend
	short   = 200 * time.Millisecond // the mean length of an ordinary request
	maxWait = 5 * time.Second        // in each queue

	runTime, warmUp = 40 * time.Second, 4 * time.Second

	// leastBusy is the goal for the part of the workers' time that is used, in percent.
	leastBusy = 95
)

// scenario describes the clients of a backend, and what Sluice with wait must achieve for them.
type scenario struct {
	name, about string
	greedy      []greedy
	modest      modest
	overrides   []override

	from, to time.Duration // the time that counts; by default from warmUp to runTime

	p99    time.Duration // the goal for the wait of modest requests
	shares []share
	gap    float64 // the goal for the difference between the shares of the first two greedy clients, in points
}

// greedy is a client that always has requests to send.
type greedy struct {
	name      string
	loops     int           // each sends one request after another
	length    time.Duration // the mean of its requests
	enforcers []int         // it calls these in turn; by default all
}

// modest describes clients that stay within their parts on average. They send short requests, and never retry.
type modest struct {
	clients   int
	start     time.Duration
	perSecond float64 // of all clients together, at random times

	burst int // instead of perSecond: so many at once
	every time.Duration
}

// override has the fields of an override in a policy.
type override struct {
	Key      []string `json:"key"`
	Weight   int      `json:"weight,omitempty"`
	Minimum  int      `json:"minimum,omitempty"`
	Priority string   `json:"priority,omitempty"`
}

// share is the goal for a client's part of the workers' time, in percent.
type share struct {
	client       string
	want, within float64
}

var oneGreedy = []greedy{{name: "greedy", loops: 40, length: short}}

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
}}
