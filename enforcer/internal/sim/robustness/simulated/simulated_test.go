package simulated_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness/simulated"
)

var (
	seeds  = flag.Int("seeds", 0, "number of seeds to check")
	first  = flag.Int("first", 1, "first seed")
	script = flag.String("script", "", "check this script instead of seeds: the JSON that a failure printed")
	replay = flag.String("replay", "", "repeat exactly the run in this file, which a failure wrote")
	shrink = flag.Int("shrink", 40, "maximum number of runs to shrink a failing script")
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
	var scripts []robustness.Script
	switch {
	case *replay != "":
		checkReplay(t)
		return
	case *script != "":
		scripts = make([]robustness.Script, 1)
		if err := json.Unmarshal([]byte(*script), &scripts[0]); err != nil {
			t.Fatalf("-script: %v", err)
		}
	default:
		for seed := range *seeds {
			scripts = append(scripts, robustness.Generate(uint64(*first+seed)))
		}
	}
	progress := robustness.NewProgress(len(scripts), os.Stdout)
	t.Cleanup(progress.Summarize)
	for _, s := range scripts {
		t.Run(fmt.Sprint(s.Seed), func(t *testing.T) {
			t.Parallel()
			progress.Done(check(t, s))
		})
	}
}

// check reports the violations of a script, with a shrunk one. It returns the expected failures that occurred.
func check(t *testing.T, s robustness.Script) (expected []string) {
	h, recorded, _ := run(t, s)
	violations, expected := h.Unexpected()
	if len(violations) == 0 {
		return expected
	}
	broken := violations[0]
	robustness.Shrink(s, *shrink, func(smaller robustness.Script) bool {
		again, r, _ := run(t, smaller)
		found, _ := again.Unexpected()
		fails := slices.ContainsFunc(found, broken.Resembles)
		if fails {
			h, recorded, violations = again, r, found
		}
		return fails
	})
	path := filepath.Join(os.TempDir(), fmt.Sprintf("robustness-%d.json", s.Seed))
	text, err := json.Marshal(recorded)
	if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
		t.Error(err)
	}
	t.Errorf("%s\nrepeat it exactly: -replay %s", h.Describe(violations), path)
	return expected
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
	if violations, _ := h.Unexpected(); len(violations) > 0 {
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
