package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

// maxWeight is the highest weight of a client, as in the CRD.
const maxWeight = 1_000_000

// hasShare reports whether the override sets the share of its clients.
func (o *Override) hasShare() bool { return o.Weight != 0 || o.Minimum != 0 || o.Priority != "" }

// CountsPrices reports whether a meter is for the clients of a FairShare rate without a queue. Its Params then count prices
// instead of tokens.
func (m *Meter) CountsPrices() bool { return m.Fair != nil && !m.InFlight && m.Sharing != Exact }

// divide turns the meter of a limit's total into the meter of its clients. For a rate without a queue, it adds the meter
// of the total bucket.
func (c *compiler) divide(f *faults, field string, l *Limit, index int) {
	m := &c.snapshot.Meters[index]
	total := m.Params
	if total.Requests() == 0 {
		return // the rate is invalid
	}
	checkShares(f, field, l, int64(total.Requests()))
	m.Quota.FairShare = true
	m.Fair = &fair.Rule{Classes: []fair.Class{{Weight: 1}}}
	per := 1.0 // seconds
	if !m.InFlight {
		per = total.Per().Duration().Seconds()
		burstTime := float64(total.Per()) * float64(total.Burst()) / float64(total.Requests())
		m.Fair.BurstTime = limit.Span(min(max(burstTime, float64(decide.MinPer)), float64(decide.MaxPer)))
	}
	if l.QueuesForSharedRate() {
		m.Sharing = Exact
		m.Fair.Burst = float64(total.Burst())
	}
	m.Fair.Total = float64(total.Requests()) / per
	for _, o := range l.Overrides {
		priority, _ := priorityOf(o.Priority) // checkWait reports an error
		m.Fair.Classes = append(m.Fair.Classes, fair.Class{Weight: float64(max(1, o.Weight)), Minimum: float64(o.Minimum) / per, Priority: priority, Reserved: o.Reserved})
	}
	if m.CountsPrices() {
		m.Params, _ = decide.TokenBucket(fair.BucketSize, m.Fair.BurstTime, fair.BucketSize) // all within their bounds
		if total.ChargesAlways() {
			m.Params = m.Params.ChargeAlways()
		}
		bucket := totalMeter(m, &total)
		m.Fair.Burst = float64(bucket.Params.Burst())
		m.TotalMeter = len(c.snapshot.Meters)
		c.snapshot.Meters = append(c.snapshot.Meters, bucket)
	}
}

// totalMeter returns the meter of the bucket that bounds the sum of all clients, see fair.Room. It has an ID
// of its own, so releases without this bucket ignore its messages and its stored count. It never has
// ChargeAlways, so a pool forgives a deep overdraft instead of denying all clients until it is repaid.
func totalMeter(clients *Meter, total *decide.Params) Meter {
	const idMask = 0x746f74616c // "total"
	minBurst := limit.Amount(min(clients.Fair.Total*fair.MinBurstTime.Duration().Seconds(), float64(decide.MaxRequests)))
	params, _ := decide.TokenBucket(total.Requests(), total.Per(), max(total.Burst(), minBurst)) // all within their bounds
	return Meter{Limit: clients.Limit ^ idMask, Params: params, Quota: clients.Quota}
}

// checkShares reports errors in a limit with algorithm FairShare.
func checkShares(f *faults, field string, l *Limit, total int64) {
	if len(l.Key) == 0 {
		f.add(field+".key", "algorithm FairShare divides a capacity among clients: add a key that identifies them")
	}
	if sharing, _ := sharingOf(l.Sharing); sharing != Gossip || l.FirstBurst == Share {
		f.add(field+".sharing", "algorithm FairShare has its own way of sharing: remove sharing and firstBurst")
	}
	for i := range l.Overrides {
		if err := checkShare(&l.Overrides[i], total); err != nil {
			f.addErr(fmt.Sprintf("%s.overrides[%d]", field, i), err)
			continue
		}
		total -= l.Overrides[i].Minimum
	}
}

// checkShare checks an override. Left is the capacity that earlier minimums leave.
func checkShare(o *Override, left int64) error {
	isPattern := func(part string) bool { return strings.HasSuffix(part, "*") || IsNetwork(part) }
	switch {
	case o.Rate != nil:
		return errors.New("a client of algorithm FairShare has no rate of its own: use weight or minimum")
	case o.Weight < 0 || o.Weight > maxWeight:
		return fmt.Errorf("weight is %d: use 1 to %d", o.Weight, maxWeight)
	case o.Minimum < 0 || o.Minimum > left:
		return fmt.Errorf("minimum is %d, but only %d of the capacity is left for it: lower the minimums, or raise the capacity", o.Minimum, left)
	case o.Minimum > 0 && len(o.Key) == 0:
		return errors.New("a condition matches any number of clients, so their minimums could exceed the capacity: add the key of one client, or use weight")
	case o.Minimum > 0 && slices.ContainsFunc(o.Key, isPattern):
		return errors.New("a pattern matches any number of clients, so their minimums could exceed the capacity: name one client, or use weight")
	}
	return nil
}

// classMeter adds the meter of an override with a share. Base is the index of the limit's own meter.
func (c *compiler) classMeter(base int, variant uint16) int {
	m := c.snapshot.Meters[base]
	m.Variant = variant
	c.snapshot.Meters = append(c.snapshot.Meters, m)
	return len(c.snapshot.Meters) - 1
}
