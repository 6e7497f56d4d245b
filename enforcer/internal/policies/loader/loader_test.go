package loader

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/source"
)

func TestGlobalLimitsWithoutADatabaseGetAWarning(t *testing.T) {
	for _, database := range []bool{false, true} {
		var log bytes.Buffer
		e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
		if err != nil {
			t.Fatal(err)
		}
		p := &Loader{Engine: e.Driver(), Now: clock.New().Now, Database: database, Log: slog.New(slog.NewTextHandler(&log, nil))}
		if err := p.FromFiles(t.Context(), "../../../../config/samples/global.yaml", "default"); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), `or remove scope" policy=shop/plans limits=[per-month]`) == database {
			t.Errorf("database %v: the log says:\n%s", database, log.String())
		}
	}
}

// Without a policy in its files, an enforcer is ready and admits everything. So the log
// warns.
func TestTheLogHasTheNumberOfPolicies(t *testing.T) {
	dir := t.TempDir()
	var log bytes.Buffer
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	p := &Loader{Engine: e.Driver(), Now: clock.New().Now, Log: slog.New(slog.NewTextHandler(&log, nil))}
	load := func(want ...string) {
		t.Helper()
		log.Reset()
		if err := p.FromFiles(t.Context(), dir, "default"); err != nil {
			t.Fatal(err)
		}
		for _, w := range want {
			if !strings.Contains(log.String(), w) {
				t.Errorf("the log does not say %q:\n%s", w, log.String())
			}
		}
	}
	write := func(name string) {
		t.Helper()
		text := "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec: {limits: [{name: l, rate: {requests: 1, per: 1s}}]}\n"
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const none = `level=WARN msg="no policy is in force, so all requests are admitted`
	load(none)
	write("web.yaml.txt")
	load(none, "web.yaml.txt")
	write("web.YAML")
	load(`level=INFO msg="policies are in force"`, "policies=1")

	log.Reset()
	p.update(source.Update{Document: new(policy.Document)})
	if !strings.Contains(log.String(), none) {
		t.Errorf("after the last policy went the log says:\n%s", log.String())
	}
}
