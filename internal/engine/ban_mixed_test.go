package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// showOldGuest tells all nodes whether a guest of a release without records is in the pool.
func (p banningPool) showOldGuest(present bool) {
	for i, e := range p.nodes {
		v := p.view(i)
		if present {
			v.Members = append(v.Members, gossip.Member{Name: "old", Address: "old", State: gossip.Alive, Revision: 1, Guest: true})
			v.Expected++
		}
		e.SetView(p.Now(), v)
	}
}

func TestABanOutlastsAnOldPeerAndARolloutBesideIt(t *testing.T) {
	suite.Only(t, suite.Long)
	forSharings(t, func(t *testing.T, l policy.Limit) {
		p := newBanningPool(t, 1, 3, l)
		p.useUp()
		p.showOldGuest(true)
		p.Run(21 * limit.Second) // the limit itself has refilled
		p.wantRecording(false)
		p.expectBanned(true)
		for i := range p.nodes {
			p.boot(i)
			p.showOldGuest(true)
			p.Run(4 * limit.Second) // the new node waits for the silent guest
			p.expectBanned(true)
		}
		p.showOldGuest(false)
		p.Run(2 * limit.Second)
		p.wantRecording(false) // the frames about bans do not hasten the change
		p.Run(limit.Second)
		p.wantRecording(true)
		p.expectBanned(true)
	})
}

func TestABanBeginsBesideAnOldPeer(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		p := newBanningPool(t, 1, 3, perClient("other", 5, "1s", 0))
		p.showOldGuest(true)
		for _, e := range p.nodes {
			e.SetPolicy(p.Now(), compile(t, l))
		}
		p.Run(2 * limit.Second)
		for i := range 9 {
			if i == 3 {
				p.expectBanned(false)
			}
			p.askAndWait(0, client("a"), func(*request.Answer, limit.Span) {})
			p.Run(300 * limit.Millisecond)
		}
		p.Run(25 * limit.Second)
		p.expectBanned(true)
		p.Run(40 * limit.Second)
		p.expectBanned(false)
	})
}

// Without bans, a node takes a frame of records as the signal to begin recording.
func TestAMixedPoolSendsRecordsOnlyForBans(t *testing.T) {
	p := newBanningPool(t, 1, 3, yearly("quota", 100, "Gossip"))
	records := p.Capture(t, func(_, _ string, frame []byte) bool { return frame[0] == record.Version })
	p.showOldGuest(true)
	p.Run(limit.Second)
	if records.Len() > 0 {
		t.Fatalf("%d frames of records without a ban, want none", records.Len())
	}
	p.setPolicy(compile(t, banning(policy.FixedWindow, "Gossip")))
	p.Run(limit.Second)
	if records.Len() == 0 {
		t.Error("no frames of records with a ban")
	}
}
