package main

import (
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"
)

// mostDenied is the part of the calls that a stall of the machine may deny, because an owner answers too late.
const mostDenied = .01

// crowdReport prints the results of one case.
type crowdReport struct {
	crowd
	table    *tabwriter.Writer
	allowAll *server
	missed   bool // a goal
}

// print prints the medians of all rounds of a phase.
func (r *crowdReport) print(phase string, pools []crowdPool) error {
	for _, pool := range append(slices.Clip(pools), crowdPool{server: r.allowAll}) {
		if slices.ContainsFunc(pool.results, func(r result) bool { return r.denied > mostDenied }) {
			return errors.New(pool.name + " denied calls, so its figures say nothing: try again on a quieter machine")
		}
		peak, err := pool.peakMemory()
		if err != nil {
			return err
		}
		most := r.goalsOf(phase, pool)
		toGossip := ""
		for _, other := range pools {
			if other.build == pool.build && pool.sharing == exactSharing && other.sharing != exactSharing {
				toGossip = r.judge("%.2f", pool.medianRatio(other.server), most.toGossip)
			}
		}
		fmt.Fprintf(r.table, "%s\t%s\t%s\t%.1f\t%s\t%s\t%s\t%.2f\t%.0f\t%s\t%s\t\n", r.name, phase, pool.name,
			median(pool.results, perDecision), r.judge("%.2f", pool.medianRatio(r.allowAll), most.toAllowAll), toGossip,
			r.judge("%.1f", median(pool.results, func(r result) float64 { return 100 * r.waits }), most.waits),
			median(pool.results, func(r result) float64 { return r.rows }),
			median(pool.results, callsPerSecond), millis(time.Duration(median(pool.results, p99))),
			r.judge("%.0f", peak/mebibyte, most.memory))
	}
	return nil
}

func (c crowd) goalsOf(phase string, pool crowdPool) crowdGoals {
	switch {
	case phase != returningCalls || !pool.build.current:
		return crowdGoals{}
	case pool.sharing == exactSharing:
		return c.exact
	}
	return c.gossip
}

// judge formats a figure with its goal, which may be 0 for none.
func (r *crowdReport) judge(format string, figure, most float64) string {
	text := fmt.Sprintf(format, figure)
	switch {
	case most == 0:
		return text
	case figure <= most:
		return fmt.Sprintf("%s (≤ %g ok)", text, most)
	}
	r.missed = true
	return fmt.Sprintf("%s (≤ %g MISSED)", text, most)
}

// medianRatio returns the CPU of a decision relative to another server. It compares the turns of the same round, because the
// speed of a machine drifts.
func (s *server) medianRatio(other *server) float64 {
	ratios := make([]float64, len(s.results))
	for i := range ratios {
		ratios[i] = perDecision(s.results[i]) / perDecision(other.results[i])
	}
	return median(ratios, func(ratio float64) float64 { return ratio })
}

// peakMemory returns the largest resident size that one of the processes has had, in bytes.
func (s *server) peakMemory() (most float64, err error) {
	for _, p := range s.processes {
		peak, err := p.PeakMemory()
		if err != nil {
			return 0, err
		}
		most = max(most, peak)
	}
	return most, nil
}
