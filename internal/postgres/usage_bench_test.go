package postgres

import (
	"testing"
	"time"
)

// fillUsage stores the usage of some clients with ten daily limits. Each client has a key, a total for each of the
// first ten days of March, and ten records on the next two. Every tenth record is a receipt.
func (db usageDB) fillUsage(clients int) {
	db.exec("INSERT INTO sluice.limits (id, namespace, policy, name) SELECT n, 'shop', 'api', 'daily-' || n FROM generate_series(10, 19) n")
	db.exec("INSERT INTO sluice.clients (counter, key, written_at) SELECT md5(c::text)::uuid, ARRAY['client-' || c], $2 FROM generate_series(1, $1) c", clients, march)
	const days = `generate_series(1, $1) c, LATERAL (SELECT to_timestamp(d * 86400) AS start, to_timestamp(d * 86400 + 86400) AS stop) p`
	first := int(march.Unix() / 86400)
	db.exec(`INSERT INTO sluice.totals (counter, period_start, period_end, space, limit_id, day, global, tokens)
		SELECT md5(c::text)::uuid, start, stop, 1, 10 + c % 10, d, false, 50 FROM generate_series($2::int, $2 + 9) d, `+days, clients, first)
	db.exec(`INSERT INTO sluice.records (counter, slice_end, since, writer, hold, limit_id, expires_at, period_start, period_end,
			tokens, version, spaces, global, rank, data)
		SELECT md5(c::text)::uuid, (d + 1) * 86400000000000, d * 86400000000000, w, CASE WHEN w = 5 AND d > $2 THEN 2 ELSE 0 END,
			10 + c % 10, stop, start, stop, 10, 1, '{1}', false, int8send(1), convert_to(repeat('x', 64), 'UTF8')
		FROM generate_series($2::int, $2 + 1) d, generate_series(1, 5) w, `+days, clients, first+10)
	db.exec("VACUUM ANALYZE")
}

// BenchmarkUsage has a million records and a million totals.
func BenchmarkUsage(b *testing.B) {
	db := newUsageDB(b)
	db.exec("SET statement_timeout = 0")
	db.fillUsage(100_000)
	db.exec("SET jit = off")
	for _, filter := range [][2]string{
		{"client", "client = md5('7')"},
		{"key", "key = '{client-7}'"},
		{"limit and period", "limit_name = 'daily-13' AND period_start = '2021-03-12Z'"},
		{"limit", "limit_name = 'daily-13'"},
		{"old period", "period_start = '2021-03-05Z'"},
		{"current period", "period_start = '2021-03-12Z'"},
		{"all", "true"},
	} {
		b.Run(filter[0], func(b *testing.B) {
			for b.Loop() {
				if db.number("SELECT sum(tokens) FROM sluice.usage WHERE "+filter[1]) == 0 {
					b.Fatal("no usage")
				}
			}
		})
	}
	// Each step has the size of one with ten million records.
	for _, days := range []time.Duration{12, 14} {
		b.Run(map[time.Duration]string{12: "step that finds nothing", 14: "step that sums all rows"}[days], func(b *testing.B) {
			db.beat(beat{pool: "eu", seen: march.Add(days * day), written: march.Add(days * day), retention: 400 * day})
			for b.Loop() {
				db.step(step{allHashes / 30, maxStepRows}, march.Add(days*day))
			}
		})
	}
}
