package program

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
)

func TestRestartUsesTheCurrentFields(t *testing.T) {
	s, err := NewStageIn(t.Context(), t.TempDir(), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	e, err := s.NewEnforcer("a", "true")
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(); err != nil {
		t.Fatal(err)
	}
	if err := e.AwaitReady(); !errors.Is(err, ErrEnded) {
		t.Fatalf("AwaitReady returns %v, want ErrEnded", err)
	}
	e.Binary = "echo"
	e.Peers = []string{"b:1", "c:1"}
	e.Flags = []string{"--max-keys", "64"}
	if err := e.Restart(); err != nil {
		t.Fatal(err)
	}
	<-e.Done()
	log, err := os.ReadFile(e.Log)
	if want := "--gossip-listen " + e.Gossip + " --peers b:1,c:1 --max-keys 64\n"; err != nil || !strings.HasSuffix(string(log), want) {
		t.Errorf("the arguments are %q (%v), want them to end with %q", log, err, want)
	}
}

func TestSumSelectsByNameAndLabels(t *testing.T) {
	m := Metrics{`calls{code="ok",way="in"}`: 1, `calls{code="bad",way="in"}`: 2, `calls{subway="in"}`: 4, `calls`: 8, `calls_total`: 16}
	for want, labels := range map[float64][]string{15: nil, 3: {`way="in"`}, 1: {`way="in"`, `code="ok"`}, 0: {`way="i"`}} {
		if got := m.Sum("calls", labels...); got != want {
			t.Errorf("the sum with the labels %v is %v, want %v", labels, got, want)
		}
	}
}
