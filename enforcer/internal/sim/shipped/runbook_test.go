package shipped

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Each task of docs/runbook.md has its effect on each client of each recipe, or the policy gets a warning.
func TestTheRunbookWorksWithEachRecipe(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	recipes := policiesOf(t, root+"docs/plans.md")
	for _, path := range append(policyFiles(t, "samples"), policyFiles(t, "cookbook")...) {
		file, err := files.Load(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		recipes = append(recipes, file)
	}
	for _, file := range recipes {
		for _, p := range file.Document.Policies {
			for _, l := range p.Limits {
				for _, s := range subjectsOfLimit(t, p, l) {
					t.Run(p.Name+"/"+s.name, s.followRunbook)
				}
			}
		}
	}
}

func (s subject) followRunbook(t *testing.T) {
	world := sim.New(1, epoch)
	st := &stage{t: t, world: world, single: startPool(t, world, 1, s.snapshot)}
	st.newIncident(s, "blocked").block()
	if s.counts() {
		st.newIncident(s, "raised").raise()
		st.newIncident(s, "reset").reset()
		st.newIncident(s, "paused").pause()
		st.newIncident(s, "renamed").rename()
	}
}

// incident is one client of one limit at a single engine. No time passes, so nothing refills.
type incident struct {
	*comparison
	node   *node
	policy policy.Policy
	limit  *policy.Limit // in that policy
	key    []string
}

func (st *stage) newIncident(s subject, client string) *incident {
	in := &incident{comparison: st.newComparison(s, client), node: st.single[0]}
	in.policy = in.node.engine.Snapshot().Document.Policies[0]
	in.policy.Limits = slices.Clone(in.policy.Limits)
	in.limit = &in.policy.Limits[0]
	for _, part := range in.finding().Key {
		in.key = append(in.key, part.Value)
	}
	return in
}

func (in *incident) finding() match.Finding {
	return match.ExplainAt(epoch, in.node.engine.Snapshot().Domain(in.policy.Domain), &in.request)[0]
}

// apply puts the edited policy in force, and returns its warnings.
func (in *incident) apply(paused bool) []string {
	d := policy.New("default", []policy.Policy{in.policy})
	d.Policies[0].Limits = slices.Clone(in.policy.Limits)
	d.Paused = paused
	snapshot := compileDocument(in.t, d)
	in.node.engine.Driver().SetPolicy(in.node.Now(), snapshot)
	return snapshot.Warnings()
}

// override puts an override for the client first.
func (in *incident) override(o policy.Override) (warnings []string) {
	o.Key = in.key
	if len(in.key) == 0 {
		o.When = []string{"true"}
	}
	in.limit.Overrides = append([]policy.Override{o}, in.limit.Overrides...)
	return in.apply(false)
}

// call sends one request. It keeps its slot, but any cost is settled.
func (in *incident) call() *request.Answer {
	r := in.reservation(in.node)
	decided := false
	in.node.run(r, func() { decided = true })
	for !decided { // a request waits briefly for a slot
		in.world.Run(ms)
	}
	if !in.meter.InFlight {
		in.respond(in.node, r.Holds())
	}
	return r.Answer
}

// useUp returns how many requests fit into the limit.
func (in *incident) useUp() (admitted int) {
	for admitted < 10*manyRequests && !in.call().Applied[0].Denied {
		admitted++
	}
	return admitted
}

func (in *incident) free() {
	in.node.engine.Inspector().Fill(in.node.Now(), in.limitName(), in.key)
}

func (in *incident) limitName() policy.Name {
	return policy.Name{Namespace: in.policy.Namespace, Policy: in.policy.Name, Limit: in.limit.Name}
}

func (in *incident) block() {
	warnings := in.override(policy.Override{Deny: true})
	isBlocked := in.call().Outcome == request.Denied
	if !isBlocked && len(warnings) == 0 {
		in.fail("it passes without a warning")
	}
	if account, _ := in.node.engine.Inspector().AccountOf(in.limitName(), in.key); account.Blocked() != isBlocked && len(in.key) > 0 {
		in.fail("top would show the opposite")
	}
}

func (in *incident) raise() {
	before := in.useUp()
	higher := 2 * int64(max(in.charge.Quota.Requests, in.charge.Quota.Burst))
	o := policy.Override{Until: "2100-01-01T00:00:00Z"}
	switch {
	case in.meter.Fair != nil:
		o.Weight = 100
	case in.meter.InFlight:
		o.InFlight = &policy.InFlightOverride{Requests: higher}
	default:
		o.Rate = new(in.limit.Rate)
		o.Rate.Requests = higher
		o.Rate.From.Requests = ""
	}
	if warnings := in.override(o); len(warnings) > 0 || in.finding().Override != 0 {
		in.fail("the override does not apply, or has warnings: %v", warnings)
	}
	if in.limit.Ban != "" {
		in.free()
	}
	if more := in.useUp(); more < before-edge && in.meter.Fair == nil { // a weight adds no capacity
		in.fail("it has had %d requests, and gets only %d more", before, more)
	}
}

func (in *incident) reset() {
	before := in.useUp()
	in.free()
	in.free() // as at each further enforcer
	shown, _, _ := in.node.engine.Inspector().Look(in.node.Now(), in.limitName(), in.key)
	if in.hasRecords && shown.Quota.Burst != in.charge.Quota.Burst {
		in.fail("keys would show a quota of %d instead of %d", shown.Quota.Burst, in.charge.Quota.Burst)
	}
	if again := in.useUp(); again != before && !in.sharesRate() { // keys reset says why not
		in.fail("it gets %d requests instead of %d", again, before)
	}
}

func (in *incident) sharesRate() bool { return in.meter.Fair != nil && !in.meter.InFlight }

func (in *incident) pause() {
	in.useUp()
	in.apply(true)
	if in.call().Outcome == request.Denied {
		in.fail("it is denied")
	}
	in.apply(false)
	if again := in.useUp(); again > 0 {
		in.fail("it gets %d requests after the pause", again)
	}
}

func (in *incident) rename() {
	in.useUp()
	in.limit.Formerly = &policy.FormerName{Policy: in.policy.Name, Limit: in.limit.Name}
	in.policy.Name = "renamed"
	in.limit.Name = "renamed"
	in.apply(false)
	if again := in.useUp(); again > 0 {
		in.fail("it gets %d more requests", again)
	}
}
