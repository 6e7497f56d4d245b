package observe

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// policyResponse returns the response of an enforcer that runs a generation of storefront.
func policyResponse(node string, generation int64) Response {
	return responseWith(
		&report.State{Node: node, Document: &report.Document{Digest: fmt.Sprint("digest-", generation)}},
		report.Policy{Namespace: "shop", Name: "storefront", UID: "u1", Generation: generation},
	)
}

// responseWith returns a response with a state and its policies.
func responseWith(state *report.State, policies ...report.Policy) Response {
	reports := &PolicyReports{}
	for i := range policies {
		reports.Add(&policies[i])
	}
	return Response{State: state, Policies: reports}
}

func TestTrackerIgnoresShortFailures(t *testing.T) {
	pod := []discovery.Endpoint{{Name: "pod", Host: "10.0.0.1", Ready: true}}
	dead := Response{Problem: "does not answer: connection refused"}
	late := Response{Problem: "does not answer: timeout", timedOut: true}
	tracker := NewTracker()
	steps := []struct {
		at          time.Duration
		answer      Response
		wantProblem string
		wantRuns    int64
		wantRetry   bool
		why         string
	}{
		{0, dead, "does not answer: connection refused", 0, false, "an enforcer that never answered has no grace"},
		{1 * time.Second, policyResponse("pod", 3), "", 3, false, "it started"},
		{2 * time.Second, dead, "", 3, true, "a single failure is ignored"},
		{2200 * time.Millisecond, dead, "", 3, true, "the grace is not over"},
		{2250 * time.Millisecond, dead, "does not answer: connection refused", 0, false, "the grace is over"},
		{5 * time.Second, policyResponse("pod", 4), "", 4, false, "it answers again"},
		{6 * time.Second, Response{State: &report.State{Node: "pod", Refused: "too new"}}, "", 0, false, "it restarted without a document"},
		{7 * time.Second, policyResponse("pod", 4), "", 4, false, "it loaded a document"},
		{10 * time.Second, late, "", 4, true, "a timeout has a longer grace"},
		{11 * time.Second, policyResponse("pod", 4), "", 4, false, "it answers again"},
		{15 * time.Second, late, "", 4, true, "another timeout"},
		{16 * time.Second, late, "does not answer: timeout", 0, false, "the longer grace is over"},
	}
	for _, s := range steps {
		o, retry := tracker.Observe(fixture.Day.Add(s.at), pod, map[string]Response{"pod": s.answer})
		e := o.Enforcers[0]
		if e.Problem != s.wantProblem || e.Versions[fixture.Storefront].Generation != s.wantRuns || retry != s.wantRetry {
			t.Errorf("at %s: problem %q, runs %d, retry %v; want %q, %d, %v: %s", s.at,
				e.Problem, e.Versions[fixture.Storefront].Generation, retry, s.wantProblem, s.wantRuns, s.wantRetry, s.why)
		}
	}
}

func TestTrackerForgetsRemovedEnforcers(t *testing.T) {
	tracker := NewTracker()
	pod := []discovery.Endpoint{{Name: "pod"}}
	tracker.Observe(fixture.Day, pod, map[string]Response{"pod": policyResponse("pod", 3)})
	if o, _ := tracker.Observe(fixture.Day, nil, nil); len(o.Enforcers) != 0 {
		t.Errorf("%d enforcers, want none", len(o.Enforcers))
	}
	o, _ := tracker.Observe(fixture.Day, pod, map[string]Response{"pod": {Problem: "does not answer"}})
	if o.Enforcers[0].Problem == "" {
		t.Error("a new pod of the same name has the grace of the old one")
	}
}

