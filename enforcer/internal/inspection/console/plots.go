package console

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// positionError is how far two enforcers may disagree on a position, because their questions took
// different times to arrive: one second.
const positionError = float64(time.Second) / float64(step)

// History describes the steps of all Plots.
type History struct {
	StepSeconds float64 `json:"stepSeconds"`

	// End is the end of the last step, by the clock of the answering enforcer. AgeSeconds is the
	// time since then, for readers with another clock.
	End        time.Time `json:"end"`
	AgeSeconds float64   `json:"ageSeconds"`

	Coverage []Coverage `json:"coverage"` // of each step, oldest first
}

// Coverage says how much is known of a step.
type Coverage string

// Values of Coverage.
const (
	Unknown  Coverage = "none" // no answering enforcer ran for the whole step; its values cover at most a part of it
	Partial  Coverage = "some" // an enforcer is missing, so the true values may be higher
	Complete Coverage = "all"
)

// Plot has the tokens per second of a limit in each step of History. A series of zeros is omitted.
type Plot struct {
	Admitted  []float32 `json:"admitted,omitempty"`
	Denied    []float32 `json:"denied,omitempty"`
	WouldDeny []float32 `json:"wouldDeny,omitempty"` // while the limit was in mode Shadow
}

// pastQuestion asks an enforcer for its part of the plots. It has no time of day, so the clocks of
// enforcers need not agree.
type pastQuestion struct {
	Round  uint64        `json:"round"`
	Age    time.Duration `json:"age"`    // since the end of the last step
	Limits []uint64      `json:"limits"` // by policy.LimitID, at most maxLimits
}

// past is the answer. Its times are positions: steps since the beginning of the plots.
type past struct {
	Round  uint64                `json:"round"`
	Since  float64               `json:"since"`            // the enforcer knows its usage from here on
	Peers  map[string][2]float64 `json:"peers"`            // when it first and last saw each peer
	Limits map[uint64]tokens     `json:"limits,omitempty"` // those with any
}

// tokens is a Plot with the tokens of each step instead of rates.
type tokens Plot

// round collects the plots that end at one time. So each enforcer sends its history once in a step,
// however many pages are open.
type round struct {
	id     uint64
	end    time.Time
	limits []uint64
	sums   map[uint64]*stepSums  // has all limits
	since  map[string]float64    // past.Since of the enforcers that have answered
	seen   map[string][2]float64 // when any of them first and last saw each enforcer
}

// addPlots asks the enforcers of the shares for their history, and adds it to the figures. The first
// share is this enforcer's.
func (c *Console) addPlots(ctx context.Context, f *Figures, shares []Share) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	r, missing := c.currentRound(f.Limits, shares)
	for _, node := range missing {
		q := &pastQuestion{Round: r.id, Age: time.Since(r.end), Limits: r.limits}
		if node == f.Node {
			c.keepPast(node, c.recorder.past(q, c.read))
			continue
		}
		go func() {
			defer panics.Recover()
			_ = c.opts.Send(node, encode(&message{From: f.Node, AskPast: q})) // the next call asks again
		}()
	}
	for {
		c.mu.Lock()
		arrived := c.arrived
		done := ctx.Err() != nil || !slices.ContainsFunc(missing, r.lacks)
		if done {
			r.addTo(f)
		}
		c.mu.Unlock()
		if done {
			return
		}
		select {
		case <-arrived:
		case <-ctx.Done():
		}
	}
}

// currentRound returns the round of the last complete step, and the enforcers to ask for it.
func (c *Console) currentRound(limits []Limit, shares []Share) (r *round, missing []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.round == nil || now.Sub(c.round.end) >= step && now.Sub(c.roundAt) >= 2*answerTimeout { // another call may wait for answers
		c.round = newRound(now.Add(-sinceStep(now)), limits)
		c.roundAt = now
	}
	for i := range shares {
		if c.round.lacks(shares[i].Node) {
			missing = append(missing, shares[i].Node)
		}
	}
	return c.round, missing
}

func newRound(end time.Time, limits []Limit) *round {
	r := &round{id: rand.Uint64(), end: end, sums: map[uint64]*stepSums{}, since: map[string]float64{}, seen: map[string][2]float64{}}
	for i := range limits {
		r.limits = append(r.limits, limits[i].id)
		r.sums[limits[i].id] = &stepSums{}
	}
	return r
}

// dropOldRound frees the plots after the last page was closed.
func (c *Console) dropOldRound() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.roundAt) > 2*step {
		c.round = nil
	}
}

// keepPast adds an enforcer's history to the round that has asked for it.
func (c *Console) keepPast(node string, p *past) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.round
	if r == nil || r.id != p.Round || !r.lacks(node) {
		return
	}
	r.since[node] = p.Since
	for peer, seen := range p.Peers {
		if known, ok := r.seen[peer]; ok {
			seen = [2]float64{min(seen[0], known[0]), max(seen[1], known[1])}
		}
		r.seen[peer] = seen
	}
	for id, t := range p.Limits {
		if sums := r.sums[id]; sums != nil {
			addTokens(&sums.admitted, t.Admitted)
			addTokens(&sums.denied, t.Denied)
			addTokens(&sums.wouldDeny, t.WouldDeny)
		}
	}
	c.announceLocked()
}

func addTokens(sums *[steps]float64, tokens []float32) {
	for i, n := range tokens[:min(len(tokens), steps)] {
		sums[i] += min(max(0, float64(n)), math.MaxInt64)
	}
}

// lacks reports whether an enforcer has not answered.
func (r *round) lacks(node string) bool {
	_, answered := r.since[node]
	return !answered
}

// addTo adds the plots to the figures. A limit that has entered them during the round gets none.
func (r *round) addTo(f *Figures) {
	f.History = History{StepSeconds: step.Seconds(), End: r.end.UTC(), AgeSeconds: time.Since(r.end).Seconds(), Coverage: r.coverage()}
	for i := range f.Limits {
		if sums := r.sums[f.Limits[i].id]; sums != nil {
			f.Limits[i].Plot = &Plot{rates(&sums.admitted), rates(&sums.denied), rates(&sums.wouldDeny)}
		}
	}
}

// rates returns tokens per second, or nil if all are zero.
func rates(sums *[steps]float64) []float32 {
	if *sums == [steps]float64{} {
		return nil
	}
	out := make([]float32, steps)
	for i, n := range sums {
		out[i] = float32(n / step.Seconds())
	}
	return out
}

// coverage returns what is known of each step. A step is Partial if an enforcer was seen in it, but
// has told nothing about it: it has restarted or left since then, or does
// not answer. An enforcer that has joined later leaves earlier steps Complete.
func (r *round) coverage() []Coverage {
	oldest := math.Inf(1)
	for _, since := range r.since {
		oldest = min(oldest, since)
	}
	out := make([]Coverage, steps)
	for i := range out {
		out[i] = Complete
		if float64(i) < oldest-positionError {
			out[i] = Unknown
		}
	}
	for node, seen := range r.seen {
		from := seen[0] - 1
		to := seen[1] + 1 // it may have run from the previous reading, and until the next
		if since, answered := r.since[node]; answered {
			if since <= max(seen[0], 0)+positionError {
				continue
			}
			to = min(to, since)
		}
		for i := range out {
			if out[i] == Complete && from+positionError < float64(i+1) && float64(i) < to-positionError {
				out[i] = Partial
			}
		}
	}
	return out
}
