package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/client/outbox"
)

var (
	quiet      = slog.New(slog.DiscardHandler)
	errInvalid = errors.New("400 Bad Request")
	errNever   = &client.DeniedError{Decision: client.Decision{RetryAfter: client.Never}}
)

// runFor runs an outbox for some virtual time.
func runFor(t *testing.T, b *outbox.Outbox, d time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	if err := b.Run(ctx); err != nil {
		t.Fatal(err)
	}
}

// withAndWithoutDir runs a test in virtual time, in memory and with a folder.
func withAndWithoutDir(t *testing.T, test func(t *testing.T, o outbox.Options)) {
	for name, dir := range map[string]string{"in memory": "", "with a folder": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, outbox.Options{Dir: dir, Log: quiet}) })
		})
	}
}

// refusing returns a Send that fails for each batch with one of some items.
func (r *receiver) refusing(err error, bad ...string) func(context.Context, []outbox.Item) error {
	return func(ctx context.Context, items []outbox.Item) error {
		if slices.ContainsFunc(items, func(item outbox.Item) bool { return slices.Contains(bad, string(item.Data)) }) {
			return err
		}
		return r.send(ctx, items)
	}
}

func deadLetters(t *testing.T, b *outbox.Outbox, want ...string) (all []outbox.DeadLetter) {
	t.Helper()
	var got []string
	for letter, err := range b.DeadLetters() {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, letter)
		got = append(got, string(letter.Data))
	}
	if !slices.Equal(got, want) || b.DeadLen() != len(want) {
		t.Fatalf("the %d dead letters are %q, want %q", b.DeadLen(), got, want)
	}
	return all
}

// More items wait than the limit admits at once. They arrive at its rate.
func TestBatchAboveTheBurst(t *testing.T) {
	for _, kind := range []string{"a denial from Wait", "a denial from Send", "another error from Wait"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r receiver
				limit := rate.NewLimiter(10, 10)
				wait := func(ctx context.Context, n int) error {
					if n > limit.Burst() {
						return errNever
					}
					return limit.WaitN(ctx, n)
				}
				o := outbox.Options{Send: r.send, Wait: wait, Log: quiet}
				switch kind {
				case "another error from Wait":
					o.Wait = limit.WaitN
				case "a denial from Send":
					o.Wait = nil
					o.Send = func(ctx context.Context, items []outbox.Item) error {
						if err := wait(ctx, len(items)); err != nil {
							return err
						}
						return r.send(ctx, items)
					}
				}
				b := open(t, o)
				put(t, b, 0, 1000)
				runFor(t, b, 100*time.Second)
				r.wants(t, 1000)
			})
		})
	}
}

// A ban costs no item, and the batches are full again after it.
func TestBan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		began := time.Now()
		largest := 0
		b := open(t, outbox.Options{Send: r.send, Log: quiet, MaxAttempts: 1, Wait: func(_ context.Context, n int) error {
			if time.Since(began) < time.Hour {
				return errNever
			}
			largest = max(largest, n)
			time.Sleep(time.Second)
			return nil
		}})
		put(t, b, 0, 500)
		runFor(t, b, 2*time.Hour)
		r.wants(t, 500)
		if largest != outbox.DefaultBatch {
			t.Errorf("the largest batch had %d items", largest)
		}
	})
}

