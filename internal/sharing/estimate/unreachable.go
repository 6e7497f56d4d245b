package estimate

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// NodeDown ends the forecast of a node that has stopped. The usage predicted since it became
// silent is refunded. If silentSince is 0, that time is not known.
func (l *Ledger) NodeDown(p *decide.Params, r *Rule, node int32, silentSince, now limit.Instant) {
	i, known := l.find(node)
	if !known || !l.records[i].active() {
		return
	}
	l.settle(p, r, now)
	rec := &l.records[i]
	used := rec.usedAt(now, l.integral)
	silence := since(silentSince, now)
	if silentSince > 0 && silence > 0 && !rec.unreachable {
		used -= (used - float64(rec.Used)) * min(1, silence/since(rec.At, now))
	}
	rec.endedForecast = rec.Forecast
	rec.endedAt = now
	l.correctForecast(rec, Forecast{Used: int64(used), At: now}, 0, now)
}

// NodeNotDown restores the forecast of a node that was declared down within undoDownTime. This
// happens when the network splits: a node loses its peers one after the other, and takes the
// first ones to be down while it still reaches most of the pool.
func (l *Ledger) NodeNotDown(p *decide.Params, r *Rule, node int32, now limit.Instant) {
	i, known := l.find(node)
	if !known || !l.records[i].endedForecast.active() || now.Sub(l.records[i].endedAt) >= undoDownTime {
		return
	}
	l.settle(p, r, now)
	rec := &l.records[i]
	next := rec.endedForecast
	next.Used = int64(next.usedAt(now, l.integral))
	next.At = now
	rec.endedForecast = Forecast{}
	l.correctForecast(rec, next, 0, now)
}

// NodeUnreachable renews the forecast of a node that cannot be reached and may still admit
// requests. It lasts for Hold from now.
func (l *Ledger) NodeUnreachable(p *decide.Params, r *Rule, node int32, now limit.Instant) {
	i, known := l.find(node)
	if !known {
		return
	}
	l.records[i].unreachable = true
	l.unreported.charged = 0 // that was usage from before this partition
	if l.records[i].Demand > 0 {
		l.settle(p, r, now)
		rec := &l.records[i]
		next := rec.Forecast
		next.Used = int64(rec.usedAt(now, l.integral))
		next.At = now
		l.setForecast(rec, next)
	}
}
