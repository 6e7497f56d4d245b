package inspect

import (
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/request"
)

// Requests is the answer of GET /v1/requests.
type Requests struct {
	Node     string `json:"node,omitempty"` // the enforcer's name
	Requests []Seen `json:"requests"`       // oldest first
}

// Seen is a request that an enforcer has decided, as the enforcer understood it. The values
// that may identify a client are hashed or shortened.
type Seen struct {
	Time     time.Time `json:"time"`
	Frontend string    `json:"frontend"` // as in the label frontend of metrics

	Request

	KnownDomain bool      `json:"knownDomain"`       // whether a policy has the domain
	Outcome     string    `json:"outcome"`           // admitted, denied or not_limited
	Decided     *Name     `json:"decided,omitempty"` // the limit that decided; nil if no limit applied
	Limits      []Verdict `json:"limits"`            // all limits that applied

	// Omitted is the number of headers, parameters, entries and limits that are missing here,
	// because the request had too many.
	Omitted int `json:"omitted,omitempty"`
}

// SetAnswer copies an answer, with at most the given number of limits.
func (s *Seen) SetAnswer(ans *request.Answer, most int) {
	s.KnownDomain = ans.KnownDomain
	s.Outcome = ans.Outcome.String()
	if q := ans.Verdict.Quota; q != nil {
		decided := nameOf(q)
		s.Decided = &decided
	}
	n := min(most, len(ans.Applied))
	s.Limits = make([]Verdict, n)
	for i := range n {
		s.Limits[i] = verdictOf(&ans.Applied[i])
	}
	s.Omitted += len(ans.Applied) - n
}

// Latest returns the latest requests, oldest first. Each outcome, and unknown domains, get an
// equal share of the list. So a rare denial stays visible among newer admitted requests.
func Latest(all []Seen, most int) []Seen {
	type kind struct {
		outcome string
		known   bool
	}
	type ranked struct {
		Seen
		rank int // index among the requests of its kind, newest first
	}
	byTime := func(a, b Seen) int { return a.Time.Compare(b.Time) }
	all = slices.SortedStableFunc(slices.Values(all), byTime)
	counts := map[kind]int{}
	ranks := make([]ranked, 0, len(all))
	for _, s := range slices.Backward(all) {
		k := kind{s.Outcome, s.KnownDomain}
		ranks = append(ranks, ranked{s, counts[k]})
		counts[k]++
	}
	slices.SortStableFunc(ranks, func(a, b ranked) int { return a.rank - b.rank })
	out := make([]Seen, 0, len(ranks))
	for _, r := range ranks[:min(max(0, most), len(ranks))] {
		out = append(out, r.Seen)
	}
	slices.Reverse(out) // so that equal times keep their order
	slices.SortStableFunc(out, byTime)
	return out
}
