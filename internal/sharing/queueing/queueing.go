// Package queueing has the queues of the limits with the field wait. It is one of three parts:
//
//   - Package engine leads a request through the queues of its limits, one after another.
//   - Package hold keeps each queue at the owner of its slots or tokens, and carries the messages.
//   - This package has what they are made of. A queue has a Line for each client, and with algorithm FairShare an Order
//     among them. The Table has the requests that wait at one node, and a Turn is the state of one of them.
//
// # Prior art
//
// The order among clients is a variant of start-time fair queuing. A client's service plays the part of its start tag, and the
// minimum service that of the virtual time. Here the length of a request is unknown until it ends, many run at once, and most
// clients may send only one. So the order also looks at the slots in use, and newcomers have a start of their own.
//
// Serving the newest request first in an overload is known as adaptive LIFO. The usual form switches when a queue builds up.
// Here a standing queue is normal, so only lost requests cause the switch, and it happens within each client's line.
//
// # The states of a request
//
// A request first waits for the token buckets that each node counts itself, in a line at its node. Then it makes a stop at
// the owner of each other limit with a queue. All requests make their stops in the same order, so no two can block each
// other. Each attempt to decide a request continues from its Stage:
//
//	stage     the request
//	Arriving  has nothing at any owner; it checks whether waiting can help, and may stand in a line at its node
//	AtStops   waits at one owner, while the owners before it keep its slots and tokens
//	Passed    has had all its turns, and is decided like any other request
//	Refused   is decided without waiting; a limit at which it has missed its turn denies it
//
//	from             to        when
//	Arriving         AtStops   no limit without a queue denies it, and the buckets of its node have its tokens
//	AtStops          Passed    it has had its turn at each stop, and has collected the kept tokens
//	AtStops, Passed  Arriving  its stops have changed, or another request was faster; it gives up all that it has
//	any              Refused   waiting cannot help, its time is over, it has no place, or its caller has left
//
// Each Stop has a state too:
//
//	from    to         when
//	InLine  Kept       its turn has come, and another stop follows
//	InLine  Taken      its turn has come at the last stop, unless it reserves 0 tokens
//	Kept    Taken      all stops have had their turns; a kept slot is collected later, by the decision
//	InLine  PushedOut  the queue has no place for it
//
// # Several limits
//
// Limits of one client come first, so that a client over its own limit keeps nothing of a capacity. Of the shared limits,
// the busiest comes first. Nearly all requests wait there, so its order decides. Each owner announces its Load every second.
// When the order changes, the waiting requests begin again, and keep their age. Nodes that disagree block each other only
// until they have heard the same loads.
//
// Two equally tight limits would swap their places all the time. So a limit stays first for a time that grows with the number
// of requests that have moved to it.
//
// # The order
//
// A free slot goes to the waiting client that comes first by these rules:
//
//  1. It is below its minimum.
//  2. It has the higher priority.
//  3. It has fewer slots than its share. Shares follow the weights, and what one client does not want goes to the others.
//  4. It has had less service: its slot time divided by its weight. Running requests count, unless no other client
//     was waiting when they began.
//  5. It has waited longer.
//
// Rule 3 keeps a client with long requests from taking many slots before their length shows. Rule 4 decides if there are
// more clients than slots. For a rate, the service is the cost of the requests, and rule 3 holds for every client. An
// estimate counts until its settlement brings the real cost.
//
// A client that begins to wait is raised to the minimum service, which is the least service of the waiting clients at the last
// grant. So a pause earns no credit.
//
// That alone would starve regular clients in a crowd: each visitor would begin at the minimum service, leave after one request,
// and so never raise it. Therefore newcomers have a start of their own, which is never below the minimum service. The first
// request of each newcomer raises that start, as if all newcomers were one client with the sum of their weights.
// Rare newcomers go first, because together they count for at least 30 % of the weight. They count for at most 70 %, or else
// a crowd would gain weight as its backlog grows. A newcomer of weight 10
// begins at a tenth of the way from the minimum service to the newcomers' start.
//
// # Costly requests
//
// A bucket may need minutes to save up for the first request. Cheaper ones pass it meanwhile, if their clients are within
// their shares. A client is within its share up to the ideal service. Each client would have that service if every new token
// were divided among them by weight. So the bucket saves the share of the costly request, and the tokens that the others
// leave. For a costly request within a minimum, it saves that minimum.
//
// # Overload
//
// The oldest request of a line goes first. In a lasting overload, each request would then begin just before its caller
// leaves. So the queue counts losses. A request is lost if it is pushed out, if it times out or leaves as the oldest of its
// line, or if it has waited for a slot and its caller leaves before the response.
//
// Lasting losses begin an overload period. Requests that arrive before its end go last, the newest first, and their losses never count.
// So an overload period cannot renew itself. A caller that has waited much longer than any lost one is patient, and keeps its place.
//
// A newcomer has no line to reverse. So newcomers of one priority and weight form a crowd. During its overload period, they
// trade their places in the order. At a rate, known clients with a single request would be served by age too, so they form a
// second crowd.
//
// # A full queue
//
// The priority with the most places loses one, and within it the longest line for its weight. So a flood pushes out only its
// own requests, and a crowd spares the other priorities. Requests within a minimum keep their places. Newcomers with more
// than 70 % of the places lose one in place of a known client of their priority and weight.
package queueing

import "github.com/sluice-dev/sluice/internal/limit"

// Rule is the field wait of a limit.
type Rule struct {
	UpTo     limit.Span
	Requests int // of all clients together

	// Group is the same for the shared limits that can apply to one request. It is empty for a limit of each client.
	Group string
}

// End is how a wait has ended.
type End uint8

// The ends. Their number is Ends.
const (
	Served   End = iota // the request has got what it waited for
	TimedOut            // it has waited as long as the limit or its caller allow
	Full                // the queue was full, when it arrived or later
	Left                // its caller has left

	Ends = Left + 1

	// Withdrawn is not an end, and is not counted: the request begins again.
	Withdrawn = Ends
)

// Bounds are the upper bounds of Stats.Waits. No wait is longer than the last one by more than a timer's delay.
var Bounds = [...]limit.Span{
	10 * limit.Millisecond, 25 * limit.Millisecond, 50 * limit.Millisecond, 100 * limit.Millisecond, 250 * limit.Millisecond,
	500 * limit.Millisecond, limit.Second, 2500 * limit.Millisecond, 5 * limit.Second, 10 * limit.Second, 30 * limit.Second, limit.Minute,
}

// Stats describes the requests of one limit at one node. The sums over all nodes describe the pool.
type Stats struct {
	Waiting int          // now
	Ended   [Ends]uint64 // since the start of the node

	// Waits counts the Served requests by their first bound that is not below their wait. WaitTime is the sum of these waits.
	// They include the requests that could have waited at an owner, and were served at once.
	Waits    [len(Bounds)]uint64
	WaitTime limit.Span

	// CouldNotWait counts requests that the limit denied at once, because their callers had declared no time to wait.
	CouldNotWait uint64
}

// Client describes one client of a limit, as the owner of its counter sees it.
type Client struct {
	Key            limit.Key
	Variant        uint16
	InUse, Waiting int
	Wait           limit.Span // of its oldest waiting request
}