// One bad item does not block the others. It can be read, also after a restart, and sent again.
func TestPermanentError(t *testing.T) {
	withAndWithoutDir(t, func(t *testing.T, o outbox.Options) {
		var r receiver
		calls := 0
		send := r.refusing(fmt.Errorf("posting: %w", outbox.Permanent(errInvalid)), "item 42")
		o.Send = func(ctx context.Context, items []outbox.Item) error { calls++; return send(ctx, items) }
		b := open(t, o)
		began := time.Now()
		put(t, b, 0, 500)
		runFor(t, b, time.Millisecond)
		r.wants(t, 500, 42)
		if calls > 5+2*7 {
			t.Errorf("%d calls, want one for each batch, and two for each halving", calls)
		}
		if o.Dir != "" {
			b = reopen(t, b, o)
		}
		letter := deadLetters(t, b, "item 42")[0]
		if letter.Reason != "posting: 400 Bad Request" || !letter.At.Equal(began) || b.Len() != 0 {
			t.Errorf("the letter is %+v, and %d items wait", letter, b.Len())
		}

		send = r.send
		r = receiver{}
		if err := b.Requeue(letter.ID); err != nil {
			t.Fatal(err)
		}
		if o.Dir != "" {
			b = reopen(t, b, o)
		}
		deadLetters(t, b)
		if err := b.Requeue(letter.ID); !errors.Is(err, outbox.ErrNotFound) {
			t.Errorf("a second Requeue: %v", err)
		}
		drain(t, b)
		if !slices.Equal(r.got, []string{"item 42"}) || !r.ids[letter.ID] {
			t.Errorf("%q arrived with the IDs %v", r.got, r.ids)
		}
	})
}

// Only the failed items of a batch come again, after the time that the service says.
func TestPartialSuccess(t *testing.T) {
	withAndWithoutDir(t, func(t *testing.T, o outbox.Options) {
		var batches []string
		began := time.Now()
		o.Batch = 5
		o.Send = func(_ context.Context, items []outbox.Item) error {
			batch := ""
			failed := outbox.ItemErrors{}
			for _, item := range items {
				batch += strings.TrimPrefix(string(item.Data), "item ")
			}
			batches = append(batches, batch)
			if len(batches) == 1 {
				failed[items[0].ID] = errors.New("busy")
				failed[items[1].ID] = outbox.Permanent(errInvalid)
				failed[items[2].ID] = nil
				failed[items[3].ID] = &client.DeniedError{Decision: client.Decision{RetryAfter: time.Minute}}
			} else if time.Since(began) < time.Minute {
				t.Error("the outbox did not wait")
			}
			return failed
		}
		b := open(t, o)
		defer b.Close()
		put(t, b, 0, 7)
		runFor(t, b, time.Hour)
		deadLetters(t, b, "item 1")
		if !slices.Equal(batches, []string{"01234", "03", "56"}) || b.Len() != 0 {
			t.Errorf("the batches were %q, and %d items wait", batches, b.Len())
		}
	})
}

// A restart repeats the batch from its first failed item. A dead letter of that batch is not doubled.
func TestRestartAfterAPartialSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outbox.Options{Dir: t.TempDir(), Log: quiet, Send: func(_ context.Context, items []outbox.Item) error {
			failed := outbox.ItemErrors{}
			for _, item := range items {
				failed[item.ID] = map[string]error{"item 1": errors.New("busy"), "item 2": outbox.Permanent(errInvalid)}[string(item.Data)]
			}
			return failed
		}}
		b := open(t, o)
		put(t, b, 0, 4)
		runFor(t, b, time.Second)
		var r receiver
		o.Send = r.refusing(outbox.Permanent(errInvalid), "item 2")
		b = reopen(t, b, o)
		runFor(t, b, time.Second)
		b = reopen(t, b, o)
		defer b.Close()
		deadLetters(t, b, "item 2")
		if !slices.Equal(r.got, []string{"item 1", "item 3"}) {
			t.Errorf("%q arrived after the restart", r.got)
		}
	})
}

func TestItemErrorsWithAWrongKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, outbox.Options{Log: quiet, Send: func(context.Context, []outbox.Item) error { return outbox.ItemErrors{"0": errInvalid} }})
		put(t, b, 0, 3)
		runFor(t, b, time.Minute)
		if b.Len() != 3 {
			t.Errorf("%d items wait, want all 3", b.Len())
		}
	})
}

