package request

// Refusal is the answer to a request whose body or values a limit cannot read.
type Refusal struct {
	Status int    // 400, 413 or 415
	Detail string // the cause, and what to send instead; it never quotes the client's values

	OfValue bool // the cause is one value that the limit reads, which need not be in the body

	Reason RefusalReason
}

// RefusalReason is the kind of a Refusal.
type RefusalReason uint8

// The reasons.
const (
	UnreadableBody RefusalReason = iota
	ConflictingHeaders
	InvalidCost
	TooManyValues
	NoPrice // a cost that reads the usage fails, usually for the name of the model
)

// String returns the reason as it appears in metrics.
func (r RefusalReason) String() string {
	return [...]string{
		UnreadableBody: "unreadable_body", ConflictingHeaders: "conflicting_headers", InvalidCost: "invalid_cost", TooManyValues: "too_many_values",
		NoPrice: "no_price",
	}[r]
}

// Doubt is what a limit has made of unclear content. Its methods accept nil.
type Doubt struct {
	// Key has the values of the key, if it reads something that has several. The limit then has a Verdict for each key.
	Key []string

	// Refusal says why the limit refuses the request, or would in mode Enforce. It may be nil.
	Refusal *Refusal

	// InvalidCost names the client's value for which the cost is negative or fails, if the request is not refused for it.
	InvalidCost string
}

// Refuses reports whether there is a Refusal.
func (d *Doubt) Refuses() bool { return d != nil && d.Refusal != nil }

// HasKey reports whether there is a Key.
func (d *Doubt) HasKey() bool { return d != nil && d.Key != nil }
