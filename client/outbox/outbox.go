// Package outbox keeps data for a service that has no capacity now, and sends it later.
//
// Put accepts an item, and Run sends the items in the same order, as fast as the service takes them.
// With a folder, an accepted item survives a crash of the program, and then arrives at least once. The
// receiver recognises a repeated item by its ID.
//
// An item that the service will never accept becomes a [DeadLetter], so that it does not block the
// others. Options.Send reports such items with [Permanent] or [ItemErrors].
package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
)

// The defaults of Options.
const (
	DefaultMaxBytes     = 1 << 30 // with a folder; without, a sixteenth
	DefaultMaxDeadBytes = 64 << 20
	DefaultBatch        = 100
)

// ErrFull means that the outbox has Options.MaxBytes of items that wait. Nothing was stored.
var ErrFull = errors.New("the outbox is full: try again later, or raise Options.MaxBytes")

// Item is something to send.
type Item struct {
	ID   string
	Data []byte

	number uint64 // position in the queue, from 1
	size   int64  // bytes that count towards Options.MaxBytes
}

// Options configure an Outbox. Send is required.
type Options struct {
	// Send sends some items. If it returns an error, the same items come again: after a pause, or
	// after the time in a *client.DeniedError. It returns Permanent if repeating cannot help, and
	// ItemErrors if the service has accepted some of the items.
	Send func(context.Context, []Item) error

	// Wait waits until the service has capacity for n items. By default, nothing waits. If n is more
	// than the limit ever admits at once, Wait must return an error, as client.Client.WaitN and
	// rate.Limiter.WaitN do. The outbox then sends smaller batches.
	Wait func(ctx context.Context, n int) error

	// Dir is a folder for the items. Only one Outbox may use it. Without a folder, the items are lost
	// when the program ends.
	Dir string

	// Sync makes Put wait until the item is on the disk. It then also survives a power cut.
	Sync bool

	// MaxBytes is the highest size of all items that wait. With a folder, an item counts with its size
	// on the disk: four thirds of its data, and about 60 bytes. The default is DefaultMaxBytes.
	MaxBytes int64

	// MaxDeadBytes is the highest size of all dead letters. Each counts with at least 4 KiB. If the
	// next one does not fit, sending stops until Requeue or Discard makes room, so that no item is
	// lost. The default is DefaultMaxDeadBytes.
	MaxDeadBytes int64

	// MaxAttempts is the number of failed calls of Send after which an error counts as permanent. A
	// *client.DeniedError does not count, and the count restarts with Run. The default is no limit,
	// because a long outage would otherwise turn good items into dead letters.
	MaxAttempts int

	// Batch is the highest number of items in one call of Send. The default is DefaultBatch.
	Batch int

	// Log receives failed calls, dead letters and problems with files. The default is slog.Default().
	Log *slog.Logger
}

// complete checks the options, and fills in the defaults.
func (o *Options) complete() error {
	if o.Send == nil {
		return errors.New("Options.Send is nil: set the function that sends the items")
	}
	for name, value := range map[string]int64{
		"MaxBytes": o.MaxBytes, "MaxDeadBytes": o.MaxDeadBytes, "MaxAttempts": int64(o.MaxAttempts), "Batch": int64(o.Batch),
	} {
		if value < 0 {
			return fmt.Errorf("the option %s is %d: set a positive number, or 0 for the default", name, value)
		}
	}
	if o.Dir == "" {
		o.MaxBytes = cmp.Or(o.MaxBytes, DefaultMaxBytes/16)
	}
	o.MaxBytes = cmp.Or(o.MaxBytes, DefaultMaxBytes)
	o.MaxDeadBytes = cmp.Or(o.MaxDeadBytes, DefaultMaxDeadBytes)
	o.Batch = cmp.Or(o.Batch, DefaultBatch)
	o.Log = cmp.Or(o.Log, slog.Default())
	return nil
}

// Outbox is a queue of items. It is safe for concurrent use.
type Outbox struct {
	options Options
	name    string        // is new for each Outbox, so that no other one has the same IDs
	lastID  atomic.Uint64 // the number in the newest ID

	queue *queue
	dead  *deadLetters

	running chan struct{} // has an element while Run sends
	closed  context.Context
	close   context.CancelFunc
}

// Open returns an Outbox with the items in its folder. It skips what it cannot read, and keeps a copy
// in a file that ends with .damaged.
func Open(o Options) (*Outbox, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	var name [8]byte
	_, _ = rand.Read(name[:]) // never fails
	b := &Outbox{options: o, name: hex.EncodeToString(name[:]), running: make(chan struct{}, 1)}
	var err error
	if b.queue, err = openQueue(&b.options); err != nil {
		return nil, b.inFolder(err)
	}
	if b.dead, err = openDeadLetters(&b.options); err != nil {
		return nil, b.inFolder(errors.Join(err, b.queue.close()))
	}
	b.closed, b.close = context.WithCancel(context.Background())
	return b, nil
}

// inFolder adds the name of the folder to an error of a file.
func (b *Outbox) inFolder(err error) error {
	if err == nil || errors.Is(err, ErrFull) || errors.Is(err, ErrNotFound) {
		return err
	}
	return fmt.Errorf("outbox %s: %w", b.options.Dir, err)
}

// Put adds an item, and returns its ID. After an error, the item was not accepted.
func (b *Outbox) Put(data []byte) (id string, err error) {
	id = b.name + "-" + strconv.FormatUint(b.lastID.Add(1), 10)
	if err := b.queue.add(Item{ID: id, Data: data}, b.options.MaxBytes); err != nil {
		return "", b.inFolder(err)
	}
	return id, nil
}

// Len returns how many items wait. Dead letters do not count.
func (b *Outbox) Len() int { return b.queue.len() }

// Close closes the folder, if there is one. Call it after Run has returned. Otherwise Run returns an
// error, and the next Outbox repeats the batch that was on its way.
func (b *Outbox) Close() error {
	if b.options.Dir == "" {
		return nil
	}
	defer b.close() // last, so that Put fails as soon as Run has returned
	b.dead.close()
	return b.queue.close()
}

// notify wakes the goroutine that waits for a channel with room for one element.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
