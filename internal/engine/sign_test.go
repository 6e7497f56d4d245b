package engine_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

func TestVerifyAcceptsOnlyWhatThePoolHasSigned(t *testing.T) {
	signed := newEngine(t, nil).Sign([]byte("ticket"))
	peer := newEngine(t, nil)
	if got, ok := peer.Verify(signed); !ok || string(got) != "ticket" {
		t.Fatalf("a node with the same seed returns %q and %v, want the text and true", got, ok)
	}
	for i := range signed {
		changed := slices.Clone(signed)
		changed[i] ^= 1
		if _, ok := peer.Verify(changed); ok {
			t.Errorf("a change of byte %d is accepted", i)
		}
		if _, ok := peer.Verify(signed[:i]); ok {
			t.Errorf("the first %d bytes are accepted", i)
		}
	}
	stranger, err := engine.New(engine.Options{Node: "stranger", Seed: match.Seed{2}, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := stranger.Verify(signed); ok {
		t.Error("a node with another seed accepts the signature")
	}
}
