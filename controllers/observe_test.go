package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

var storefront = types.NamespacedName{Namespace: "shop", Name: "storefront"}

// policyResponse returns the response of an enforcer that runs a generation of storefront.
func policyResponse(node string, generation int64) response {
	return responseWith(
		&report.State{Node: node, Document: &report.Document{Digest: fmt.Sprint("digest-", generation)}},
		report.Policy{Namespace: "shop", Name: "storefront", UID: "u1", Generation: generation},
	)
}

// responseWith returns a response with a state and its policies.
func responseWith(state *report.State, policies ...report.Policy) response {
	reports := &policyReports{}
	for i := range policies {
		reports.add(&policies[i])
	}
	return response{state: state, policies: reports}
}

func TestTrackerIgnoresShortFailures(t *testing.T) {
	pod := []discovery.Endpoint{{Name: "pod", Host: "10.0.0.1", Ready: true}}
	dead := response{problem: "does not answer: connection refused"}
	late := response{problem: "does not answer: timeout", timedOut: true}
	tracker := newTracker()
	steps := []struct {
		at          time.Duration
		answer      response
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
		{6 * time.Second, response{state: &report.State{Node: "pod", Refused: "too new"}}, "", 0, false, "it restarted without a document"},
		{7 * time.Second, policyResponse("pod", 4), "", 4, false, "it loaded a document"},
		{10 * time.Second, late, "", 4, true, "a timeout has a longer grace"},
		{11 * time.Second, policyResponse("pod", 4), "", 4, false, "it answers again"},
		{15 * time.Second, late, "", 4, true, "another timeout"},
		{16 * time.Second, late, "does not answer: timeout", 0, false, "the longer grace is over"},
	}
	for _, s := range steps {
		o, retry := tracker.observe(day.Add(s.at), pod, map[string]response{"pod": s.answer})
		e := o.enforcers[0]
		if e.problem != s.wantProblem || e.versions[storefront].generation != s.wantRuns || retry != s.wantRetry {
			t.Errorf("at %s: problem %q, runs %d, retry %v; want %q, %d, %v: %s", s.at,
				e.problem, e.versions[storefront].generation, retry, s.wantProblem, s.wantRuns, s.wantRetry, s.why)
		}
	}
}

func TestTrackerForgetsRemovedEnforcers(t *testing.T) {
	tracker := newTracker()
	pod := []discovery.Endpoint{{Name: "pod"}}
	tracker.observe(day, pod, map[string]response{"pod": policyResponse("pod", 3)})
	if o, _ := tracker.observe(day, nil, nil); len(o.enforcers) != 0 {
		t.Errorf("%d enforcers, want none", len(o.enforcers))
	}
	o, _ := tracker.observe(day, pod, map[string]response{"pod": {problem: "does not answer"}})
	if o.enforcers[0].problem == "" {
		t.Error("a new pod of the same name has the grace of the old one")
	}
}

