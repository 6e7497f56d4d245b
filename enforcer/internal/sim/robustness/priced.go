package robustness

import "time"

// This file has the clients and the bounds of a limit whose cost reads the response. Change it together with docs/guarantees.md.

// Priced is a Budget whose cost is usage.output. Clients state an estimate, and settle with the usage.
const Priced Kind = "priced"

// maxCost is the highest cost of a request.
const maxCost = 5

// pricedLimit returns a limit of the kind Priced for every fourth seed.
func pricedLimit(seed uint64) []Limit {
	if seed%4 != 2 {
		return nil
	}
	return []Limit{{Kind: Priced, Sharing: []string{"", "Exact"}[seed/4%2]}}
}

// settlesCosts reports whether clients reserve tokens, and settle the real cost.
func (l Limit) settlesCosts() bool { return l.Kind == Budget || l.Kind == Priced }

// readsUsage reports whether clients settle with a usage.
func (l Limit) readsUsage() bool { return l.Kind == Priced || l.Usage }

// quitting is how a client of a Priced limit tries to get its requests for free. Each of them must cost its estimate.
type quitting uint8

const (
	stays    quitting = iota
	aborts            // it leaves before the response
	vanishes          // no settlement comes, as if the front end had crashed
)

func quitters() map[string]behaviour {
	const ms = time.Millisecond
	return map[string]behaviour{
		"aborting":  {every: 50 * ms, parallel: 4, estimate: estimated, keeps: 100 * ms, quits: aborts},
		"vanishing": {every: 50 * ms, parallel: 4, estimate: estimated, timeout: 500 * ms, quits: vanishes},
	}
}

// underestimated returns how many tokens a client may use above its quota because its estimates were too low.
func (a *account) underestimated() float64 {
	if a.Kind != Priced && !a.clients[0].crowdsQuota || a.keepsToItsQuota() {
		return 0
	}
	requests := float64(a.clients[0].parallel) + a.total(always, a.unchecked)
	return a.tolerates(estimateWasLow, (maxCost-1)*requests)
}
