package counts

import (
	"encoding/binary"
	"errors"
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

const start = limit.Instant(1_760_000_000_000_000_000)

func must(p decide.Params, err error) *decide.Params {
	if err != nil {
		panic(err)
	}
	return &p
}

// oldLogEntry returns the first entry in the log of an earlier release, with one count.
func oldLogEntry(k limit.Key, c count) []byte {
	value := binary.BigEndian.AppendUint64(wire.AppendKey(newValue(1), k), c.limit)
	value = append(binary.BigEndian.AppendUint16(value, c.variant), byte(c.algorithm))
	for _, word := range []uint64{uint64(c.at), uint64(c.ends), math.Float64bits(c.tokens)} {
		value = binary.BigEndian.AppendUint64(value, word)
	}
	return seal(binary.BigEndian.AppendUint32(value, math.Float32bits(c.other)))
}

// writeOldCounts gives a disk the file of an earlier release, with one count. It takes the place of any other.
func writeOldCounts(t *testing.T, d disk, seed gossip.Seed, k limit.Key, c count) {
	t.Helper()
	b := &batch{meta: meta{seed: seed}, in: plainLog, number: 1, log: oldLogEntry(k, c), ends: c.ends}
	if where, ok := d.(*database); ok {
		d = new(*where)
	}
	f, err := d.open(countsFile)
	if err == nil {
		err = errors.Join(f.write(b), f.close())
	}
	if db, ok := d.(*database); ok && err == nil {
		err = db.exec("UPDATE sluice.volumes SET backend = 1 WHERE id = $1", db.own.id)
		db.disconnect()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestLeftAfterAPause(t *testing.T) {
	bucket, sliding := must(decide.TokenBucket(60, limit.Hour, 60)), must(decide.SlidingWindow(60, limit.Hour))
	window, strict := must(decide.FixedWindow(60, limit.Hour)), must(decide.StrictWindow(60, limit.Hour))
	for name, tc := range map[string]struct {
		counted, now *decide.Params
		pause        limit.Span
		want         limit.Amount
	}{
		"at once":                  {bucket, bucket, 0, 30},
		"a bucket refills":         {bucket, bucket, 20 * limit.Minute, 15}, // half of the 20 tokens belong to other enforcers
		"it is full":               {bucket, bucket, limit.Hour, 0},
		"the window goes on":       {window, window, limit.Minute, 30},
		"the window has ended":     {window, window, limit.Hour, 0},
		"a strict window goes on":  {strict, strict, limit.Hour, 30},
		"a window slides":          {sliding, sliding, 30 * limit.Minute, 30 + 40/2},
		"into the next one":        {sliding, sliding, 90 * limit.Minute, 30 / 2},
		"the algorithm is another": {bucket, window, limit.Minute, 30},
	} {
		c := count{algorithm: tc.counted.Algorithm(), at: limit.Instant(1_760_000_400 * limit.Second), tokens: 30, other: 40}
		if got := c.left(tc.now, c.at.Add(tc.pause)); got != tc.want {
			t.Errorf("%s: %d tokens, want %d", name, got, tc.want)
		}
	}
}
