package call

import "testing"

// One-time visitors ask for 140 % of the capacity.
func TestASteadyClientKeepsAShareBesideACrowd(t *testing.T) {
	answersAtRate := func(places int64) func(trial) float64 {
		return func(tr trial) float64 {
			l := callRate(10, 10)
			l.Wait.Requests = places
			steady := &group{name: "steady", length: .1, rate: 1, batch: 1}
			tr.pool(l).play(10, 110, steady, &group{name: "visitor", keys: newKeys, length: .1, rate: 14})
			return steady.served()
		}
	}
	checkLaws(t, []law{
		{"answers at a tenth of a rate", 95, answersAtRate(1000)},
		{"the same with a full queue", 95, answersAtRate(20)},
		{"use of one slot", 99, func(tr trial) float64 { // it is idle while messages travel
			steady := &group{name: "steady", workers: 2}
			tr.pool(capacity(20)).play(10, 70, steady, &group{name: "visitor", keys: newKeys, rate: 28})
			return steady.slots
		}},
		{"answers of slow clients that came before the crowd", 95, func(tr trial) float64 {
			slow := &group{name: "slow", rate: .25, batch: 1, upTo: 3}
			tr.pool(capacity(20)).play(10, 40, slow, &group{name: "visitor", keys: newKeys, rate: 80, upTo: 3, begin: 9})
			return slow.served()
		}},
		{"part of the crowd beside a greedy client", 65, func(tr trial) float64 {
			visitors := &group{name: "visitor", keys: newKeys, length: .1, rate: 14}
			tr.pool(callRate(10, 10)).play(10, 70, visitors, &group{name: "greedy", length: .1, workers: 10})
			return visitors.calls / 10
		}},
	})
}
