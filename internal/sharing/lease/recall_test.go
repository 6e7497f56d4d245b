package lease_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// roundTrip is the longest time for a question and its answer in a test pool, with the time to handle both.
const roundTrip = 4 * ms

// newTrioWithIdleLease returns a trio whose third node has got tokens ahead, and then no further request. It also returns the
// tokens that the client has not used.
func newTrioWithIdleLease(t *testing.T) (p *trio, unused limit.Amount) {
	t.Helper()
	p = newTrio(t, quota(200))
	p.policy = lease.Admit // so that a decision without the owner shows
	p.third.crowd(p.key, 20)
	p.world.Run(3 * roundTrip)
	unused = 200 - limit.Amount(len(p.admissions))
	if left := p.left(); unused != 180 || left > unused-20 {
		t.Fatalf("%d tokens are unused and %d left, want 180 and a lease of the difference", unused, left)
	}
	return p, unused
}

// crowd sends so many requests at once.
func (m *member) crowd(key uint64, requests int) (all []*request) {
	for range requests {
		all = append(all, m.request(key, 1))
	}
	return all
}

// expectAnswers checks how many of some requests are admitted, and that the limit has decided all of them in time.
func (p *pool) expectAnswers(requests []*request, admitted int, within limit.Span) {
	p.t.Helper()
	p.world.Run(lease.Patience)
	got := 0
	for _, r := range requests {
		if r.charge.Outcome == lease.Admitted {
			got++
		}
		if r.charge.Outcome == lease.Pending || r.charge.Unavailable || r.took > within {
			p.t.Fatalf("after %v, a request at %s has the outcome %v, and Unavailable is %t; want a decision within %v",
				r.took.Duration(), r.name, r.charge.Outcome, r.charge.Unavailable, within.Duration())
		}
	}
	if got != admitted {
		p.t.Fatalf("%d of %d requests are admitted, want %d", got, len(requests), admitted)
	}
}

// atOwnerAndBackup runs a test for requests at the owner, and for those at another node.
func atOwnerAndBackup(t *testing.T, test func(t *testing.T, p *trio, at *member, unused limit.Amount)) {
	t.Run("at the owner", func(t *testing.T) {
		p, unused := newTrioWithIdleLease(t)
		test(t, p, p.owner, unused)
	})
	t.Run("at another node", func(t *testing.T) {
		p, unused := newTrioWithIdleLease(t)
		test(t, p, p.backup, unused)
	})
}

func TestAClientGetsTheTokensOfAnIdleLease(t *testing.T) {
	atOwnerAndBackup(t, func(_ *testing.T, p *trio, at *member, unused limit.Amount) {
		p.expectAnswers(at.crowd(p.key, int(unused)+5), int(unused), 4*roundTrip)
	})
}

func TestALostRecallIsRepeated(t *testing.T) {
	atOwnerAndBackup(t, func(t *testing.T, p *trio, at *member, unused limit.Amount) {
		recalls := p.world.Withhold(t, all(lease.KindRecall))
		requests := at.crowd(p.key, int(unused))
		p.world.Run(roundTrip)
		recalls.Stop()
		p.expectAnswers(requests, int(unused), lease.CrowdRecallTime)
	})
}

// An enforcer that has crashed ignores a Recall.
func TestAnUnansweredRecallEndsInADenial(t *testing.T) {
	atOwnerAndBackup(t, func(t *testing.T, p *trio, at *member, unused limit.Amount) {
		p.world.Withhold(t, all(lease.KindRecall))
		frames := p.world.Frames
		r := at.request(p.key, unused)
		p.world.Run(ms)
		p.expectAnswers([]*request{r}, 0, lease.Patience+ms)
		if sent := p.world.Frames - frames; sent > 50 {
			t.Errorf("the nodes have sent %d frames", sent)
		}
	})
}

// Only those requests wait on that the missing tokens could serve.
func TestACrowdWaitsOnlyBrieflyForAnUnansweredRecall(t *testing.T) {
	atOwnerAndBackup(t, func(t *testing.T, p *trio, at *member, unused limit.Amount) {
		p.world.Withhold(t, all(lease.KindRecall))
		requests := at.crowd(p.key, 1000)
		p.world.Run(lease.CrowdRecallTime + lease.Interval + 2*roundTrip)
		decided := slices.DeleteFunc(requests, func(r *request) bool { return r.charge.Outcome == lease.Pending })
		if waiting := 1000 - len(decided); waiting > int(unused)-len(p.admissions)+20 {
			t.Errorf("%d requests still wait", waiting)
		}
	})
}

func TestARequestWaitsForASlowNode(t *testing.T) {
	atOwnerAndBackup(t, func(_ *testing.T, p *trio, at *member, unused limit.Amount) {
		p.third.sim.Pause(lease.Patience - 4*roundTrip)
		p.expectAnswers(at.crowd(p.key, int(unused)), int(unused), lease.Patience)
	})
}

