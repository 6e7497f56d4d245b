package state

import (
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// An enforcer reports so many of its busiest clients to the console, and so many of those that it has denied.
const sharedClients, sharedDenied = 100, 100

// NewConsole returns the console, which shows the figures of the whole pool. It asks guests
// directly, so each enforcer contributes only its own usage.
func (e *Reporter) NewConsole() *console.Console {
	return console.New(console.Options{
		State:    e.consoleState,
		Document: e.document,
		Read:     e.reading,
		Peers:    func() []console.Peer { return e.consolePeers(e.Engine.Peers()) },
		Clients: func() []console.Client {
			var out []console.Client
			plain := console.PlainLimits(e.document())
			for _, b := range e.Observer.Busiest(sharedClients) {
				c := console.Client{Client: b.Client, PerSecond: b.PerSecond}
				if !b.IsCut() {
					c.Use = e.used(b.Client)
					c.Hashes = clientname.OfKey(b.Key)
				}
				c.PlainKey = b.PlainKey(plain[b.Name])
				c.Key = b.ShownKey()
				out = append(out, c)
			}
			return out
		},
		Recent:  e.consoleRecent(),
		Planned: e.planned,
		Find:    e.Observer.Roster.Find,
		Check:   e.checkClients,
		Queues:  e.consoleQueues,
		Used:    func(limit inspect.Name) console.Use { return e.used(inspect.Client{Name: limit}) },
		Send:    func(node string, message []byte) error { return e.Membership.Send(node, message) },
	})
}

// planned returns how many enforcers the pool should have.
func (e *Reporter) planned() int {
	if e.Membership == nil {
		return 1
	}
	return e.Membership.Planned()
}

// checkClients sets the Standing of clients. With the rules of envoyproxy/ratelimit, the Roster has none.
func (e *Reporter) checkClients(clients []inspect.RecentClient) {
	if check := e.Observer.Roster.Check; check != nil && len(clients) > 0 {
		check(clients)
	}
}

// consoleQueues returns the queues, with the busiest clients that this enforcer owns or has sampled.
func (e *Reporter) consoleQueues() []inspect.Queue {
	if len(e.Observer.Queues()) == 0 {
		return nil // saves reading the whole sample
	}
	shares := e.Observer.Shares()
	queues := inspect.JoinQueues(shares.Queues, shares.Clients)
	for i, q := range queues {
		queues[i].Clients = q.Clients[:min(len(q.Clients), sharedClients)]
	}
	return queues
}

// document returns the policies in force, or nil before the first ones.
func (e *Reporter) document() *policy.Document {
	if s := e.Engine.Snapshot(); s != nil {
		return s.Document
	}
	return nil
}

// reading returns the counts of this enforcer, without those of its guests.
func (e *Reporter) reading() console.Reading {
	r := e.report()
	totals := make(map[uint64]console.Totals, len(r.Usage))
	for id, u := range r.Usage {
		totals[id] = console.Totals{Admitted: u.Admitted, Limited: u.Limited, Calls: report.Calls{Admitted: u.AdmittedCalls, Limited: u.LimitedCalls}}
	}
	return console.Reading{Totals: totals, Peers: e.consolePeers(r.Peers)}
}

// consolePeers describes the other enforcers.
func (e *Reporter) consolePeers(peers []gossip.Peer) []console.Peer {
	now := e.Now()
	processes := e.processes()
	out := []console.Peer{}
	for _, p := range peers {
		isConnected := p.Heard && now.Sub(p.LastHeard) <= recentPeer
		out = append(out, console.Peer{Node: string(p.Name), Zone: p.Zone, Connected: isConnected, Process: processes[p.Name]})
	}
	return out
}

// used returns how much a client has used of a limit. It returns zero if the client has no
// quota of its own.
func (e *Reporter) used(c inspect.Client) console.Use {
	charge, reading, ok := e.Engine.Look(e.Now(), policy.Name(c.Name), c.Key)
	if !ok || charge.Deny || charge.Unlimited || charge.Quota.FairShare {
		return console.Use{}
	}
	allowed := charge.Quota.Burst
	return console.Use{Used: float64(max(0, allowed-reading.Remaining)), Allowed: float64(allowed)}
}

// consoleState returns the state without the guests' usage. Its warnings include the first of those about limits.
func (e *Reporter) consoleState() report.State {
	const most = 8
	r := e.report()
	s := e.stateOf(r, nil)
	var all []string
	if r.Snapshot != nil && r.Snapshot.Document.Paused {
		all = append(all, "All limits are paused: they only count, and only overrides with deny still deny.")
	}
	for i := range s.Tables {
		if warning := s.Tables[i].Warning(s.Now); warning != "" {
			all = append(all, warning)
		}
	}
	if r.Snapshot != nil {
		all = append(all, r.Snapshot.Warnings()...)
	}
	for i := range s.Unsupplied {
		all = append(all, s.Unsupplied[i].String())
	}
	s.Warnings = append(s.Warnings, all[:min(len(all), most)]...)
	if len(all) > most {
		s.Warnings = append(s.Warnings, "more limits have a warning: see the status of their policies, or run kubectl sluice explain")
	}
	return s
}
