package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func TestAPullInWindowsSurvivesLoss(t *testing.T) {
	const keys, used, pageWindow = 3000, 400, 24
	p := newTracedPool(t, 1, 2, nil)
	p.crash(1)
	p.updateViews()
	for k := range uint64(keys) {
		p.charge(0, key(k), used)
	}
	p.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Max: limit.Millisecond} }
	p.takeTrace()
	p.boot(1, p.Now())
	p.updateViews()
	p.join()

	if p.nodes[1].Stats().Incomplete {
		t.Error("the node gave up waiting for the counters")
	}
	for k := range uint64(keys) {
		if got := p.level(1, key(k), daily); got != 1000-used {
			t.Fatalf("the new node has %d tokens of key %d, want %d", got, k, 1000-used)
		}
	}
	fetches := 0
	pages := 0
	for _, f := range p.takeTrace() {
		switch f.kind {
		case fetchKind:
			fetches++
		case pageKind:
			pages++
			if pages > fetches*pageWindow {
				t.Fatalf("%d pages after %d fetches, want at most %d for each", pages, fetches, pageWindow)
			}
		}
	}
	if pages <= 4*pageWindow {
		t.Errorf("only %d pages, want several windows", pages)
	}
}

func TestAnIdlePoolWithUsedUpQuotasSendsOnlyHeartbeats(t *testing.T) {
	const keys = 20
	p := newTracedPool(t, 1, 3, nil)
	for range 50 {
		for k := range uint64(keys) {
			for i := range p.nodes {
				p.request(i, key(k), daily, 10)
			}
		}
		p.Run(20 * limit.Millisecond)
	}
	if got := p.level(0, key(0), daily); got > 0 {
		t.Fatalf("%d tokens are left, want none", got)
	}
	p.Run(6 * limit.Second) // the demand ends after 2 s, and precise reports 3 s later
	p.takeTrace()
	p.Run(20 * limit.Second)
	kinds := map[byte]int{}
	for _, f := range p.takeTrace() {
		kinds[f.kind]++
	}
	if want := 3 * 2 * 20; len(kinds) != 1 || kinds[helloKind] > want {
		t.Errorf("frames in 20 s by kind: %v, want only up to %d of kind %d", kinds, want, helloKind)
	}
}
