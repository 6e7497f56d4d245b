package record

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

const storedAt = limit.Instant(1_800_000_000 * limit.Second)

// storedLevels returns an entry of each algorithm, for 100 tokens a minute.
func storedLevels(t testing.TB, at limit.Instant, used limit.Amount) (all []Level) {
	t.Helper()
	add := func(p decide.Params, err error) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, Level{Rule: NewRule(7, 1, p, true), State: p.Debit(decide.State{}, at, used), At: at})
	}
	add(decide.TokenBucket(100, limit.Minute, 100))
	add(decide.FixedWindow(100, limit.Minute))
	add(decide.SlidingWindow(100, limit.Minute))
	add(decide.StrictWindow(100, limit.Minute))
	return all
}

func TestTheLowerLevelWinsInAnyOrder(t *testing.T) {
	later := storedAt.Add(limit.Second)
	for i, low := range storedLevels(t, storedAt, 60) {
		high := storedLevels(t, later, 20)[i]
		p := &low.Rule.Params
		for _, order := range [][]*Level{{&low, &high}, {&high, &low}, {&low, &high, &low, &low}} {
			var merged Level
			for _, l := range order {
				merged.Lower(l)
			}
			if got, want := p.Used(merged.State, later), p.Used(low.State, later); got != want {
				t.Errorf("algorithm %d: %d entries have %d tokens, want %d", p.Algorithm(), len(order), got, want)
			}
		}
	}
}

func TestWhichChangesReplaceALevel(t *testing.T) {
	for source, want := range map[Source]limit.Amount{Estimated: 60, Charged: 60, Known: 20, AtOwner: 20} {
		l := storedLevels(t, storedAt, 60)[1]
		l.Apply(&LevelChange{Level: storedLevels(t, storedAt, 20)[1], Source: source})
		if got := l.Rule.Params.Used(l.State, storedAt); got != want {
			t.Errorf("source %d leaves %d tokens, want %d", source, got, want)
		}
	}
}

// Files have these bytes, so they must not change.
func TestTheStoredFormOfALevel(t *testing.T) {
	const key = "00000000000000010000000000000002"
	const want = key + "12000000000000000701816480b09dc2df01640018fae27693b4000080d0e1abefcfb8fd180000" +
		key + "12000000000000000701836480b09dc2df01640318fae27693b400008087a70e3c003ff0000000000000" +
		key + "12000000000000000701826480b09dc2df01640518fae27693b400008095f52a80808080c007004000000000000000" +
		key + "12000000000000000701856480b09dc2df01640118fae27693b4000080d0d2ae05ffffffffffffffff0f3c4008000000000000"
	var stored []byte
	for i, l := range storedLevels(t, storedAt, 60) {
		l.Unshared = float64(i)
		l.Own = i == 1
		l.Local = i == 2
		stored = AppendLevel(stored, limit.Key{Hi: 1, Lo: 2}, &l)
	}
	if got := hex.EncodeToString(stored); got != want {
		t.Errorf("got %s", got)
	}
}

// FuzzDecodeLevels checks that an entry is written again as it was read, and can be merged.
func FuzzDecodeLevels(f *testing.F) {
	for i, l := range storedLevels(f, storedAt, 60) {
		l.Unshared = float64(i)
		l.Own = i == 1
		l.Local = i == 2
		f.Add(AppendLevel(nil, limit.Key{Hi: 1, Lo: 2}, &l))
	}
	other := storedLevels(f, storedAt, 20)[0]
	f.Fuzz(func(t *testing.T, value []byte) {
		_ = DecodeLevels(value, func(k limit.Key, l Level) {
			var again []byte
			written := AppendLevel(nil, k, &l)
			err := DecodeLevels(written, func(k limit.Key, l Level) { again = AppendLevel(again, k, &l) })
			if err != nil || !bytes.Equal(again, written) {
				t.Errorf("%x is read as %x: %v", written, again, err)
			}
			l.Ends()
			l.UnsharedAt(storedAt)
			l.Lower(&other)
		})
	})
}
