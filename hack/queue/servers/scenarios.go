package main

import (
	"fmt"
	"strings"
	"time"
)

// The limits of recipeFile.
const capacity, slotsOfOne = 20, 8

const (
	// leastAnswered is the goal for the modest client, in percent. Chance is how many points two equal runs may differ.
	leastAnswered = 95
	chance        = 3
)

// setup is the way in which requests get their slots.
type setup uint8

const (
	extProc setup = iota
	module
	nginxFirst
	holdInside
)

// flood describes the clients beside the modest one. Each of their workers sends one request after another.
type flood struct {
	keys, workers int // for each key
	work, timeout time.Duration
	streams       bool // the response begins before the work
}

type scenario struct {
	name     string
	gunicorn bool // otherwise uvicorn
	setup    setup
	flood    flood

	withoutField bool   // the recipe lacks keepAbandoned
	asGoodAs     string // an earlier scenario that sets the goal for the modest client
}

var (
	oneKey       = flood{keys: 1, workers: 12, work: 10 * time.Second, timeout: 2 * time.Second}
	twoKeys      = flood{keys: 2, workers: 12, work: 10 * time.Second, timeout: 2 * time.Second}
	beyondEnvoy  = flood{keys: 1, workers: 12, work: 22 * time.Second, timeout: time.Minute} // Envoy waits for 15 s
	tenPatient   = flood{keys: 10, workers: 4, work: 3 * time.Second, timeout: time.Minute}
	tenImpatient = flood{keys: 10, workers: 4, work: 3 * time.Second, timeout: time.Second}
	tenStreaming = flood{keys: 10, workers: 4, work: 3 * time.Second, timeout: time.Second, streams: true}
)

var scenarios = []scenario{
	{name: "gunicorn-unprotected", gunicorn: true, flood: oneKey, withoutField: true},
	{name: "gunicorn-one-key", gunicorn: true, setup: module, flood: oneKey},
	{name: "gunicorn-two-keys", gunicorn: true, flood: twoKeys},
	{name: "uvicorn-one-key", flood: oneKey},
	{name: "uvicorn-two-keys", setup: module, flood: twoKeys},
	{name: "envoy-times-out", flood: beyondEnvoy},
	{name: "module-times-out", setup: module, flood: beyondEnvoy},
	{name: "hold-patient", setup: holdInside, flood: tenPatient, withoutField: true},
	{name: "hold-impatient", setup: holdInside, flood: tenImpatient, withoutField: true, asGoodAs: "hold-patient"},
	{name: "hold-streams", setup: holdInside, flood: tenStreaming, withoutField: true, asGoodAs: "hold-patient"},
	{name: "nginx-patient", setup: nginxFirst, flood: tenPatient},
	{name: "nginx-impatient", setup: nginxFirst, flood: tenImpatient, asGoodAs: "nginx-patient"},
	{name: "nginx-gunicorn", gunicorn: true, setup: nginxFirst, flood: tenImpatient, asGoodAs: "nginx-patient"},
}

func (s *scenario) endsWithTheWork() bool { return s.setup == nginxFirst || s.setup == holdInside }

// isControl reports whether the scenario only shows that its flood overruns an unprotected server.
func (s *scenario) isControl() bool { return s.withoutField && !s.endsWithTheWork() }

// goal returns the percentage of answers that the modest client must get, given those of the earlier scenarios.
func (s *scenario) goal(answered map[string]float64) float64 {
	switch {
	case s.isControl():
		return 0
	case s.asGoodAs != "":
		return answered[s.asGoodAs] - chance
	}
	return leastAnswered
}

// judge returns an error if the server had too many requests, or if the flood did not reach the limit.
func (s *scenario) judge(most peaks) error {
	switch {
	case s.isControl() || s.endsWithTheWork():
		if most.ofAll != capacity {
			return fmt.Errorf("%d requests ran at once, want %d", most.ofAll, capacity)
		}
	case most.ofOne != slotsOfOne:
		return fmt.Errorf("one key had %d requests at once, want %d", most.ofOne, slotsOfOne)
	}
	return nil
}

// peaks are the most requests that a server had at once.
type peaks struct{ ofAll, ofOne int }

// peaksOf reads a ledger, which has +KEY for the beginning of each request, and -KEY for its end.
func peaksOf(ledger string) (most peaks) {
	all := 0
	byKey := map[string]int{}
	for line := range strings.FieldsSeq(ledger) {
		change := 1
		if line[0] == '-' {
			change = -1
		}
		all += change
		byKey[line[1:]] += change
		most = peaks{max(most.ofAll, all), max(most.ofOne, byKey[line[1:]])}
	}
	return most
}
