package main

import (
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// measuredCandidate has answered 100 calls in each second, on a machine that keeps slowing down.
func measuredCandidate(perCall, latency time.Duration) *candidate {
	const warmUpCalls = 5000
	c := &candidate{server: &server{name: "pool"}, after: activity{wakeUps: 3000, frames: 2000}}
	c.latencies = slices.Repeat([]time.Duration{time.Second}, warmUpCalls)
	m := mark{cpu: time.Hour, calls: warmUpCalls}
	c.marks = []mark{m}
	for period := range time.Duration(periods) {
		c.latencies = append(c.latencies, slices.Repeat([]time.Duration{latency}, 100)...)
		m.at = m.at.Add(time.Second)
		m.cpu += 100 * perCall * (period + 1)
		m.calls += 100
		c.marks = append(c.marks, m)
	}
	return c
}

func TestRatiosIgnoreTheWarmUpAndTheSpeedOfTheMachine(t *testing.T) {
	const us = time.Microsecond
	all := []*candidate{
		earlierRelease: measuredCandidate(99*us, 500*us),
		thisTree:       measuredCandidate(70*us, 400*us),
		earlierCopy:    measuredCandidate(101*us, 500*us),
		doNothing:      measuredCandidate(35*us, 250*us),
	}
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 1, ' ', 0)
	for w, want := range map[workload]bool{
		{rate: 100, cpu: goal{most: .71}, latency: goal{most: .81}}: true,
		{rate: 100, cpu: goal{most: .69}}:                           false,
		{rate: 100, latency: goal{most: .79}}:                       false,
	} {
		if met, err := w.report(table, all); met != want || err != nil {
			t.Errorf("goals %v and %v: met is %v (%v), want %v", w.cpu, w.latency, met, err, want)
		}
	}
	table.Flush()
	for _, want := range []string{
		"0.700 ± 0.000; the copies differ by +2.0 %",
		"3.00 wake-ups, 2.00 frames a call",
		"2.00 times the CPU, median latency +150 µs",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &out)
		}
	}
}

func TestARowIsRefusedIfCallsAreMissingOrDenied(t *testing.T) {
	c := measuredCandidate(time.Millisecond, time.Millisecond)
	if err := (workload{rate: 700}).checkAnswers(c); err == nil {
		t.Error("100 of 700 calls a second are accepted")
	}
	c.denied = len(c.latencies) / 10
	if err := (workload{rate: 100}).checkAnswers(c); err == nil {
		t.Error("a run that denied a tenth of its calls is accepted")
	}
}
