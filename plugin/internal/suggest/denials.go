package suggest

import (
	"context"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// followed is the state of a client that the second reading of the log follows.
type followed struct {
	last     limit.Instant
	admitted []counts // by each candidate, in the windows that contain last
	denied   int64    // requests, by the chosen candidate

	agents, paths frequent // only if the result lists the client
}

// countDenials reads the log again, now that the limits are known. It completes the candidates, and the rows of the
// listed clients. Only they and the denied clients need more memory than in the first reading.
func (m *measurement) countDenials(ctx context.Context, log *accesslog.Reader, r *Result, rows listing) error {
	all := map[*client]*followed{}
	for _, c := range m.clients {
		follow := rows[c] != nil
		for i := range r.Candidates {
			if candidate := &r.Candidates[i]; c.exceeds(counts(candidate.Limits)) {
				candidate.of(c.kind).Clients++
				follow = true
			}
		}
		if follow {
			all[c] = &followed{admitted: make([]counts, len(r.Candidates))}
		}
	}
	log.Rewind()
	_, err := m.read(ctx, log, func(c *client, e *accesslog.Entry) {
		f := all[c]
		if f == nil {
			return
		}
		f.decide(e, c.kind, r.Candidates)
		if rows[c] != nil && !m.options.HideKeys {
			f.agents.add(agentOf(&e.HTTP))
			f.paths.add(e.HTTP.Path)
		}
	})
	for c, list := range rows {
		for _, row := range list {
			row.Denied = all[c].denied
			row.Agent = all[c].agents.most()
			row.Path = all[c].paths.most()
		}
	}
	return err
}

// decide counts a request as each candidate would in mode Enforce, where a denied request uses no quota.
func (f *followed) decide(e *accesslog.Entry, kind Kind, candidates []Candidate) {
	for i := range candidates {
		candidate := &candidates[i]
		f.admitted[i].advance(f.last, e.Time)
		next := f.admitted[i].plusOne()
		if !next.exceeds(counts(candidate.Limits)) {
			f.admitted[i] = next
			continue
		}
		candidate.of(kind).Requests++
		if isStatic(e.HTTP.Path) {
			candidate.Static++
		}
		if candidate.Chosen {
			f.denied++
		}
	}
	f.last = e.Time
}

// maxFrequent is the number of texts that a frequent keeps.
const maxFrequent = 32

// frequent finds the most frequent of many texts in bounded memory, with the algorithm Space-Saving. The answer is exact
// for up to maxFrequent different texts. With more, no count is off by more than one in maxFrequent of all texts.
type frequent []tally

type tally struct {
	text      string
	count     int64
	inherited int64 // the part of count that other texts have left in this place
}

func (f *frequent) add(text string) {
	text = text[:min(len(text), maxTextBytes)]
	all := *f
	rarest := 0
	for i := range all {
		if all[i].text == text {
			all[i].count++
			return
		}
		if all[i].count < all[rarest].count {
			rarest = i
		}
	}
	if len(all) < maxFrequent {
		*f = append(all, tally{text: strings.Clone(text), count: 1})
	} else {
		all[rarest] = tally{text: strings.Clone(text), count: all[rarest].count + 1, inherited: all[rarest].count}
	}
}

// most returns the most frequent text in printable form, or "" if no text was added.
func (f *frequent) most() string {
	if len(*f) == 0 {
		return ""
	}
	best := slices.MaxFunc(*f, func(a, b tally) int { return int(a.count - a.inherited - b.count + b.inherited) })
	return replay.ShownKey([]string{best.text})[0]
}
