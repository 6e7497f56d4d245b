package simulated_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness/simulated"
)

var (
	driver = robustness.NewDriver(flag.CommandLine, 40)
	replay = flag.String("replay", "", "repeat exactly the run in this file, which a failure wrote")
)

// recording is what repeats a run exactly.
type recording struct {
	Script robustness.Script
	Views  []simulated.View
}

// run plays a script with real membership.
func run(t *testing.T, s robustness.Script) (h *robustness.History, r recording, trace uint64) {
	synctest.Test(t, func(t *testing.T) {
		c := simulated.New(t, s)
		h = robustness.Run(s, c)
		r, trace = recording{s, c.Views}, c.Trace()
	})
	return h, r, trace
}

func TestSeeds(t *testing.T) {
	if *replay != "" {
		checkReplay(t)
		return
	}
	driver.Run(t, robustness.Generate, play)
}

func play(t *testing.T, s robustness.Script) robustness.Result {
	h, recorded, _ := run(t, s)
	return robustness.Result{History: h, Violations: h.Violations(), Evidence: func() string {
		path := filepath.Join(os.TempDir(), fmt.Sprintf("robustness-%d.json", s.Seed))
		text, err := json.Marshal(recorded)
		if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
			t.Error(err)
		}
		return "repeat it exactly: -replay " + path
	}}
}

func checkReplay(t *testing.T) {
	var r recording
	text, err := os.ReadFile(*replay)
	if err = errors.Join(err, json.Unmarshal(text, &r)); err != nil {
		t.Fatalf("-replay: %v", err)
	}
	c := simulated.Replay(t, r.Script, r.Views)
	h := robustness.Run(r.Script, c)
	t.Logf("trace %016x", c.Trace())
	if violations := h.Violations(); len(violations) > 0 {
		t.Error(h.Describe(violations))
	}
}

func TestAReplayRepeatsARunExactly(t *testing.T) {
	s := robustness.Script{
		Seed: 1, Enforcers: 3, Guests: 1, Storage: true,
		Limits: []robustness.Limit{{Kind: robustness.Quota, Sharing: "Exact"}, {Kind: robustness.Budget}, {Kind: robustness.FairSlots}},
		Faults: []robustness.Fault{{Kind: robustness.Restart, Millis: 100}},
	}
	_, recorded, want := run(t, s)
	c := simulated.Replay(t, s, recorded.Views)
	if robustness.Run(s, c); c.Trace() != want {
		t.Errorf("the replay has the trace %016x, want %016x", c.Trace(), want)
	}
}
