package costs

import (
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// maxClients bounds the memory of Peaks. A new client replaces the one at its place.
	maxClients = 4096

	// peakMemory is about the number of requests after which a peak has faded. Larger: one long answer slows its client down
	// for longer. Smaller: rare long answers leave more debt.
	peakMemory = 8
)

// Peaks has the highest recent cost of each client. The zero value is ready, and it is safe for concurrent use.
type Peaks struct {
	mu      sync.Mutex
	byPlace map[uint64]peak
}

type peak struct {
	client limit.Key
	cost   limit.Amount
}

// Observe adds a real cost.
func (p *Peaks) Observe(client limit.Key, cost limit.Amount) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byPlace == nil {
		p.byPlace = map[uint64]peak{}
	}
	if old := p.byPlace[client.Lo%maxClients]; old.client == client {
		cost = max(cost, old.cost-old.cost/peakMemory)
	}
	p.byPlace[client.Lo%maxClients] = peak{client, cost}
}

// AtMost returns the peak of a client, but at most a bound. For an unknown client, it returns that bound.
func (p *Peaks) AtMost(client limit.Key, bound limit.Amount) limit.Amount {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.byPlace[client.Lo%maxClients]; known.client == client {
		return min(known.cost, bound)
	}
	return bound
}
