package loader

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// aboveSmallBudget exceeds the memory of an expression.
const aboveSmallBudget = `request.path.matches(r'^[\pL\pN]{1,200}$')`

// tooLarge exceeds the memory of a pool.
var tooLarge = strings.Repeat(`request.path.matches(r'^[\pL\pN]{1,250}$') || `, 21) + "false"

func writePolicy(t *testing.T, dir, name, when string) {
	t.Helper()
	text := fmt.Sprintf("apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: %s}\nspec: {limits: [{name: l, when: [%q], rate: {requests: 1, per: 1s}}]}\n", name, when)
	if err := os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func fromFiles(t *testing.T, dir string, protection v1alpha1.Protection) *Loader {
	t.Helper()
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	l := &Loader{Engine: e.Driver(), Now: clock.New().Now, Log: slog.New(slog.DiscardHandler), Protection: protection}
	if err := l.FromFiles(t.Context(), dir, "default"); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestAFileAboveASmallerBudgetIsEnforcedWithAWarning(t *testing.T) {
	dir := t.TempDir()
	writePolicy(t, dir, "a", aboveSmallBudget)
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	l := &Loader{Engine: e.Driver(), Now: clock.New().Now, Log: slog.New(slog.NewTextHandler(&log, nil))}
	if err := l.FromFiles(t.Context(), dir, "default"); err != nil {
		t.Fatal(err)
	}
	if n := len(e.Snapshot().Document.Policies); n != 1 || l.Rejected() != "" {
		t.Errorf("%d policies are in force, and %q is rejected", n, l.Rejected())
	}
	if got := log.String(); !strings.Contains(got, "level=WARN") || !strings.Contains(got, "(default/a): spec.limits[0].when[0] needs") || strings.Contains(got, "level=ERROR") {
		t.Errorf("want a warning with the field, and no error:\n%s", got)
	}
}

func TestAFileAboveTheMemoryOfAPoolStopsNoOther(t *testing.T) {
	dir := t.TempDir()
	writePolicy(t, dir, "a", "true")
	writePolicy(t, dir, "b", tooLarge)
	l := fromFiles(t, dir, "")
	await := func(wantWhen, wantRejected string) {
		t.Helper()
		wait.For(t, "the document", func() error {
			var when []string
			for _, p := range l.Engine.Snapshot().Document.Policies {
				when = append(when, p.Name+":"+p.Limits[0].When[0])
			}
			got := strings.Join(when, " ")
			rejected := l.Rejected()
			if got == wantWhen && strings.Contains(rejected, wantRejected) && (rejected == "") == (wantRejected == "") {
				return nil
			}
			return fmt.Errorf("%q is in force, and %q is rejected; want %q and %q", got, rejected, wantWhen, wantRejected)
		})
	}
	await("a:true", "(default/b): BudgetExceeded: this policy needs")
	stopped := make(chan struct{})
	go func() { defer close(stopped); l.Run(t.Context()) }()
	t.Cleanup(func() { <-stopped })

	writePolicy(t, dir, "a", tooLarge)
	writePolicy(t, dir, "b", "false")
	await("a:true b:false", "(default/a): BudgetExceeded")
	writePolicy(t, dir, "a", "true")
	await("a:true b:false", "")
}

func TestFilesGetTheDefaultOfRefunds(t *testing.T) {
	dir := t.TempDir()
	writePolicy(t, dir, "a", "true")
	for protection, want := range map[v1alpha1.Protection]bool{v1alpha1.ProtectionOpen: false, v1alpha1.ProtectionBaseline: true} {
		if got := fromFiles(t, dir, protection).Engine.Snapshot().Meters[0].RefusesRefunds; got != want {
			t.Errorf("protection %s: RefusesRefunds is %v, want %v", protection, got, want)
		}
	}
}
