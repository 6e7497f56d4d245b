package plugin

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// standing is what a reset can remove.
type standing struct {
	used, held  int64
	approximate bool
	bannedUntil time.Time
}

func (s standing) isEmpty() bool { return s.used == 0 && s.held == 0 && s.bannedUntil.IsZero() }

// standingOf returns the highest usage that an enforcer knows, or that of the owner.
func standingOf(counters []*inspect.Counter) (s standing) {
	hasOwner := slices.ContainsFunc(counters, ownsCount)
	for _, c := range counters {
		if c.BannedUntil.After(s.bannedUntil) {
			s.bannedUntil = c.BannedUntil
		}
		switch {
		case c.Rate == nil && !countsCredits(c), hasOwner && !ownsCount(c):
			continue
		case c.Balance != nil:
			s.used = max(s.used, c.Balance.Used)
			s.held = max(s.held, c.Balance.Held)
		default:
			s.used = max(s.used, c.Rate.Burst-c.Remaining-c.Lent)
		}
		s.approximate = s.approximate || approximate(c)
	}
	return s
}

// reset resets a client on all enforcers. Before has its counters until now, of all enforcers if complete is set.
func (o *Options) reset(ctx context.Context, enforcers []enforcer, client inspect.Client, before []*inspect.Counter, complete bool) error {
	after, problem := askCounters(ctx, enforcers, http.MethodPut, client)
	if len(after) == 0 {
		return problem
	}
	if rate := after[0].Rate; rate != nil && rate.FairShare && !rate.InFlight {
		o.writeNote("Note: a reset adds no capacity to a shared rate. If that is used up, raise the limit's rate, or the client's weight.")
	}
	var err error
	if o.Output == outputJSON {
		err = o.writeJSON(resetCounters(before, after))
	} else {
		err = o.writeCounters(after, problem == nil, outcomeOfReset(before, complete))
	}
	if err != nil || problem == nil {
		return err
	}
	return fmt.Errorf("reset on %d of %d enforcers; repeat it for the others:\n%w", len(after), len(enforcers), problem)
}

// resetCounter is the counter of one enforcer after a reset.
type resetCounter struct {
	*inspect.Counter
	Before *inspect.Counter `json:"before,omitempty"`
}

func resetCounters(before, after []*inspect.Counter) []resetCounter {
	all := make([]resetCounter, len(after))
	for i, c := range after {
		all[i].Counter = c
		if at := slices.IndexFunc(before, func(b *inspect.Counter) bool { return b.Node == c.Node }); at >= 0 {
			all[i].Before = before[at]
		}
	}
	return all
}

// outcomeOfReset says what a reset has removed.
func outcomeOfReset(before []*inspect.Counter, complete bool) string {
	s := standingOf(before)
	var removed []string
	if s.used > 0 && s.approximate {
		removed = append(removed, fmt.Sprintf("a usage of about %d", s.used))
	} else if s.used > 0 {
		removed = append(removed, fmt.Sprintf("a usage of %d", s.used))
	}
	if s.held > 0 {
		removed = append(removed, counted(int(s.held), "reserved token"))
	}
	if !s.bannedUntil.IsZero() {
		removed = append(removed, "a ban until "+utcText(s.bannedUntil))
	}
	hidesUsage := func(c *inspect.Counter) bool {
		return c.Rate != nil && c.Rate.FairShare && approximate(c)
	}
	switch {
	case removed != nil:
		return "The reset removed " + strings.Join(removed, " and ") + "."
	case slices.ContainsFunc(before, sharesSlots):
		return "The reset returned any slots that this client held, although their requests may still be running."
	case !complete || slices.ContainsFunc(before, hidesUsage):
		return "The client is reset, but its earlier usage is unknown."
	}
	return "Nothing to reset: this client had no usage and no ban. kubectl sluice top lists the denied clients."
}

// sharesSlots reports whether a counter is a share of slots, whose balance does not show how many its client has.
func sharesSlots(c *inspect.Counter) bool {
	return c.Rate != nil && c.Rate.FairShare && c.Rate.InFlight
}

func utcText(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }
