package report

// Shares describes a capacity that clients share (algorithm FairShare). Amounts are tokens per second,
// or with InFlight requests in flight.
type Shares struct {
	InFlight bool    `json:"inFlight,omitempty"`
	Capacity float64 `json:"capacity"`
	Used     float64 `json:"used"`

	// Share is what a client of weight 1 may use now. Guaranteed is what it could use if all active
	// clients asked for their shares.
	Share      float64 `json:"share"`
	Guaranteed float64 `json:"guaranteed"`

	// Active clients have sent a request recently, and those HeldBack have asked for more than their
	// shares. For a rate, numbers above 128 are estimates.
	Active   int64 `json:"active"`
	HeldBack int64 `json:"heldBack"`
}

// Utilization returns the used part of the capacity, in percent.
func (s *Shares) Utilization() float64 { return 100 * s.Used / s.Capacity }