func TestMaxAttempts(t *testing.T) {
	for name, c := range map[string]struct {
		maxAttempts int
		err         error
		dead        []string
	}{
		"no limit":     {0, errInvalid, nil},
		"a limit":      {3, errInvalid, []string{"item 7"}},
		"only denials": {3, &client.DeniedError{Decision: client.Decision{RetryAfter: time.Second}}, nil},
	} {
		for _, partial := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", partial ", partial), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var r receiver
					o := outbox.Options{Send: r.refusing(c.err, "item 7"), MaxAttempts: c.maxAttempts, Log: quiet}
					if one := o.Send; partial {
						o.Send = func(ctx context.Context, items []outbox.Item) error {
							failed := outbox.ItemErrors{}
							for i, item := range items {
								failed[item.ID] = one(ctx, items[i:i+1])
							}
							return failed
						}
					}
					b := open(t, o)
					put(t, b, 0, 20)
					runFor(t, b, time.Hour)
					deadLetters(t, b, c.dead...)
					if c.dead != nil {
						r.wants(t, 20, 7)
					}
				})
			})
		}
	}
}

// Without room for a dead letter, the outbox loses nothing: it waits until there is room.
func TestDeadLettersAreBounded(t *testing.T) {
	withAndWithoutDir(t, func(t *testing.T, o outbox.Options) {
		var r receiver
		o.MaxDeadBytes = 8 << 10
		o.Send = r.refusing(outbox.Permanent(errInvalid), "item 0", "item 1", "item 2")
		b := open(t, o)
		defer b.Close()
		put(t, b, 0, 4)
		var running sync.WaitGroup
		running.Go(func() { runFor(t, b, time.Hour) })
		synctest.Wait()
		letters := deadLetters(t, b, "item 0", "item 1")
		if b.Len() != 2 {
			t.Errorf("%d items wait, want 2", b.Len())
		}
		if err := b.Discard(letters[0].ID); err != nil {
			t.Error(err)
		}
		running.Wait()
		deadLetters(t, b, "item 1", "item 2")
		if !slices.Equal(r.got, []string{"item 3"}) {
			t.Errorf("%q arrived", r.got)
		}
	})
}

func TestDamagedDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		o := outbox.Options{Dir: t.TempDir(), Log: quiet, Send: r.refusing(outbox.Permanent(errInvalid), "item 0", "item 1")}
		b := open(t, o)
		put(t, b, 0, 2)
		runFor(t, b, time.Second)
		file := filepath.Join(o.Dir, "dead", "00000000000000000001.letter")
		edit(t, file, func(text []byte) []byte { return text[1:] })
		for letter, err := range b.DeadLetters() {
			if err == nil || letter.ID == "" || b.Requeue(letter.ID) == nil {
				t.Errorf("the damaged letter is %+v, %v", letter, err)
			}
			break
		}
		b = reopen(t, b, o)
		defer b.Close()
		deadLetters(t, b, "item 1")
		if _, err := os.Stat(file + ".damaged"); err != nil {
			t.Error(err)
		}
	})
}

// The second call takes over when the first ends.
func TestTwoCallsOfRun(t *testing.T) {
	withAndWithoutDir(t, func(t *testing.T, o outbox.Options) {
		var r receiver
		var sending atomic.Int32
		o.Batch = 1
		o.Send = func(ctx context.Context, items []outbox.Item) error {
			if sending.Add(1) > 1 {
				t.Error("two batches are on their way")
			}
			defer sending.Add(-1)
			time.Sleep(time.Second)
			return r.send(ctx, items)
		}
		b := open(t, o)
		defer b.Close()
		put(t, b, 0, 10)
		var running sync.WaitGroup
		running.Go(func() { runFor(t, b, 3*time.Second) })
		synctest.Wait()
		runFor(t, b, time.Minute)
		running.Wait()
		r.wants(t, 10)
	})
}

func TestCloseEndsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		b := open(t, outbox.Options{Dir: t.TempDir(), Send: r.send})
		time.AfterFunc(time.Second, func() { _ = b.Close() })
		if err := b.Run(t.Context()); !errors.Is(err, os.ErrClosed) {
			t.Errorf("Run: %v", err)
		}
		if _, err := b.Put(nil); !errors.Is(err, os.ErrClosed) {
			t.Errorf("Put: %v", err)
		}
	})
}
