package fair

import (
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Class describes the clients of one override. Class 0 has the clients without an override.
type Class struct {
	Weight  float64 // at least 1
	Minimum float64 // in the unit of Rule.Total

	// These are only for requests that wait.
	Priority Priority
	Reserved bool // the unused slots of the Minimum are not lent
}

// Priority ranks the clients that wait.
type Priority int8

// The priorities.
const (
	Low Priority = iota - 1
	Normal
	High
)

// Rule describes a capacity. It is immutable.
type Rule struct {
	Total     float64    // tokens per second, or slots
	Burst     float64    // tokens of the total bucket, see Room, or of the bucket with a queue; 0 for slots
	BurstTime limit.Span // a client can use its share of this time at once; 0 for slots
	Classes   []Class    // by the variant of a meter
}

func (r *Rule) equal(o *Rule) bool {
	return r.Total == o.Total && r.Burst == o.Burst && r.BurstTime == o.BurstTime && slices.Equal(r.Classes, o.Classes)
}

// IsRate reports whether the capacity has tokens, and not slots.
func (r *Rule) IsRate() bool { return r.BurstTime > 0 }

// Class returns the class of a variant. Another node may name one that this node's policy does not have yet.
func (r *Rule) Class(variant uint16) Class {
	if int(variant) >= len(r.Classes) {
		variant = 0
	}
	return r.Classes[variant]
}

// Share returns what a client may use at a water level.
func (r *Rule) Share(variant uint16, level float64) float64 {
	c := r.Class(variant)
	return min(r.Total, max(c.Minimum, c.Weight*level))
}

// levelFor returns the water level at which the shares of some clients add up to total. Clients has
// their number by variant. The result is above 0, and Total if there are no clients.
func (r *Rule) levelFor(total float64, clients []float64) float64 {
	const lowest = 1e-12 // of Total, so that prices stay finite
	level := r.Total
	for { // each round finds more clients whose minimum is above their part
		rest := total
		weights := 0.0
		for variant, n := range clients {
			if c := r.Class(uint16(variant)); c.Minimum > c.Weight*level {
				rest -= n * c.Minimum
			} else {
				weights += n * c.Weight
			}
		}
		if weights == 0 || rest/weights >= level {
			return max(level, lowest*r.Total)
		}
		level = rest / weights
	}
}

// Status describes a capacity, as its owner sees it.
type Status struct {
	Total, Used       float64 // as in Rule
	Level, Guaranteed float64 // water levels
	Active, HeldBack  int64   // clients
}

func sumOf(clients []float64) int64 {
	sum := 0.0
	for _, n := range clients {
		sum += n
	}
	return int64(math.Round(sum))
}

func seconds(d limit.Span) float64 { return float64(d) / float64(limit.Second) }

// spanOf converts seconds to a Span, rounded up. It leaves room for adding the result to an Instant.
func spanOf(seconds float64) limit.Span {
	return limit.Span(math.Ceil(min(seconds*float64(limit.Second), float64(limit.Forever/2))))
}
