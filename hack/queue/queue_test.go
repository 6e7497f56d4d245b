package main

import (
	"context"
	"encoding/xml"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// simulate runs a scenario in virtual time.
func simulate(t *testing.T, name string, c contender) (r *result) {
	t.Helper()
	s := &scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })]
	synctest.Test(t, func(t *testing.T) {
		var err error
		if r, err = runScenario(t.Context(), s, c); err != nil {
			t.Fatal(err)
		}
	})
	return r
}

func TestTheIdealQueueMeetsAllGoals(t *testing.T) {
	for _, s := range scenarios {
		if err := judge(io.Discard, []*result{simulate(t, s.name, contender{withWait, newIdealQueue})}); err != nil {
			t.Error(err)
		}
	}
}

// semaphore is a gate without fairness. It admits in the order of arrival, or denies when it is full.
type semaphore struct {
	slots  chan struct{}
	denies bool
}

func (s semaphore) pass(_ context.Context, _ string, _ int, work func()) (bool, error) {
	if s.denies && len(s.slots) == cap(s.slots) {
		return false, nil
	}
	s.slots <- struct{}{}
	work()
	<-s.slots
	return true, nil
}

func unfair(slots int, denies bool) contender {
	return contender{withWait, func(*scenario) gate { return semaphore{make(chan struct{}, slots), denies} }}
}

func TestEachGoalCanBeMissed(t *testing.T) {
	for _, c := range []struct {
		scenario string
		gate     contender
		want     string
	}{
		{"greedy", unfair(workers-2, false), "are 90.0 % busy"},
		{"greedy", unfair(workers+1, false), "21 requests ran at once"},
		{"greedy", unfair(workers, true), "modest requests were denied"},
		{"greedy", unfair(workers, false), "want at most 100 ms"},
		{"long", unfair(workers, false), "shares differ"},
		{"weights", unfair(workers, false), "want 75.0 ± 3 %"},
	} {
		r := simulate(t, c.scenario, c.gate)
		if err := judge(io.Discard, []*result{r}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: want a miss with %q, got %v", c.scenario, c.want, err)
		}

		var out strings.Builder
		r.stalls = stall.Stalls{{To: time.Second}}
		err := judge(&out, []*result{r})
		if wrongCount := r.peak > workers; (err != nil) != wrongCount || strings.Contains(out.String(), c.want) == wrongCount {
			t.Errorf("%s: after a stall, %q prints %q and fails with %v; only a wrong count must fail", c.scenario, c.want, &out, err)
		}
	}
}

func TestThePictureShowsTheRun(t *testing.T) {
	var svg struct {
		Texts []string `xml:"g>text"`
		Paths []struct {
			D string `xml:"d,attr"`
		} `xml:"g>path"`
	}
	if err := xml.Unmarshal(picture([]*result{simulate(t, pictured, unfair(workers/2, false))}), &svg); err != nil {
		t.Fatal(err)
	}
	if len(svg.Paths) != len(layers) || !strings.HasPrefix(svg.Paths[0].D, "M0 120V60H") || !strings.HasPrefix(svg.Texts[1], "50 % busy") {
		t.Errorf("want areas that fill half of a panel, got %+v", svg)
	}
}
