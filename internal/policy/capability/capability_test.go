package capability

import (
	"fmt"
	"strings"
	"testing"
)

func TestEachGapHasAMessageWithARemedy(t *testing.T) {
	for _, e := range FrontEnds() {
		if found, err := Find(e.Name); found != e {
			t.Errorf("%s is not found: %v", e.Name, err)
		}
		for f := range (Everything &^ e.Gives).All() {
			problem, remedy, _ := strings.Cut(e.Explain("l", f), ": ")
			if !strings.Contains(problem, e.Title) || strings.Contains(remedy, e.Title) && e.Lacks(f) != 0 || !strings.Contains(remedy, ", or ") {
				t.Errorf("%s without %s: %s: %s", e.Name, f, problem, remedy)
			}
		}
		for f := range e.Setup {
			if e.Gives.Has(f) {
				t.Errorf("%s gives %s both with and without a setup", e.Name, f)
			}
		}
	}
}

func TestNamesOfFeatures(t *testing.T) {
	for _, set := range []Feature{0, Claims | WaitForSlot, Everything} {
		if got := Named(append(set.Names(), "of a later release")); got != set {
			t.Errorf("%q is read as %q", set.Names(), got.Names())
		}
	}
}

func TestDeliver(t *testing.T) {
	token := map[string]any{"scope": "read write", "scp": "a b", "permission": 1, "name": "Ann Lee"}
	for e, want := range map[*FrontEnd]string{
		EnvoyGateway: "map[name:Ann Lee permission:1 scope:[read write] scp:[a b]]",
		AnyGateway(): "map[name:Ann Lee permission:1 scope:[read write] scp:a b]",
		Module:       "map[name:Ann Lee permission:1 scope:read write scp:a b]",
	} {
		if got := fmt.Sprint(e.Deliver(token)); got != want {
			t.Errorf("%q delivers %s, want %s", e.Name, got, want)
		}
	}
}
