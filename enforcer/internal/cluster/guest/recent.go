package guest

import (
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

const (
	// recentEvery is the time between two lists of a guest's denied clients. A guest sends them unasked, so that an operator's
	// first question has the answer. Larger: the list is older. Smaller: more bytes.
	recentEvery = 3 * time.Second

	// maxRecent is the number of clients in such a list.
	maxRecent = 100
)

// dueRecent returns question.Recent.
func (g *Guest) dueRecent() []inspect.RecentClient {
	if g.opts.Recent == nil || g.confirmed.Load() == g.host && time.Since(g.recentAt) < recentEvery {
		return nil
	}
	g.recentAt = time.Now()
	return g.opts.Recent(maxRecent)
}

// recentLocked returns the list of a guest after its question.
func (h *Host) recentLocked(q *question) []inspect.RecentClient {
	if q.Recent == nil {
		return h.guests[q.Node].recent
	}
	return slices.Clone(q.Recent[:min(len(q.Recent), maxRecent)])
}

// Recent returns the clients that guests have lately denied or shown. A client may appear once for each guest.
func (h *Host) Recent() *inspect.Recent {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pruneLocked()
	all := &inspect.Recent{}
	for _, g := range h.guests {
		all.Clients = append(all.Clients, g.recent...)
	}
	return all
}
