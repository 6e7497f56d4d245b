package loader

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// oneDocument is a manager that sends a document, and is never heard of again.
type oneDocument struct{ document *policy.Document }

func (o oneDocument) Run(ctx context.Context, update func(source.Update)) {
	update(source.Update{Document: o.document})
	<-ctx.Done()
}

func TestOverridesEndWithoutANewDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocked := policy.Limit{Name: "l", Key: []string{"request.path"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 5, Per: "1s"}}
		for _, lasts := range []time.Duration{0, time.Hour, 2 * time.Hour} {
			until := time.Now().UTC().Add(lasts).Format(time.RFC3339)
			blocked.Overrides = append(blocked.Overrides, policy.Override{Key: []string{"a"}, Deny: true, Until: until})
		}
		d := policy.New("default", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{blocked}}})
		e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
		if err != nil {
			t.Fatal(err)
		}
		l := &Loader{Engine: e.Driver(), Now: func() limit.Instant { return limit.InstantOf(time.Now()) }, Log: slog.New(slog.DiscardHandler)}
		l.FromSource(oneDocument{d})
		go l.Run(t.Context())

		for _, step := range []struct {
			after time.Duration
			want  int
		}{{time.Hour - 1, 1}, {1, 2}, {time.Hour, -1}} {
			<-time.After(step.after) // virtual time
			synctest.Wait()
			s := e.Snapshot()
			if at, _ := s.Domain("web").Limits[0].OverrideAt([]string{"a"}); at != step.want || s.Digest != d.Digest() {
				t.Errorf("at %s, override %d applies, want %d and the same digest", time.Now().UTC(), at, step.want)
			}
		}
	})
}
