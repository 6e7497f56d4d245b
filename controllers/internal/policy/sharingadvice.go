package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
)

const (
	// smallBurstPerEnforcer is the highest burst, in tokens for each enforcer of the pool, for
	// which the status recommends sharing Exact. For a pool of three these are limits of up to
	// nine requests.
	//
	// With sharing Gossip, an enforcer learns some milliseconds late what the others admitted.
	// A client that uses its burst at several enforcers within that time gets more. In
	// simulated pools of 2 to 20 enforcers, a request each 0.5 ms to the next enforcer got, on
	// average, this much more than the burst:
	//
	//	tokens for each enforcer   1            2           3          4
	//	too much                   75 to 150 %  35 to 75 %  4 to 25 %  0 to 6 %
	smallBurstPerEnforcer = 3

	// exactTransfer is the time for which a token bucket with sharing Exact must hold its
	// refill. Tokens on their way to an enforcer are in no bucket, and a smaller bucket
	// overflows meanwhile.
	exactTransfer = 20 * time.Millisecond
)

// sharingAdvice recommends sharing Exact for small limits that do not ask their owner. It returns the
// continuation of a message, or "" without advice.
func (f *policyFacts) sharingAdvice(limits []v1alpha1.Limit) string {
	if len(f.enforcers) < 2 {
		return "" // nothing is shared
	}
	var names []string
	firstBurst := ""
	for i := range limits {
		l := &limits[i]
		if l.InFlight != nil || l.Algorithm == v1alpha1.AlgorithmFairShare ||
			f.defaults.ModeOf(l) == v1alpha1.ModeShadow || f.defaults.SharingOf(l) != v1alpha1.SharingGossip || !isSmall(l, len(f.enforcers)) {
			continue
		}
		asks := func(r poolcache.LimitRecords) bool { return r.Limit == l.Name && r.Counting.AsksOwner }
		if slices.ContainsFunc(f.records, asks) {
			continue
		}
		names = append(names, l.Name)
		if l.FirstBurst != "" {
			firstBurst = " instead of firstBurst" // they exclude each other
		}
	}
	if len(names) == 0 {
		return ""
	}
	subject := "limit " + names[0] + " is"
	if len(names) > 1 {
		subject = "limits " + strings.Join(names, ", ") + " are"
	}
	return fmt.Sprintf("; %s small but counted approximately, so a burst may pass once at each enforcer: write sharing: Exact there%s to prevent that", subject, firstBurst)
}

// isSmall reports whether a limit or one of its overrides has a small burst for a pool of some
// enforcers. A limit that would lose some of its rate with sharing Exact is not small.
func isSmall(l *v1alpha1.Limit, enforcers int) bool {
	all := append([]v1alpha1.Override{{Rate: &l.Rate, Burst: l.Burst}}, l.Overrides...)
	small := false
	for _, o := range all {
		if o.Rate == nil {
			continue // unlimited or denied
		}
		burst := o.Rate.Requests
		if o.Burst != nil {
			burst = *o.Burst
		}
		if float64(burst) < refill(*o.Rate, exactTransfer) {
			return false
		}
		small = small || burst <= int64(smallBurstPerEnforcer*enforcers)
	}
	return small
}

// refill returns how many tokens a rate adds in a time.
func refill(rate v1alpha1.Rate, d time.Duration) float64 {
	per, err := time.ParseDuration(rate.Per)
	if err != nil {
		return 0 // a calendar day or longer: next to nothing
	}
	return float64(rate.Requests) * d.Seconds() / per.Seconds()
}
