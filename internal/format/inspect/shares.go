package inspect

// Shares is the answer to GET /v1/shares: the busiest clients of limits with algorithm FairShare, with a Queue or with
// keyVisibility: Plain, by a sample of one enforcer's requests and those of its guests. A client may appear
// several times: add up its rates. The first question starts the sample, so its answer has no Clients.
type Shares struct {
	Clients []Share `json:"clients"`
	Queues  []Queue `json:"queues,omitempty"`

	// Recent is the only content of the answer to GET /v1/shares?recent=true, which starts no sample. It is nil
	// with the rules of envoyproxy/ratelimit.
	Recent *Recent `json:"recent,omitempty"`
}

// Share describes a client of a limit. Its Key is hashed.
type Share struct {
	Client
	PlainKey []string `json:"plainKey,omitempty"` // the key as text, with keyVisibility: Plain; long parts are cut

	// Only clients of capacities have these.
	Override *int    `json:"override,omitempty"` // index of the one that applies
	Weight   float64 `json:"weight"`
	Minimum  float64 `json:"minimum,omitempty"` // tokens per second, or requests in flight

	Asked  float64 `json:"askedPerSecond"` // calls
	Denied float64 `json:"deniedPerSecond"`

	// Only clients of limits with a Queue have these. CounterID identifies the client at all enforcers of the pool.
	CounterID   string  `json:"counterId,omitempty"`
	Slots       int     `json:"slots,omitempty"`       // in use
	Waiting     int     `json:"waiting,omitempty"`     // requests
	WaitSeconds float64 `json:"waitSeconds,omitempty"` // of the oldest waiting request, so far
}
