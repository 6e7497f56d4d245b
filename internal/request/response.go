package request

import "github.com/sluice-dev/sluice/internal/limit"

// Response is what a front end knows about a request that has ended. Costs can read it.
type Response struct {
	Status            int    // 0 if the request has ended before the response headers
	Headers, Trailers Lookup // names are lower case; nil if they have not arrived

	Usage Usage

	// RequestedModel is the model that the request has named, or "". It sets the price if Usage.Model has none, and
	// is the least that usage.price charges if it is listed.
	RequestedModel string

	// Aborted means that the response has not reached its end, for example because the client has left.
	Aborted bool

	// NeverSent means that the proxy had no usable connection to the application, so no work was done.
	NeverSent bool

	// Background is the ID of a response whose work goes on after the request, or of a stored one that the request has read.
	Background string
}

// Usage is the tokens that a language model has processed for one request.
type Usage struct {
	Input       int64 // without CachedInput and CacheWrite
	CachedInput int64 // read from the cache
	CacheWrite  int64 // written to the cache
	Output      int64
	Model       string

	// Overlap is the tokens that count as both input and output, because the response has reported only their total.
	Overlap int64

	// Seen means that the response has reported some usage. Final means that it has reported all of it. A call without
	// model work has only Final.
	Seen, Final bool

	// Estimated means that the usage is not final, and that the front end has estimated the rest from both bodies.
	Estimated bool
}

// Total returns the number of all tokens.
func (u *Usage) Total() int64 { return u.Input + u.CachedInput + u.CacheWrite + u.Output - u.Overlap }

// Needs says which parts of a response the limits of a request read. The zero value needs none.
type Needs struct {
	Headers, Trailers bool

	// Usage is the format of the body, such as policy.Auto. It is empty if no limit reads the body.
	Usage string

	// End means that the request has a slot, which it keeps until the response has ended.
	End bool
}

// Settlement is the end of a reservation whose limits may have different costs. A limit takes the first of these that the
// settlement has: its entry in Costs, its cost from the Response, and Cost. Otherwise it keeps its estimate.
type Settlement struct {
	Costs    map[string]limit.Amount // by POLICY/LIMIT
	Response *Response
	Cost     *limit.Amount

	// Request repeats that of the reservation, for costs that read both the request and the response. It may be nil.
	Request *Request
}
