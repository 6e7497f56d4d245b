package observe

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

func TestTheOldestReaderOfAPool(t *testing.T) {
	type polled = map[string]Response
	reads := func(version int, guests ...report.Guest) Response {
		return Response{State: &report.State{MaxVersion: version, Guests: guests}}
	}
	guest := func(name string, version int) report.Guest {
		return report.Guest{Node: name, MaxVersion: version, LastHeard: fixture.Day}
	}
	tracker := NewTracker()
	now := fixture.Day
	for _, step := range []struct {
		what      string
		after     time.Duration
		responses polled
		want      int
	}{
		{"no enforcer", 0, polled{}, 0},
		{"an old enforcer", 0, polled{"b": reads(4)}, 4},
		{"a rollout", 0, polled{"b": reads(4), "c": reads(6)}, 4},
		{"the old one does not answer", time.Minute, polled{"b": {}, "c": reads(6)}, 4},
		{"all have stopped", time.Minute, polled{}, 4},
		{"the rollout has ended", 0, polled{"c": reads(6)}, 6},
		{"an old guest", 0, polled{"c": reads(6, guest("old", 4), guest("new", 6))}, 4},
		{"its host stops", 3 * time.Second, polled{"d": reads(6)}, 4},
		{"it is gone for good", readerGrace, polled{"d": reads(6)}, 6},
		{"a later guest", 0, polled{"d": reads(6, guest("envoy", 5))}, 5},
		{"it is upgraded", 0, polled{"d": reads(6, guest("envoy", 6))}, 6},
		{"a rollback", 0, polled{"d": reads(6), "e": reads(5)}, 5},
		{"a new one has not answered", time.Second, polled{"d": reads(6), "f": {}}, 5},
	} {
		var members []discovery.Endpoint
		for name := range step.responses {
			members = append(members, discovery.Endpoint{Name: name})
		}
		now = now.Add(step.after)
		if o, _ := tracker.Observe(now, members, step.responses); o.oldest.maxVersion != step.want {
			t.Fatalf("%s: the oldest reader is %+v, want version %d", step.what, o.oldest, step.want)
		}
	}
}

func TestWhatLimitsNewPolicies(t *testing.T) {
	old := &Observation{oldest: reader{maxVersion: 4, release: "v0.4"}}
	for name, c := range map[string]struct {
		image    string
		observed *Observation
		version  int
		remedy   string
	}{
		"before the first poll":           {"", nil, policy.BaseVersion, "wait"},
		"no enforcers of our image":       {"", &Observation{}, 0, ""},
		"no enforcers of the same image":  {"ours", &Observation{}, 0, ""},
		"no enforcers of another image":   {"theirs", &Observation{}, policy.BaseVersion, "wait until one is ready"},
		"old enforcers of another image":  {"theirs", old, 4, "spec.image"},
		"old enforcers during an upgrade": {"", old, 4, "rollout"},
		"an old guest":                    {"theirs", &Observation{oldest: reader{maxVersion: 5, guest: true}}, 5, "upgrade the guests"},
	} {
		got := OldestOf(&v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Image: c.image}}, c.observed, "ours")
		if got.MaxVersion != c.version || !strings.Contains(got.Remedy, c.remedy) {
			t.Errorf("%s: %+v, want version %d and the remedy %q", name, got, c.version, c.remedy)
		}
	}
}
