package outbox_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/client/outbox"
)

const firstFile = "00000000000000000001.items"

func reopen(t *testing.T, b *outbox.Outbox, o outbox.Options) *outbox.Outbox {
	t.Helper()
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	return open(t, o)
}

// edit changes a file in place. If change returns nil, it deletes the file.
func edit(t *testing.T, file string, change func([]byte) []byte) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text = change(text)
	if text == nil {
		err = os.Remove(file)
	} else {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Damage costs only the items that it touches. The log counts them, and later items arrive.
func TestDamageWhileOpen(t *testing.T) {
	const n = 1200 // more than one read loads
	flip := func(line, column int) func([]byte) []byte {
		return func(text []byte) []byte {
			l := bytes.SplitAfter(text, []byte{'\n'})[line]
			l[(column+len(l))%len(l)] ^= 1
			return text
		}
	}
	for name, c := range map[string]struct {
		damage func([]byte) []byte
		lost   int
		copied bool
	}{
		"the first line":   {flip(0, 20), 1, true},
		"a late line":      {flip(1100, 20), 1, true},
		"the last line":    {flip(n-1, 20), 1, true},
		"a newline":        {flip(5, -1), 1, true},
		"the last newline": {flip(n-1, -1), 0, false},
		"a truncated file": {func(text []byte) []byte { return text[:len(text)-10] }, 1, true},
		"a deleted file":   {func([]byte) []byte { return nil }, n, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r receiver
				var log bytes.Buffer
				o := outbox.Options{Send: r.send, Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, nil))}
				b := open(t, o)
				defer b.Close()
				put(t, b, 0, n)
				edit(t, filepath.Join(o.Dir, firstFile), c.damage)
				runFor(t, b, time.Second)
				put(t, b, n, n+10)
				runFor(t, b, time.Second)
				if len(r.got) != n+10-c.lost || b.Len() != 0 {
					t.Errorf("%d items arrived and %d wait, want %d and 0", len(r.got), b.Len(), n+10-c.lost)
				}
				if _, err := os.Stat(filepath.Join(o.Dir, firstFile+".damaged")); (err == nil) != c.copied {
					t.Errorf("the copy: %v", err)
				}
				if strings.Contains(log.String(), "has lost items") != (c.lost > 0) {
					t.Errorf("the log has %s", &log)
				}
			})
		})
	}
}

// Run outlasts a file that it cannot read for some time.
func TestUnreadableFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		o := outbox.Options{Send: r.send, Dir: t.TempDir(), Log: quiet}
		b := open(t, o)
		defer b.Close()
		put(t, b, 0, 10)
		file := filepath.Join(o.Dir, firstFile)
		if err := errors.Join(os.Rename(file, file+".away"), os.Mkdir(file, 0o700)); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Minute, func() {
			if err := errors.Join(os.Remove(file), os.Rename(file+".away", file)); err != nil {
				t.Error(err)
			}
		})
		runFor(t, b, time.Hour)
		r.wants(t, 10)
	})
}

// With Sync, the name of each new file and folder is on the disk before an item depends on it.
func TestSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		var synced []string
		outbox.OnSync(t, func(f *os.File) error {
			name, err := filepath.Rel(root, f.Name())
			synced = append(synced, name)
			return err
		})
		var r receiver
		b := open(t, outbox.Options{
			Send: r.refusing(outbox.Permanent(errInvalid), "item 1"), Dir: filepath.Join(root, "a", "b"), Sync: true, MaxBytes: 32 << 10, Log: quiet,
		})
		defer b.Close()
		if _, err := b.Put(make([]byte, 4<<10)); err != nil { // fills the first file
			t.Fatal(err)
		}
		put(t, b, 1, 2)
		runFor(t, b, time.Second)
		want := []string{".", "a", "a/b", "a/b/" + firstFile, "a/b", "a/b/00000000000000000002.items", "a/b", "a/b/dead/new", "a/b/dead"}
		if !slices.Equal(synced, want) {
			t.Errorf("synced %q, want %q", synced, want)
		}
	})
}

// The files take at most MaxBytes and an eighth, also with small items.
func TestSizeOfTheFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxBytes = 64 << 10
		o := outbox.Options{Dir: t.TempDir(), MaxBytes: maxBytes, Batch: 30, Send: func(context.Context, []outbox.Item) error {
			time.Sleep(time.Second)
			return nil
		}}
		b := open(t, o)
		defer b.Close()
		for range 20 {
			for err := error(nil); !errors.Is(err, outbox.ErrFull); {
				if _, err = b.Put(make([]byte, 20)); err != nil && !errors.Is(err, outbox.ErrFull) {
					t.Fatal(err)
				}
			}
			files, _ := os.ReadDir(o.Dir)
			var size int64
			for _, file := range files {
				info, _ := file.Info()
				size += info.Size()
			}
			if size < maxBytes-100 || size > maxBytes+maxBytes/8+200 {
				t.Fatalf("the full folder has %d bytes", size)
			}
			runFor(t, b, 2*time.Second)
		}
	})
}

// Large items wait on the disk, not in memory.
func TestMemoryWithAFolder(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	ctx, stop := context.WithCancel(t.Context())
	before := heap()
	b := open(t, outbox.Options{Dir: t.TempDir(), Send: func(context.Context, []outbox.Item) error {
		if grown := heap() - before; grown > 12<<20 {
			t.Errorf("the heap has grown by %d MiB", grown>>20)
		}
		stop()
		return nil
	}})
	defer b.Close()
	for range 20 {
		if _, err := b.Put(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Run(ctx); err != nil {
		t.Error(err)
	}
}

// blockedLog stops the goroutine that logs, until the test reads the channel.
type blockedLog chan struct{}

func (l blockedLog) Write(p []byte) (int, error) {
	l <- struct{}{}
	return len(p), nil
}

// Put does not wait while Run reads a file. The report of a damaged line stops Run in the middle of one.
func TestPutDuringARead(t *testing.T) {
	var r receiver
	log := make(blockedLog)
	o := outbox.Options{Send: r.send, Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(log, nil))}
	b := open(t, o)
	put(t, b, 0, 3)
	edit(t, filepath.Join(o.Dir, firstFile), func(text []byte) []byte { return bytes.Replace(text, []byte(`"id"`), []byte(`"xx"`), 2) })
	var drained sync.WaitGroup
	drained.Go(func() { drain(t, b) })
	<-log // the first damaged line; the second one blocks
	put(t, b, 3, 4)
	<-log
	<-log // the number of lost items
	drained.Wait()
	if !slices.Equal(r.got, []string{"item 2", "item 3"}) {
		t.Errorf("%q arrived", r.got)
	}
}

// testdata/letters has a dead letter in the format that later releases must read.
func TestStoredDeadLetter(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/letters")); err != nil {
		t.Fatal(err)
	}
	b := open(t, outbox.Options{Dir: dir, Send: new(receiver).send})
	defer b.Close()
	letter := deadLetters(t, b, "item 0")[0]
	if letter.ID != "0123456789abcdef-1" || letter.Reason != "400 Bad Request" || letter.At.Format(time.RFC3339) != "2026-06-01T12:00:00Z" {
		t.Errorf("the letter is %+v", letter)
	}
}