func TestTrackerFindsDisconnectedEnforcers(t *testing.T) {
	pods := []discovery.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	connectedTo := func(at time.Time, node string, ago map[string]time.Duration) Response {
		s := &report.State{Node: node, Now: at, Peers: []report.Peer{{Address: "10.0.0.9:7946"}}}
		for peer, d := range ago {
			s.Peers = append(s.Peers, report.Peer{Node: peer, LastHeard: new(at.Add(-d))})
		}
		return Response{State: s}
	}
	tracker := NewTracker()
	for _, s := range []struct {
		at               time.Duration
		cut              bool // a is disconnected from b and c
		want             string
		wantDisconnected string
		why              string
	}{
		{0, true, "1 2 2", "", "just started"},
		{time.Second, false, "3 3 3", "", "connected"},
		{9 * time.Second, true, "1 2 2", "", "disconnected, perhaps only for a moment"},
		{14 * time.Second, true, "1 2 2", "a receives nothing from 2 of 2 other enforcers b receives nothing from 1 of 2 other enforcers c receives nothing from 1 of 2 other enforcers", "still disconnected"},
		{15 * time.Second, false, "3 3 3", "", "connected again"},
		{16 * time.Second, true, "1 2 2", "", "disconnected again: the grace starts anew"},
	} {
		now := fixture.Day.Add(s.at)
		lately := time.Second
		long := time.Minute
		ofA := lately
		if s.cut {
			ofA = long
		}
		o, _ := tracker.Observe(now, pods, map[string]Response{
			"a": connectedTo(now, "a", map[string]time.Duration{"b": ofA, "c": ofA}),
			"b": connectedTo(now, "b", map[string]time.Duration{"a": ofA, "c": lately}),
			"c": connectedTo(now, "c", map[string]time.Duration{"a": ofA, "b": lately, "ended": long}),
		})
		var members, disconnected []string
		for _, e := range o.Enforcers {
			members = append(members, fmt.Sprint(e.Members))
			disconnected = append(disconnected, e.Disconnected)
		}
		got := strings.Join(members, " ")
		gotDisconnected := strings.TrimSpace(strings.Join(disconnected, " "))
		if got != s.want || gotDisconnected != s.wantDisconnected {
			t.Errorf("at %s: members %s, disconnected %q; want %s, %q: %s", s.at, got, gotDisconnected, s.want, s.wantDisconnected, s.why)
		}
	}
}

func TestDisplayName(t *testing.T) {
	tests := map[string]struct {
		member discovery.Endpoint
		state  *report.State
		want   string
	}{
		"the name of a pod":                  {discovery.Endpoint{Name: "sluice-abc", Host: "10.0.0.1"}, &report.State{Node: "other"}, "sluice-abc"},
		"an address, and a reported name":    {discovery.Endpoint{Name: "127.0.0.1:9090", Host: "127.0.0.1"}, &report.State{Node: "enforcer-1"}, "enforcer-1"},
		"an address before the first answer": {discovery.Endpoint{Name: "127.0.0.1:9090", Host: "127.0.0.1"}, nil, "127.0.0.1:9090"},
		"an address without a port":          {discovery.Endpoint{Name: "10.0.0.1", Host: "10.0.0.1"}, &report.State{Node: "enforcer-1"}, "enforcer-1"},
		"an address without a reported name": {discovery.Endpoint{Name: "10.0.0.1", Host: "10.0.0.1"}, &report.State{}, "10.0.0.1"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if got := displayName(tc.member, tc.state); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestPolicyVersionDiffers(t *testing.T) {
	published := PolicyVersion{"u1", 4, 7}
	for why, tc := range map[string]struct {
		runs PolicyVersion
		want bool
	}{
		"the same":                               {PolicyVersion{"u1", 4, 7}, false},
		"another generation":                     {PolicyVersion{"u1", 3, 6}, false},
		"another policy of the same name":        {PolicyVersion{"u2", 4, 6}, false},
		"the same generation with other content": {PolicyVersion{"u1", 4, 6}, true},
	} {
		if got := tc.runs.DiffersFrom(published); got != tc.want {
			t.Errorf("%s: got %v", why, got)
		}
	}
}
