package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// Limit is one limit of a script.
type Limit struct {
	Kind          Kind   `json:"kind"`
	Sharing       string `json:"sharing,omitempty"` // as in a policy, but empty for Gossip
	Algorithm     string `json:"algorithm,omitempty"`
	OnUnreachable string `json:"onUnreachable,omitempty"`
	Large         bool   `json:"large,omitempty"` // a Rate of largeRate or a Quota of largeQuota tokens, which is enough for long leases or allowances

	// Asks leaves sharing out of the policy, so a Gossip limit asks the key's owner while it is small.
	Asks bool `json:"asks,omitempty"`

	PerMinute int  `json:"perMinute,omitempty"` // the tokens of a Rate or FairRate, if its period is a minute
	Seconds   int  `json:"seconds,omitempty"`   // the period of those tokens, if it is not a minute
	Pace      int  `json:"pace,omitempty"`      // the percentage of such a rate that some clients use, evenly spaced
	Override  bool `json:"override,omitempty"`  // a Rate has an hourly override for an idle client, and so has records

	Bursts bool `json:"bursts,omitempty"` // a Rate has further clients that send its whole size in a burst

	Strict bool `json:"strict,omitempty"` // of a SlidingWindow
	Zoned  bool `json:"zoned,omitempty"`  // a long FixedWindow is a month with a time zone and a start day
	Huge   bool `json:"huge,omitempty"`   // a long FixedWindow counts hugeUnit for each token

	Wait bool `json:"wait,omitempty"` // a TokenBucket, a FairRate or a limit with slots has a queue

	KeepsAbandoned bool `json:"keepsAbandoned,omitempty"` // Slots have that field, and a client that abandons its requests

	// Paired means that further clients wait both at this limit and at the first capacity with a queue.
	Paired bool `json:"paired,omitempty"`

	// These are for a capacity with a queue.
	Reserved bool `json:"reserved,omitempty"` // one of its slots is reserved for the client "honest"
	Usage    bool `json:"usage,omitempty"`    // the cost of its tokens comes from the response
	Overrun  bool `json:"overrun,omitempty"`  // its only clients are a steady one, and more visitors than it can serve

	Global bool `json:"global,omitempty"` // a long limit has scope Global

	Plans Plans `json:"plans,omitempty"` // of a long limit

	// Table means that a long FixedWindow reads its number from a row in the database. The script cannot have guests.
	Table bool `json:"table,omitempty"`

	// Credits means that the size of a long FixedWindow is that of its credits. It needs virtual time, storage, and no guests.
	Credits bool `json:"credits,omitempty"`

	payer payer // only in an account
}

// Kind is a kind of limit, together with the way in which clients use it.
type Kind string

// The kinds of limit.
const (
	Rate      Kind = "rate"      // perSecond tokens a second
	Quota     Kind = "quota"     // quota tokens, which do not refill during a run
	Always    Kind = "always"    // a Quota with charge: Always; clients peek first, and send the cost afterwards
	Budget    Kind = "budget"    // a Quota whose clients reserve an estimate, and settle the real cost
	Slots     Kind = "slots"     // requests in flight
	FairRate  Kind = "fairRate"  // capacity tokens a second for all clients together
	FairSlots Kind = "fairSlots" // requests in flight for all clients together
)

// The sizes of the limits, before a fault doubles or halves them.
const (
	perSecond                   = 20
	largeRate                   = 128
	lowPerMinute, highPerMinute = 60, 600
	quota, largeQuota           = 200, 2400
	slots                       = 6
	capacity                    = 60
)

// Domain is the domain of all limits.
const Domain = "robustness"

func generateLimit(r *rand.Rand) Limit {
	l := Limit{Kind: pick(r, Rate, Rate, Rate, Quota, Quota, Quota, Quota, Always, Budget, Slots, Slots, Slots, FairRate, FairSlots)}
	switch {
	case l.Kind == Rate:
		l.Sharing = pick(r, "", "", "Exact", "Exact", "Local")
	case l.isLong():
		l.Sharing = pick(r, "", "Exact")
	}
	if l.Kind == Rate || l.Kind == Quota {
		l.Algorithm = pick(r, policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow)
	}
	if l.isExact() || l.hasSlots() {
		l.OnUnreachable = pick(r, "", "", "Deny", "LocalShare", "Admit")
	}
	l.Large = l.Kind == Rate && l.isExact() && l.Algorithm == policy.TokenBucket && l.OnUnreachable != "LocalShare" // which is also the default
	l.Large = l.Large || l.Kind == Quota && l.isExact() && l.OnUnreachable != "" && l.Algorithm != policy.SlidingWindow
	return l
}

