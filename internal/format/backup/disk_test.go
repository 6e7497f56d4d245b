package backup_test

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A pool that has lost its counts derives the same hash seed again.
func TestABackupIsNotReplacedByThatOfAPoolThatHasBegunAnew(t *testing.T) {
	params, err := decide.CalendarWindow(100, decide.Month)
	if err != nil {
		t.Fatal(err)
	}
	day := func(number int) time.Time { return time.Date(2027, 1, number, 12, 0, 0, 0, time.UTC) }
	seed := backup.Seed{1}
	backUp := func(path string, used, now time.Time) error {
		n := record.New(record.Options{Name: "a", Incarnation: 1, MaxRecords: 10, Wake: func() {}, Hurry: func() {}})
		n.Add(limit.InstantOf(used), limit.Key{Lo: 1}, record.NewRule(1, 0, params, false), 7)
		return backup.Replace(path, seed.ID(), func(out io.Writer) error {
			w := backup.NewWriter(out, seed, now)
			return errors.Join(w.AddRecords([][]byte{n.AppendPart(nil, 0)}), w.Finish())
		})
	}
	for name, c := range map[string]struct {
		used, now time.Time
		isRefused bool
	}{
		"it has the old usage":    {day(1), day(4), false},
		"it has only later usage": {day(3), day(4), true},
		"the old usage has ended": {day(33), day(34), false},
	} {
		path := filepath.Join(t.TempDir(), "usage.backup")
		if err := backUp(path, day(1), day(2)); err != nil {
			t.Fatal(err)
		}
		if err := backUp(path, c.used, c.now); (err != nil) != c.isRefused || err != nil && !strings.Contains(err.Error(), "only later usage") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
