package node

import (
	"context"
	"sync"
	"time"
	"weak"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// calmTime is how long the pool must stay the same before records are compared with a table. They arrive meanwhile.
const calmTime = 2 * time.Second

// rowPeriods gives quiet clients the periods of their rows, see engine.Engine.FollowTable.
type rowPeriods struct {
	e *Enforcer

	mu       sync.Mutex
	disputed map[table.Name]bool // the rows of some client have different days
}

// follow passes on a change of a table. Without old rows, it compares all of them.
func (b *rowPeriods) follow(name table.Name, old, next *table.Table) {
	err := b.e.engine.Driver().FollowTable(b.e.clock.Now(), name, old, next)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil && old == nil:
		delete(b.disputed, name)
	case err != nil && !b.disputed[name]:
		b.e.opts.Log.Warn("each request uses the billing day of its own row, so a period can end on either day: give all rows of a client the same day",
			"table", name.String(), "error", err)
		b.disputed[name] = true
	}
}

func (b *rowPeriods) isDisputed(name table.Name) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.disputed[name]
}

// catchUp compares whole tables until ctx ends: at the start, after a change of the pool, because this enforcer then keeps other
// records, and after each change of disputed rows, because a deletion may end the dispute.
func (b *rowPeriods) catchUp(ctx context.Context) {
	type comparison struct {
		pool    limit.Instant
		version weak.Pointer[table.Table]
	}
	e := b.e.engine
	tables := b.e.tables
	compared := map[table.Name]comparison{}
	for pause := calmTime; ; {
		pool := e.PoolSince()
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = calmTime
		if pool != e.PoolSince() || !b.e.opened.Load() || e.Records().Lacking() {
			clear(compared)
			continue
		}
		began := time.Now()
		for name := range *tables.wanted.Load() {
			rows := tables.set.Of(name).Load()
			last := compared[name]
			due := comparison{pool, weak.Make(rows)}
			if rows != nil && (last.pool != pool || last != due && b.isDisputed(name)) {
				compared[name] = due
				b.follow(name, nil, rows)
			}
		}
		pause = max(calmTime, 20*time.Since(began)) // bounds the CPU for a large table
	}
}