// Neither a request that is too expensive nor a late node shows that the client has used its tokens.
func TestADenialWithTokensLeftTurnsNoRecallOff(t *testing.T) {
	atOwnerAndBackup(t, func(t *testing.T, p *trio, at *member, unused limit.Amount) {
		recalls := p.world.Withhold(t, all(lease.KindRecall))
		p.expectOutcome(at, unused+1, lease.Denied)
		left := p.left()
		p.expectAnswers(at.crowd(p.key, int(unused)+1), int(left), lease.Patience)
		recalls.Stop()
		p.world.Run(lease.CrowdRecallTime)
		rest := 200 - len(p.admissions)
		p.expectAnswers(at.crowd(p.key, rest), rest, 4*roundTrip)
	})
}

func (p *trio) left() limit.Amount {
	left, _ := p.owner.node.Level(p.owner.sim.Now(), id(p.key))
	return left
}

// Otherwise a client could reach OnUnreachable at will, behind a proxy with a short timeout.
func TestARequestThatCannotWaitForARecallIsDenied(t *testing.T) {
	atOwnerAndBackup(t, func(t *testing.T, p *trio, at *member, unused limit.Amount) {
		p.world.Withhold(t, all(lease.KindRecall))
		r := at.request(p.key, unused)
		p.world.Run(2 * roundTrip)
		if r.charge.Outcome != lease.Pending {
			t.Fatalf("the outcome is %v, want Pending", r.charge.Outcome)
		}
		r.pending = false
		r.try(lease.GivesUp{})
		p.expectAnswers([]*request{r}, 0, 2*roundTrip)
	})
}

func TestTheTokensOfARequestThatHasLeftAreRecalled(t *testing.T) {
	p := newTrio(t, quota(200))
	p.third.request(p.key, 150).pending = false
	p.world.Run(3 * roundTrip)
	p.expectLedger("after the Grant", p.owner, 50, 150)
	p.expectAnswers([]*request{p.backup.request(p.key, 200)}, 1, 3*roundTrip)
}

func TestARepeatedRecallCostsNoToken(t *testing.T) {
	p, unused := newTrioWithIdleLease(t)
	p.world.Link = func(string, string) sim.Link { return sim.Link{Repeat: .5, Min: ms / 2, Max: 3 * ms / 2} }
	requests := append(p.owner.crowd(p.key, int(unused)-30), p.third.crowd(p.key, 35)...)
	p.expectAnswers(requests, int(unused), lease.CrowdRecallTime)
}

// Each Ask finds a few new tokens. If those counted as a success, the crowd would wait for the refill until it timed out.
func TestACrowdDoesNotWaitForTheRefill(t *testing.T) {
	p := newTrio(t, bucket(2000, sec, 100))
	p.owner.request(p.key, 50) // so that the bucket goes on refilling
	requests := p.third.crowd(p.key, 1000)
	p.world.Run(3 * roundTrip)
	p.expectAnswers(requests, len(p.admissions)-1, 3*roundTrip)
	p.exact(t, .9)
}

func TestAFloodRarelyWaits(t *testing.T) {
	p := newPool(t, 1, 3, bucket(100, sec, 100))
	p.load(2000, oneKey, p.anywhere)
	p.world.Run(10 * sec)
	if part := float64(p.waited) / float64(len(p.arrivals)); part > .02 {
		t.Errorf("%.1f %% of the requests waited", 100*part)
	}
	p.exact(t, .98)
}

func TestAClientThatHasExceededItsLimitIsForgiven(t *testing.T) {
	window, err := decide.FixedWindow(100, sec)
	if err != nil {
		t.Fatal(err)
	}
	for _, params := range []decide.Params{bucket(100, sec, 100), window} {
		p := newPool(t, 1, 3, params)
		stop := p.load(2000, oneKey, p.anywhere)
		p.world.Run(3 * sec)
		stop()
		p.world.Run(lease.ContendedTime + 300*ms) // the last leases return
		var requests []*request
		for i := range 100 {
			requests = append(requests, p.nodes[i/40].request(oneKey(i), 1))
			p.world.Run(ms / 2)
		}
		p.expectAnswers(requests, 100, lease.CrowdRecallTime)
	}
}

// The owner refills a token only once it knows that it is used.
func TestTheEndOfABurstIsReportedInTime(t *testing.T) {
	p := newTrio(t, bucket(100, sec, 100))
	p.expectAnswers(p.third.crowd(p.key, 5), 5, roundTrip)
	p.world.Run(2 * moment)
	p.expectLedger("after the refill", p.owner, 100, 0)
}

// The denied request inflates the demand, but there is no refill to ration.
func TestARequestThatIsTooExpensiveKeepsNoTokenFromCheapOnes(t *testing.T) {
	p := newRecordingTrio(t, quota(100))
	p.expectOutcome(p.owner, 60, lease.Admitted)
	var cheap []*request
	for range 40 {
		p.third.request(p.key, 50)
		p.world.Run(2 * roundTrip)
		cheap = append(cheap, p.third.request(p.key, 1))
		p.world.Run(2 * roundTrip)
	}
	p.expectAnswers(cheap, 40, lease.CrowdRecallTime)
}
