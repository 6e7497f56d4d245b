package main

import (
	"fmt"
	"slices"
	"time"
)

// admissions returns the times at which the requests of some clients began, in order.
func (r *result) admissions(from, to time.Duration, clients ...string) (all []time.Duration) {
	for _, w := range r.work {
		if w.from >= from && w.from < to && slices.Contains(clients, w.client) {
			all = append(all, w.from)
		}
	}
	slices.Sort(all)
	return all
}

// busiestSecond returns the most admissions within any second of the time that counts.
func (r *result) busiestSecond() (most int) {
	all := r.admissions(r.from, r.to, r.clients()...)
	for i, at := range all {
		end, _ := slices.BinarySearch(all, at+time.Second)
		most = max(most, end-i)
	}
	return most
}

// excess returns an error if more requests were ever admitted than the burst and the rate since the start. A stall only
// delays admissions, so it cannot cause this.
func (r *result) excess() error {
	rate := r.scenario.rate
	for i, at := range r.admissions(0, runTime, r.clients()...) {
		if most := rate.burst + int(at.Seconds()*float64(rate.perSecond)); i+1 > most {
			return fmt.Errorf("%d requests were admitted in the first %.2f s, want at most %d", i+1, at.Seconds(), most)
		}
	}
	return nil
}

// spread returns by how much the greedy client with the lowest share is behind the one with the highest, in percent of the latter.
func (r *result) spread() float64 {
	var shares []float64
	for _, g := range r.scenario.greedy {
		shares = append(shares, r.share(g.name))
	}
	return 100 * (1 - slices.Min(shares)/slices.Max(shares))
}
