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
		time.Sleep(time.Second) // in virtual time, for the last timer of idealRate
	})
	return r
}

func TestTheIdealQueueMeetsAllGoals(t *testing.T) {
	for _, s := range scenarios {
		c := contender{withWait, newIdealQueue}
		if s.rate != nil {
			c.gateOf = newIdealRate
		}
		if err := judge(io.Discard, []*result{simulate(t, s.name, c)}); err != nil {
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

// changedRate is an ideal queue without the overrides, whose rate is a percentage of the right one.
func changedRate(percent int) contender {
	return contender{withWait, func(s *scenario) gate {
		return newIdealRate(&scenario{rate: &rate{perSecond: s.rate.perSecond * percent / 100}})
	}}
}

// starving is a gate that denies the clients with a prefix.
type starving struct {
	gate
	prefix string
}

func (s starving) pass(ctx context.Context, client string, enforcer int, work func()) (bool, error) {
	if strings.HasPrefix(client, s.prefix) {
		return false, nil
	}
	return s.gate.pass(ctx, client, enforcer, work)
}

func starves(prefix string, gateOf func(*scenario) gate) contender {
	return contender{withWait, func(s *scenario) gate { return starving{gateOf(s), prefix} }}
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
		{"visitors", starves(modestName, newIdealQueue), "modest clients got 0.0 % of their requests and new ones 100.0 %"},
		{"visitors", starves("gold", newIdealQueue), "want 18.0 ± 4 %"},
		{"visitors", unfair(workers, false), "want 18.0 ± 4 %"},
		{"impatient", unfair(workers, false), "ends in timely answers, want at least 80 %"},
		{"batch-long", unfair(4, false), "answered in time, want at least 90 %"},
		{"batch-long", unfair(5, false), "5 requests ran at once"},
		{"nginx", changedRate(90), "90.0 % of the rate is used"},
		{"nginx", changedRate(101), "requests were admitted in the first"},
		{"nginx", changedRate(100), "want 67.5 ± 3 %"},
		{"nginx", changedRate(100), "want 0.0 ± 1 %"},
		{"vendor", changedRate(130), "want at most 11"},
		{"vendor", starves("f", newIdealRate), "got 100.0 % less than another"},
	} {
		r := simulate(t, c.scenario, c.gate)
		if err := judge(io.Discard, []*result{r}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: want a miss with %q, got %v", c.scenario, c.want, err)
		}

		var out strings.Builder
		r.stalls = stall.Stalls{{To: time.Second}}
		err := judge(&out, []*result{r})
		wrong := r.wrongCount()
		neverVoid := wrong != nil && strings.Contains(wrong.Error(), c.want)
		if (err != nil) != (wrong != nil) || strings.Contains(out.String(), c.want) == neverVoid {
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
