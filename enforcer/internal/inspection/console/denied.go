package console

import "github.com/sluice-dev/sluice/internal/format/inspect"

// Denied has the most denied clients of a pool, and the banned ones.
type Denied struct {
	Clients  []inspect.RecentClient `json:"clients,omitempty"`
	MoreBans int                    `json:"moreBans,omitempty"`
}

func mergeDenied(shares []Share, plain map[inspect.Name]bool) *Denied {
	if shares[0].Recent == nil {
		return nil
	}
	d := &Denied{}
	var all []*inspect.Recent
	for i := range shares {
		all = append(all, shares[i].Recent)
	}
	d.Clients, d.MoreBans = inspect.JoinRecent(all...).Denied(maxClients)
	for i := range d.Clients {
		if c := &d.Clients[i]; !plain[c.Name] { // as in mergeClients
			c.PlainKey = nil
		}
	}
	return d
}