func (l Limit) isLong() bool   { return l.Kind == Quota || l.Kind == Always || l.settlesCosts() }
func (l Limit) isRate() bool   { return l.Kind == Rate || l.Kind == FairRate }
func (l Limit) hasSlots() bool { return l.Kind == Slots || l.Kind == FairSlots }
func (l Limit) isFair() bool   { return l.Kind == FairRate || l.Kind == FairSlots }
func (l Limit) isExact() bool  { return l.Sharing == "Exact" || l.Kind == FairRate && l.Wait }

// onUnreachable returns the value in force.
func (l Limit) onUnreachable() string {
	if l.hasSlots() {
		return cmp.Or(l.OnUnreachable, "Deny")
	}
	return cmp.Or(l.OnUnreachable, "LocalShare")
}

// size returns the tokens or slots of the limit.
func (l Limit) size() int {
	switch {
	case l.payer == itsQuota:
		l.payer = wholeLimit
		return l.size() / creditsPerQuota
	case l.Kind == Small:
		return smallSize
	case l.PerMinute > 0:
		return l.PerMinute
	case l.isLong() && l.Large:
		return largeQuota
	case l.isLong():
		return quota
	case l.hasSlots():
		return slots
	case l.Kind == FairRate:
		return capacity
	case l.Large:
		return largeRate
	}
	return perSecond
}

// LimitName returns the name of the limit at a position in the script. It is also the key of the descriptor
// entry that selects the limit, and whose value is the client.
func LimitName(position int) string { return fmt.Sprint("l", position) }

// policyOf returns one version of a script's limits, with its milestones up to some time.
func policyOf(s *Script, v version, t time.Duration) (all []policy.Limit) {
	for i, l := range s.Limits {
		size := int64(float64(l.size()) * v.factor)
		out := policy.Limit{
			Name: LimitName(i), Key: []string{fmt.Sprintf("descriptor[%q]", LimitName(i))},
			Algorithm: cmp.Or(l.Algorithm, policy.TokenBucket), Sharing: l.Sharing, OnUnreachable: l.OnUnreachable,
		}
		if !l.Asks && !l.hasSlots() && !l.isFair() {
			out.Sharing = cmp.Or(l.Sharing, policy.Gossip.String())
		}
		switch {
		case l.hasSlots():
			out.InFlight = &policy.InFlight{Requests: size, Timeout: "10m"}
		case l.isLong():
			out.Rate = policy.Rate{Requests: size, Per: quotaPeriod.String()}
		default:
			out.Rate = policy.Rate{Requests: size, Per: l.period().String()}
		}
		if l.Kind == Rate && l.Override != v.flipped {
			out.Overrides = []policy.Override{{Key: []string{"idle"}, Rate: &policy.Rate{Requests: size, Per: "1h"}}}
		}
		if s.Database && l.IsBilled() {
			out.Overrides = billedOverrides(l, v.factor > 1)
		}
		if l.KeepsAbandoned {
			out.InFlight.KeepAbandoned = abandonedTime.String()
		}
		if l.Wait {
			out.Wait = &policy.Wait{UpTo: upTo.String(), Requests: l.queueLength()}
		}
		if l.isSharedQueue() {
			out.Overrides = []policy.Override{{Key: []string{patient}, Weight: patientWeight}}
		}
		if l.Usage {
			out.Burst = size
		}
		if l.Reserved {
			out.Overrides = append(out.Overrides, policy.Override{Key: []string{privileged}, Minimum: 1, Reserved: true})
		}
		if l.Kind == Banning {
			out.Ban = "1h"
		}
		if l.isFair() {
			out.Algorithm = policy.FairShare
		}
		if l.readsUsage() {
			out.Cost = "usage.output"
		}
		if l.Kind == Always {
			out.Charge = policy.Always
		}
		if l.Kind == Small { // no fault changes its size
			out.Rate.Requests = smallSize
		}
		l.setTerms(&out, v.factor)
		s.setPeriod(l, &out.Rate, t)
		l.setPlans(&out)
		l.setCredits(&out)
		s.setMilestones(l, &out, t)
		if l.Table {
			out.Rate.From.Requests = fmt.Sprintf("int(row['factor']) * %d", out.Rate.Requests)
			out.Rate.Requests *= 10 // a client would notice this fallback
		}
		all = append(all, out)
	}
	return all
}
