package console

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// mergeDenied returns the clients that are shut out, were denied most, or would have been.
func mergeDenied(shares []Share, shadow, plain map[inspect.Name]bool) *inspect.Listing {
	if shares[0].Recent == nil {
		return nil
	}
	var all []*inspect.Recent
	for i := range shares {
		if r := shares[i].Recent; r != nil {
			current := *r
			current.Clients = slices.DeleteFunc(slices.Clone(r.Clients), func(c inspect.RecentClient) bool {
				return c.Shadow != shadow[c.Name] && !c.Blocked // that enforcer has other policies, or its answer is older than these
			})
			all = append(all, &current)
		}
	}
	listing := inspect.JoinRecent(all...).List(maxClients)
	for i := range listing.Clients {
		if c := &listing.Clients[i]; !plain[c.Name] { // as in mergeClients
			c.PlainKey = nil
		}
	}
	return &listing
}
