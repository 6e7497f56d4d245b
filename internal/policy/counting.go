package policy

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// Counting says how the enforcers of a pool count a limit together.
type Counting struct {
	// AsksOwner means that the key's owner approves each request, for at least one rate of the limit.
	AsksOwner bool

	// Text is for the limit's author, and completes "the pool counts this limit".
	Text string
}

// AsksOwner reports whether an enforcer asks the key's owner before it admits a request. That is a step of sharing Gossip for
// small limits whose author has not chosen a sharing.
func (m *Meter) AsksOwner() bool { return m.Counting().AsksOwner }

// AsksInBursts reports whether an enforcer asks the key's owner only during a sudden burst. Most default limits that do not ask for
// each request do so.
func (m *Meter) AsksInBursts() bool {
	mayWait := !m.Quota.Paused && !m.Quota.Shadow && !m.HasQueue()
	return m.HasDefaultSharing() && mayWait && m.whyNotAsked() != ""
}

// HasDefaultSharing reports whether the author of a rate has chosen no way of sharing it.
func (m *Meter) HasDefaultSharing() bool {
	return m.Sharing == Gossip && m.sharingUnset && !m.Cautious && !m.InFlight && m.Fair == nil
}

// Counting describes one rate of a limit.
func (m *Meter) Counting() Counting {
	switch {
	case m.InFlight, m.Sharing == Exact:
		return Counting{Text: "exactly, at the key's owner"}
	case m.Sharing == Local:
		return Counting{Text: "separately at each enforcer"}
	}
	if reason := m.whyNotAsked(); reason != "" {
		return Counting{Text: "approximately, because " + reason}
	}
	return Counting{AsksOwner: true, Text: "like a single limiter: it is small, so the key's owner approves each request"}
}

// whyNotAsked returns why a rate with sharing Gossip does not ask its owner, or "" if it does.
func (m *Meter) whyNotAsked() string {
	switch {
	case m.Fair != nil:
		return "it has algorithm FairShare"
	case !m.sharingUnset:
		return "it has sharing Gossip"
	case m.From != nil:
		return "it has rate.from"
	case !approval.IsSmall(&m.Params):
		return fmt.Sprintf("it allows more than %d at once or %d a second", approval.MaxBurst, approval.MaxRate)
	case m.Params.ChargesAlways() && !m.ResponseCost:
		return "it has charge Always"
	case m.Cautious:
		return "it has firstBurst Share"
	case m.Quota.Paused:
		return "paused limits delay no request"
	case m.Quota.Shadow:
		return "mode Shadow delays no request"
	}
	return ""
}

// counting describes each limit with all its rates, by LimitID.
func (s *Snapshot) counting() map[uint64]Counting {
	own := map[uint64]Counting{}
	all := map[uint64]Counting{}
	for i := range s.Meters {
		m := &s.Meters[i]
		switch c := m.Counting(); {
		case m.Variant == 0:
			own[m.Limit] = c
			all[m.Limit] = c
		case c.AsksOwner != own[m.Limit].AsksOwner && all[m.Limit] == own[m.Limit]: // one example is enough
			text := fmt.Sprintf("%s; but overrides[%d] %s", own[m.Limit].Text, m.Variant-1, c.Text)
			all[m.Limit] = Counting{AsksOwner: true, Text: text}
		}
	}
	return all
}

// Advice returns a hint for the author of a rate that is valid but often surprises, or "".
func (m *Meter) Advice() string {
	isBucket := m.Params.Algorithm() == decide.Bucket && !m.InFlight && m.Fair == nil
	if isBucket && m.Params.Burst() == 1 && !m.HasQueue() {
		return "a bucket of one token denies a request that comes even slightly early, so a timer at this rate loses about a third " +
			"of its calls: write burst: 2 to allow for such jitter"
	}
	mayLoseTurns := m.fewTurns || m.HasQueue() && m.OwnCost // cheap requests take the tokens that a costly one waits for
	if isBucket && m.Sharing == Gossip && m.sharingUnset && approval.IsSmall(&m.Params) && mayLoseTurns {
		return "with wait, each enforcer has its own queue, so a request can lose its turn to later ones until its wait ends: " +
			"write sharing: Exact to serve them in order"
	}
	return m.banAdvice()
}

// hasFewTurns reports whether several tokens refill during one wait, but too few for a client whose requests compete from
// several enforcers.
func hasFewTurns(p *decide.Params, upTo limit.Span) bool {
	const enough = 6 * 3 // each of a browser's six requests may lose its turn to two other enforcers
	turns := float64(p.Requests()) * float64(upTo) / float64(p.Per())
	return turns >= 2 && turns < enough
}
