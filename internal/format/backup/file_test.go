package backup_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

var (
	created = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	now     = limit.Instant(created.UnixNano())
	seed    = backup.Seed{1, 2, 3}
)

func newNode(name limit.NodeID) *record.Node {
	return record.New(record.Options{Name: name, Incarnation: 1, MaxRecords: 1 << 20, Wake: func() {}, Hurry: func() {}})
}

func monthly(t testing.TB) *record.Rule {
	t.Helper()
	p, err := decide.TokenBucket(1000, 30*limit.Day, 1000)
	if err != nil {
		t.Fatal(err)
	}
	return record.NewRule(7, 0, p, false)
}

func write(t testing.TB, copies ...[]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := backup.NewWriter(&out, seed, created)
	if err := errors.Join(w.Add(copies...), w.Add(), w.Finish()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// example returns the rows of two nodes. Counter 1 has used 50 tokens and holds 40, and counter 2 has used 5 since a reset.
func example(t testing.TB) (a, b []byte) {
	t.Helper()
	one := newNode("a")
	two := newNode("b")
	rule := monthly(t)
	one.Add(now, limit.Key{Lo: 1}, rule, 10)
	one.Add(now, limit.Key{Lo: 1}, rule, 20)
	one.Reserve(now, limit.Key{Lo: 1}, rule, 40, &record.Hold{Deadline: now.Add(limit.Hour), Keeps: true})
	two.Add(now, limit.Key{Lo: 1}, rule, 20)
	two.Add(now, limit.Key{Lo: 2}, rule, 99)
	two.Reset(now, limit.Key{Lo: 2}, rule)
	two.Add(now, limit.Key{Lo: 2}, rule, 5)
	return one.AppendPart(nil, 0), two.AppendPart(nil, 0)
}

func stored(t testing.TB) []byte {
	t.Helper()
	file, err := os.ReadFile("testdata/version1.backup")
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// Never change the stored file: users have such backups.
func TestVersion1(t *testing.T) {
	a, b := example(t)
	if !bytes.Equal(write(t, a, b, a, b), stored(t)) {
		t.Error("the format has changed, or copies of a record are stored twice")
	}
	n := newNode("c")
	got, err := backup.Read(bytes.NewReader(stored(t)), func(rows []byte) error {
		_, err := n.Restore(now, rows)
		return err
	})
	if want := (backup.Summary{Seed: seed, Created: created, Records: 2}); err != nil || got != want {
		t.Fatalf("%+v, %v; want %+v", got, err, want)
	}
	one, two := n.Balance(now, limit.Key{Lo: 1}, monthly(t)), n.Balance(now, limit.Key{Lo: 2}, monthly(t))
	if one.Used != 50 || one.Held != 40 || two.Used != 5 {
		t.Errorf("the balances are %+v and %+v", one, two)
	}
}

func TestALargePartHasSeveralBlocks(t *testing.T) {
	const records = 40_000
	n := newNode("a")
	rule := monthly(t)
	for i := range uint64(records) {
		n.Add(now, limit.Key{Lo: i + 1}, rule, 1)
	}
	restored := newNode("b")
	blocks := 0
	s, err := backup.Read(bytes.NewReader(write(t, n.AppendPart(nil, 0))), func(rows []byte) error {
		blocks++
		_, err := restored.Restore(now, rows)
		return err
	})
	if err != nil || s.Records != records || restored.Len() != records || blocks < 2 {
		t.Errorf("%d of %d records in %d blocks: %v", restored.Len(), s.Records, blocks, err)
	}
}

func TestBadFilesAreRejected(t *testing.T) {
	file := stored(t)
	verify := func(b []byte) error {
		_, err := backup.Verify(bytes.NewReader(b))
		return err
	}
	for i := range file {
		if err := verify(file[:i]); !errors.Is(err, backup.ErrTruncated) {
			t.Errorf("the first %d bytes: %v", i, err)
		}
		changed := slices.Clone(file)
		changed[i] ^= 0x10
		if verify(changed) == nil {
			t.Errorf("a change of byte %d is not noticed", i)
		}
	}
	for want, b := range map[error][]byte{
		backup.ErrForeign: []byte("apiVersion: v1\nkind: List\n"),
		backup.ErrNewer:   []byte("sluice backup\n\x00\x02"),
		backup.ErrDamaged: append(slices.Clone(file), 0),
	} {
		if err := verify(b); !errors.Is(err, want) {
			t.Errorf("error %v, want %v", err, want)
		}
	}
}

func TestABackupThatWasTreatedAsText(t *testing.T) {
	file := string(stored(t))
	for _, content := range []string{
		strings.ReplaceAll(file, "\n", "\r\n"),
		"\ufeff" + file,
		"\xff\xfe" + strings.Join(strings.Split(file, ""), "\x00"),
	} {
		if _, err := backup.Verify(strings.NewReader(content)); err == nil || !strings.Contains(err.Error(), "only as a binary file") {
			t.Errorf("%.20q: error %v, want the advice to copy it as a binary file", content, err)
		}
	}
}

func FuzzVerify(f *testing.F) {
	f.Add(stored(f))
	f.Fuzz(func(_ *testing.T, b []byte) { _, _ = backup.Verify(bytes.NewReader(b)) })
}
