package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Update is the owner's message to one node. It replaces the previous one.
//
// Level contains Seen tokens of the node's own usage, and the node subtracts what it has used
// since. For example, with a level of 400, Seen at 100 and 103 tokens used, 397 are left.
type Update struct {
	Level        float64 // tokens left
	Rate, Demand float64 // of all other nodes, in tokens per second
	Others       int32   // other nodes that used the counter within touchedTime
	Precise      bool    // report every token: the counter is or may soon be near its limit
	Backup       bool    // keep this copy: the receiver becomes the owner if this one stops

	// KnowsNode is set if the owner has a record of the node. It contains Seen tokens of the
	// node's Generation. Otherwise, the node takes all its reported usage to be in Level.
	KnowsNode  bool
	Seen       int64
	Generation uint16

	Window Window // of Level
}

// sentUpdate predicts the error of a node's estimate, from the last update that it got:
//
//	error = initialError + usage charged since - usage the node predicted since - its own usage
//
// For example, an estimate was right at first. Since then, the ledger has charged 50 tokens.
// The node has predicted 30 of them and used 12 itself. So its level is 8 tokens too high.
type sentUpdate struct {
	valid        bool // false: no update was sent, or it may be lost
	at           limit.Instant
	rate, demand float64 // tokens per second, as sent

	// Values of the ledger when the error was initialError. A report of the node renews them.
	initialError float64 // tokens by which the node's level was too high
	totalUsed    float64
	ownUsed      float64 // by the node itself
	integral     float64

	// unthrottledRate is the usage that the node predicts for the others if nothing were
	// denied.
	unthrottledRate float64 // tokens per second
}

// levelError returns by how many tokens the node's level is too high. OwnUsed is the node's own
// usage now.
func (s *sentUpdate) levelError(l *Ledger, ownUsed float64) float64 {
	return s.initialError + (l.totalUsed - s.totalUsed) - s.unthrottledRate*(l.integral-s.integral) - (ownUsed - s.ownUsed)
}

// setError uses the error that follows from a node's report.
func (s *sentUpdate) setError(l *Ledger, levelError float64, ownUsed int64) {
	if s.valid {
		s.initialError = levelError
		s.totalUsed = l.totalUsed
		s.ownUsed = float64(ownUsed)
		s.integral = l.integral
	}
}

// NewUpdate returns the update for a node that has not used the counter.
func (l *Ledger) NewUpdate(p *decide.Params, r *Rule, now limit.Instant) Update {
	l.settle(p, r, now)
	rate, _ := l.usageRate()
	return Update{
		Level: l.level(), Rate: Round(rate), Demand: Round(l.totalDemand), Others: int32(len(l.records)), Precise: l.precise,
		Window: l.updateWindow(),
	}
}

// newUpdate returns an update for a node with a part of the usage and the demand.
func (c *check) newUpdate(ownRate, ownDemand float64) Update {
	return Update{
		Level:   c.level,
		Rate:    roundRate(c.rate - ownRate),
		Demand:  roundRate(c.totalDemand - ownDemand),
		Others:  int32(c.users),
		Precise: c.precise,
		Window:  c.updateWindow(),
	}
}

// roundRate rounds to a number that fits the wire. Below minRate it returns 0.
func roundRate(rate float64) float64 {
	rounded := Round(rate)
	if rounded < minRate {
		return 0
	}
	return rounded
}

// update sends an update to a node with a record.
func (c *check) update(rec *record) {
	used := rec.usedAt(c.now, c.integral)
	seen := math.Floor(used)
	u := c.newUpdate(rec.predictedRate(c.probability), rec.Demand)
	u.KnowsNode = true
	u.Seen = int64(seen)
	u.Generation = rec.generation
	u.Level += used - seen // the node subtracts its whole tokens
	if c.now.Sub(rec.At) < touchedTime {
		u.Others--
	}
	rec.sent = c.newSent(&u, used)
	if !c.rule.continuous && !c.rule.lowRate && u.Demand > 0 {
		// The node divides Rate by the probability at u.Level. At the end of a fixed window's quota, the partial token
		// in that level multiplies the probability, and the node would predict too little for the whole next window.
		u.Rate = roundRate(rec.sent.unthrottledRate * c.rule.commonProbability(u.Level, c.totalDemand))
	}
	if u.Precise {
		rec.preciseSentAt = c.now
	}
	c.to.Send(rec.node, &u)
}

// newSent returns what to remember of an update.
func (c *check) newSent(u *Update, ownUsed float64) sentUpdate {
	return sentUpdate{
		valid: true, at: c.now, rate: u.Rate, demand: u.Demand,
		totalUsed: c.totalUsed, ownUsed: ownUsed, integral: c.integral,
		unthrottledRate: c.rule.unthrottledRate(u, c.probability),
	}
}
