package record

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// exercise reads, changes and compacts all records of a node. It panics if the node writes entries that it cannot read.
func exercise(n *Node) {
	other := bucket(10, hour)
	for i := range n.shards {
		sh := &n.shards[i]
		for _, slot := range slices.Clone(sh.slots) {
			for _, now := range []limit.Instant{start, start.Add(hour), start.Add(40 * day)} {
				n.sweepRecords(now, n.view.Load(), sh)
				r := sh.find(slot.key)
				if r == nil || len(r.entries) == 0 {
					break
				}
				for _, rule := range []*Rule{r.entries.latestRule(), other} {
					n.Balance(now, r.key, rule)
					n.Take(now, &Charge{Key: r.key, Rule: rule, Cost: -1})
					n.Settle(now, n.reserve(now, r.key, rule, 1, minute, false), 1, nil)
				}
				n.entriesOf(r.key)
			}
			n.Reset(start, slot.key, other)
			n.entriesOf(slot.key)
		}
	}
}

// A fuzzer hardly finds the bounds of several numbers at once.
func TestEntriesWithExtremeValues(t *testing.T) {
	times := rapid.SampledFrom([]limit.Instant{imported, 2, start.Add(-day), start, start.Add(day), maxTime})
	tokens := rapid.SampledFrom([]limit.Amount{0, 1, decide.MaxRequests, maxTokens})
	numbers := rapid.SampledFrom([]uint32{1, 2, math.MaxUint32})
	rules := rapid.SampledFrom([]*Rule{
		bucket(1, decide.MaxPer), budget(bucket(decide.MaxRequests, ms)), budget(bucket(1, day)), sliding(1, ms),
		sliding(decide.MaxRequests, decide.MaxPer), budget(fixed(1, ms)), exact(fixed(1, decide.MaxPer)), budget(monthly(1)),
		strictWindow(1, ms), budget(strictWindow(decide.MaxRequests, decide.MaxPer)), inZone(large, decide.Month, 31, "Pacific/Apia"),
	})
	rapid.Check(t, func(t *rapid.T) {
		n := lone(0)
		for range rapid.IntRange(1, 6).Draw(t, "entries") {
			r := entry{
				kind: kind(rapid.IntRange(0, int(receipt)).Draw(t, "kind")), rule: rules.Draw(t, "rule"),
				end: times.Draw(t, "end"), since: times.Draw(t, "since"), at: times.Draw(t, "at"), time: times.Draw(t, "time"),
				version: numbers.Draw(t, "version"), number: numbers.Draw(t, "number"),
				charged: tokens.Draw(t, "charged"), refunded: tokens.Draw(t, "refunded"),
			}
			r.details = &details{
				holds: []hold{{r.number, true, min(r.charged, decide.MaxRequests), r.time}},
				state: r.rule.Params.Debit(decide.State{}, r.at, r.charged),
			}
			_ = n.Load(start, appendGroups(nil, key, entries{r}, nil)) // some entries are invalid
		}
		exercise(n)
	})
}

func FuzzLoad(f *testing.F) {
	f.Add(unhex(goldenGroup))
	for _, r := range sampleEntries() {
		f.Add(appendGroups(nil, sampleKey, entries{r}, nil))
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		n := lone(0)
		_ = n.Load(start, b) // the entries before an error stay
		exercise(n)
	})
}

func FuzzFrame(f *testing.F) {
	for _, frame := range conversation(f) {
		f.Add(frame)
	}
	f.Add(slices.Concat(newHeader(1, pairView(false).SeedTag), []byte{byte(kindAsk), 0}, unhex(goldenGroup)))
	v := pairView(false)
	f.Fuzz(func(_ *testing.T, b []byte) {
		n := lone(0)
		p := &peer{Member: v.Peers[0], queued: map[*record]int{}}
		n.pool = v
		n.peers = []*peer{p}
		n.byAddr = map[string]*peer{"peer": p} // SetView would take most of the time
		if n.Receive(start, "peer", b, &recorder{}) == nil {
			n.Flush(start, &recorder{})
			exercise(n)
		}
	})
}

func FuzzTickets(f *testing.F) {
	f.Add(unhex(goldenTicket))
	f.Fuzz(func(_ *testing.T, b []byte) {
		tickets, _ := ParseTickets(b)
		n := lone(0)
		for i := range tickets {
			n.Renew(start, &tickets[i], start.Add(minute), nil)
			n.StateOf(start, &tickets[i])
			n.Settle(start, &tickets[i], 5, nil)
		}
		exercise(n)
	})
}
