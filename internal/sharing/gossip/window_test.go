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

// Without the times, a node would count all tokens of a small sliding window as just used.
func TestSmallWindowsTravelWithTheirTimes(t *testing.T) {
	params := must(decide.SlidingWindow(5, limit.Minute))
	hasTimes := func(w estimate.Window) bool {
		state, _ := params.StateOf(w.State)
		return state.Words() != w.State
	}
	p := newTracedPool(t, 1, 3, nil)
	for _, n := range p.nodes {
		n.counters.setLimits(p.Now(), map[uint64]decide.Params{daily: params})
	}
	k := p.keyOwnedBy(0, 1)
	p.request(1, k, daily, 5)
	p.Run(limit.Second)
	if !slices.ContainsFunc(p.windowsSent(), hasTimes) {
		t.Error("no window has times")
	}
	if left := p.nodes[2].counters.level(p.Now(), k, daily); left != 0 {
		t.Errorf("another node has %d tokens left, want 0", left)
	}
}

func TestEachCounterOfAPageHasItsWindow(t *testing.T) {
	const counters = 100
	p := newTracedPool(t, 1, 2, nil)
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
