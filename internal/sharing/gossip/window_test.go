package gossip_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// windowsSent returns the windows of the traced entries.
func (p *pool) windowsSent() (windows []estimate.Window) {
	p.t.Helper()
	for line := range strings.Lines(p.trace.String()) {
		var data []byte
		if _, err := fmt.Sscanf(strings.Fields(line)[4], "%x", &data); err != nil {
			p.t.Fatal(err)
		}
		_, entries, err := gossip.Decode(data)
		if err != nil {
			p.t.Fatal(err)
		}
		for _, e := range entries {
			if e.State != nil && e.State.Window.At != 0 {
				windows = append(windows, e.State.Window)
			} else if e.Report != nil && e.Report.Window.At != 0 {
				windows = append(windows, e.Report.Window)
			}
		}
	}
	p.trace.Reset()
	return windows
}

// A node of revision 4 rejects a frame with a window, even one that it only relays.
func TestOnlyAPoolOfRevision5SendsWindows(t *testing.T) {
	for revision, want := range map[uint8]bool{4: false, 5: true} {
		p := newRevisedPool(t, 1, 3, nil)
		p.revisions[2] = revision
		p.updateViews()
		p.request(1, p.keyOwnedBy(0, 1), daily, 900)
		p.Run(limit.Second)
		if got := len(p.windowsSent()) > 0; got != want {
			t.Errorf("beside a node of revision %d, others send windows: %t, want %t", revision, got, want)
		}
	}
}

// A node of revision 10 would ignore a window with times, and count all its tokens as just used.
func TestOnlyAPoolOfRevision11SendsTimes(t *testing.T) {
	hasTimes := func(w estimate.Window) bool { return w.State != decide.WithoutTimes(w.State) }
	for revision, want := range map[uint8]bool{10: false, 11: true} {
		p := newRevisedPool(t, 1, 3, nil)
		p.revisions[2] = revision
		p.updateViews()
		for _, n := range p.nodes {
			n.counters.setLimits(p.Now(), map[uint64]decide.Params{daily: must(decide.SlidingWindow(5, limit.Minute))})
		}
		k := p.keyOwnedBy(0, 1)
		p.request(1, k, daily, 5)
		p.Run(limit.Second)
		if got := slices.ContainsFunc(p.windowsSent(), hasTimes); got != want {
			t.Errorf("beside a node of revision %d, others send times: %t, want %t", revision, got, want)
		}
		if left := p.nodes[2].counters.level(p.Now(), k, daily); left != 0 {
			t.Errorf("a node of revision %d has %d tokens left, want 0", revision, left)
		}
	}
}

func TestEachCounterOfAPageHasItsWindow(t *testing.T) {
	const counters = 100
	p := newRevisedPool(t, 1, 2, nil)
	p.crash(1)
	p.updateViews()
	for k := range uint64(counters) {
		p.charge(0, key(k), 400)
	}
	p.boot(1, p.Now())
	p.updateViews()
	p.join()
	var pages strings.Builder
	for line := range strings.Lines(p.trace.String()) {
		if strings.HasPrefix(strings.Fields(line)[4], "0204") {
			pages.WriteString(line)
		}
	}
	p.trace.Reset()
	p.trace.WriteString(pages.String())
	if got := len(p.windowsSent()); got != counters {
		t.Errorf("the pages of %d counters have %d windows", counters, got)
	}
}