func TestTrackerFindsDisconnectedEnforcers(t *testing.T) {
	pods := []discovery.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	connectedTo := func(at time.Time, node string, ago map[string]time.Duration) response {
		s := &report.State{Node: node, Now: at, Peers: []report.Peer{{Address: "10.0.0.9:7946"}}}
		for peer, d := range ago {
			s.Peers = append(s.Peers, report.Peer{Node: peer, LastHeard: new(at.Add(-d))})
		}
		return response{state: s}
	}
	tracker := newTracker()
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
		now := day.Add(s.at)
		lately := time.Second
		long := time.Minute
		ofA := lately
		if s.cut {
			ofA = long
		}
		o, _ := tracker.observe(now, pods, map[string]response{
			"a": connectedTo(now, "a", map[string]time.Duration{"b": ofA, "c": ofA}),
			"b": connectedTo(now, "b", map[string]time.Duration{"a": ofA, "c": lately}),
			"c": connectedTo(now, "c", map[string]time.Duration{"a": ofA, "b": lately, "ended": long}),
		})
		var members, disconnected []string
		for _, e := range o.enforcers {
			members = append(members, fmt.Sprint(e.members))
			disconnected = append(disconnected, e.disconnected)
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
	published := policyVersion{"u1", 4, 7}
	for why, tc := range map[string]struct {
		runs policyVersion
		want bool
	}{
		"the same":                               {policyVersion{"u1", 4, 7}, false},
		"another generation":                     {policyVersion{"u1", 3, 6}, false},
		"another policy of the same name":        {policyVersion{"u2", 4, 6}, false},
		"the same generation with other content": {policyVersion{"u1", 4, 6}, true},
	} {
		if got := tc.runs.differsFrom(published); got != tc.want {
			t.Errorf("%s: got %v", why, got)
		}
	}
}

// A policy is reconciled exactly when the facts for its status change.
func TestObservationChanged(t *testing.T) {
	a := types.NamespacedName{Namespace: "shop", Name: "a"}
	b := types.NamespacedName{Namespace: "shop", Name: "b"}
	all := map[types.NamespacedName]policyResult{a: {uid: "ua"}, b: {uid: "ub"}}
	observe := func(digest, problem string, generationA, generationB int64) *observation {
		return &observation{enforcers: []enforcer{{
			name: "pod", digest: digest, problem: problem,
			versions: map[types.NamespacedName]policyVersion{a: {"ua", generationA, 0}, b: {"ub", generationB, 0}},
		}}}
	}
	withUsage := observe("1", "", 1, 1)
	withUsage.usage = map[types.UID]policyUsage{"ub": {{"l", 1, 1, 1, 0, 1, 1, false, false, false, matching{}, 0, nil}}}

	tests := map[string]struct {
		before, after *observation
		want          []types.NamespacedName
		wantPool      bool
	}{
		"the first observation changes all":      {nil, observe("1", "", 1, 1), []types.NamespacedName{a, b}, true},
		"the same observation changes nothing":   {observe("1", "", 1, 1), observe("1", "", 1, 1), nil, false},
		"a new generation changes its policy":    {observe("1", "", 1, 1), observe("2", "", 1, 2), []types.NamespacedName{b}, true},
		"a dead enforcer changes all":            {observe("1", "", 1, 1), observe("1", "dead", 1, 1), []types.NamespacedName{a, b}, true},
		"usage changes its policy, not the pool": {observe("1", "", 1, 1), withUsage, []types.NamespacedName{b}, false},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got, pool := changedStatuses(tc.before, tc.after, all)
			slices.SortFunc(got, func(a, b types.NamespacedName) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
			if diff := cmp.Diff(tc.want, got); diff != "" || pool != tc.wantPool {
				t.Errorf("pool %v, want %v; policies (-want +got):\n%s", pool, tc.wantPool, diff)
			}
		})
	}
}

// Results and observations come from two goroutines in any order. After any order, the last pass
// for a policy must have seen the current state.
func TestPoolCacheReportsEveryChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newPoolCache()
		var seen poolState // at the last pass for the policy
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			var changed []types.NamespacedName
			if rapid.Bool().Draw(t, "result first") {
				generation := rapid.Int64Range(1, 3).Draw(t, "generation")
				changed = c.setResult("default", &poolResult{policies: map[types.NamespacedName]policyResult{storefront: {uid: "u1", generation: generation}}})
			} else {
				tracker := newTracker()
				o, _ := tracker.observe(day, []discovery.Endpoint{{Name: "pod"}},
					map[string]response{"pod": policyResponse("pod", rapid.Int64Range(1, 3).Draw(t, "runs"))})
				changed, _, _ = c.setObservation("default", o)
			}
			if slices.Contains(changed, storefront) {
				seen = c.get("default")
			}
		}
		now := c.get("default")
		if now.result == nil {
			return
		}
		if now.result.policies[storefront] != seen.result.policies[storefront] {
			t.Fatal("the policy was not reconciled after a new result")
		}
		if now.observation == nil {
			return
		}
		if changed, _ := changedStatuses(seen.observation, now.observation, now.result.policies); len(changed) > 0 {
			t.Fatal("the policy was not reconciled after a new observation")
		}
	})
}
