package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
)

type verdict string

const (
	limited            verdict = "limited"
	limitedWithWarning verdict = "limited, warns" // a setting touches what the policy reads, but does no harm
	namesTheCause      verdict = "names the cause"
	failed             verdict = "FAILED"
	notJudged          verdict = "not judged" // the seed's Gateway has failed before
)

var verdicts = []verdict{limited, limitedWithWarning, namesTheCause, failed, notJudged}

// tally has the counts of all seeds. It is kept in a file, because each scheme of names has its own run.
type tally struct {
	Drawn       map[string]int
	Verdicts    map[string]map[verdict]int
	Escapes     map[string]escapes
	FailedSeeds []uint64
}

// escapes counts the requests of a client at its limit during changes.
type escapes struct {
	Sent    int
	Escaped int
	Errors  int // neither admitted nor denied, as while Envoy replaces a listener
}

func loadTally(path string) (*tally, error) {
	t := &tally{Drawn: map[string]int{}, Verdicts: map[string]map[verdict]int{}, Escapes: map[string]escapes{}}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return nil, err
	}
	return t, json.Unmarshal(data, t)
}

func (t *tally) save(path string) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

func (t *tally) count(kind string, v verdict) {
	if t.Verdicts[kind] == nil {
		t.Verdicts[kind] = map[verdict]int{}
	}
	t.Verdicts[kind][v]++
}

func (t *tally) addFailedSeed(seed uint64) {
	if !slices.Contains(t.FailedSeeds, seed) {
		t.FailedSeeds = append(t.FailedSeeds, seed)
	}
}

func (t *tally) addEscapes(kind string, seen escapes) {
	sum := t.Escapes[kind]
	sum.Sent += seen.Sent
	sum.Escaped += seen.Escaped
	sum.Errors += seen.Errors
	t.Escapes[kind] = sum
}

// printTally returns an error if a case has failed.
func printTally(path string) error {
	t, err := loadTally(path)
	if err != nil {
		return err
	}
	fmt.Println("\nsettings drawn")
	for _, label := range slices.Sorted(maps.Keys(t.Drawn)) {
		fmt.Printf("%6d  %s\n", t.Drawn[label], label)
	}
	fmt.Printf("\nrequests above the limit during changes\n%8s%8s%8s\n", "sent", "escaped", "errors")
	for _, kind := range slices.Sorted(maps.Keys(t.Escapes)) {
		e := t.Escapes[kind]
		fmt.Printf("%8d%8d%8d  %s\n", e.Sent, e.Escaped, e.Errors, kind)
	}
	t.printVerdicts()
	if len(t.FailedSeeds) > 0 {
		slices.Sort(t.FailedSeeds)
		return fmt.Errorf("failed seeds: %v", t.FailedSeeds)
	}
	return nil
}

func (t *tally) printVerdicts() {
	fmt.Println()
	for _, v := range verdicts {
		fmt.Printf("  %s", v)
	}
	fmt.Println()
	total := map[verdict]int{}
	for _, kind := range slices.Sorted(maps.Keys(t.Verdicts)) {
		printRow(kind, t.Verdicts[kind])
		for v, n := range t.Verdicts[kind] {
			total[v] += n
		}
	}
	printRow("all cases", total)
}

func printRow(kind string, counts map[verdict]int) {
	for _, v := range verdicts {
		fmt.Printf("  %*d", len(v), counts[v])
	}
	fmt.Printf("  %s\n", kind)
}
