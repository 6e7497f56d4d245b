package extproc

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// maxMessage is the size in bytes above which a message is refused unread. After a wait, Envoy sends its whole
	// buffer as one message. By default, that has up to envoyBuffer.
	maxMessage  = 64 << 20
	envoyBuffer = 17 << 20

	// largeMessage is how many bytes gRPC accepts for a stream that is not read, see package rls. Only largeAtOnce
	// longer messages are received at a time, which bounds their memory and leaves room on the connection.
	largeMessage = 64 << 10
	largeAtOnce  = 4

	// messageBytes is the size of a body that takes as long to read as a message takes to answer.
	messageBytes = 1 << 10

	// longBurst is the number of bytes from which on streams are equal. Otherwise each new upload would stop the older ones.
	longBurst = 1 << 20

	// pause is how long a read takes at least if its stream had nothing waiting.
	pause = 250 * time.Microsecond

	// catchUp is how much of a stream's delay is forgotten after a pause, or after envoyBuffer bytes. Flow control can look like
	// a pause. Larger: a few of those hide a backlog until Envoy times out. Smaller: a socket recovers more slowly from a delay.
	catchUp = 400 * time.Millisecond
)

// transport is gRPC's own side of a stream. Unlike RecvMsg, it shows that a message has begun to arrive, and its size.
// Without that, a message that is stuck behind others would look like a client that has paused.
type transport interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

var (
	errBacklog    = errors.New("the message cannot be read in time")
	errUnreadable = errors.New("the message is compressed or malformed")
)

// arrival is a message after the request's headers.
type arrival struct {
	message
	err error // if it is not nil, there is no message, and none follows

	began  time.Time // when its first bytes were read
	behind time.Time // no message that is still to be read was sent much earlier
	bytes  int       // that its stream has sent without a pause, up to longBurst
	room   *queue    // in which it has a turn, or nil
}

// release frees the room of a large message. Only the first call has an effect.
func (a *arrival) release() {
	if a.room != nil {
		a.room.leave()
		a.room = nil
	}
}

// receiver reads the messages of one stream.
type receiver struct {
	from      transport
	large     *queue
	deadlines *deadlines

	// These describe the messages that have followed each other without a pause.
	burst  int // bytes, with messageBytes for each
	behind time.Time
	since  int // bytes since behind has last moved
}

// receiveAll delivers the messages of a stream, up to one with an error. Only the return of the handler can interrupt a
// read, so it needs a goroutine of its own.
func receiveAll(ctx context.Context, large *queue, d *deadlines) <-chan *arrival {
	arrivals := make(chan *arrival)
	r := receiver{from: grpc.ServerTransportStreamFromContext(ctx).(transport), large: large, deadlines: d}
	go func() {
		defer panics.Recover()
		defer close(arrivals)
		for more := true; more; {
			a := new(arrival)
			a.err = r.receive(ctx, a)
			more = a.err == nil
			select {
			case arrivals <- a:
			case <-ctx.Done():
				a.release()
				return
			}
		}
	}()
	return arrivals
}

func (r *receiver) receive(ctx context.Context, a *arrival) error {
	var header [5]byte // whether the message is compressed, and its size
	asked := time.Now()
	if err := r.from.ReadMessageHeader(header[:]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(header[1:]))
	r.note(a, asked, size)
	switch {
	case header[0] != 0:
		return errUnreadable
	case size > maxMessage:
		return errBacklog
	case size > largeMessage:
		return r.receiveLarge(ctx, a, size)
	}
	return r.read(&a.message, size)
}

// note describes a message that has begun to arrive.
func (r *receiver) note(a *arrival, asked time.Time, size int) {
	a.began = time.Now()
	paused := a.began.Sub(asked) >= pause
	if paused {
		r.burst = 0
	}
	if r.behind.IsZero() {
		r.behind = a.began
	} else if paused || r.since > envoyBuffer {
		delay := max(0, asked.Sub(r.behind)-catchUp)
		r.behind = a.began.Add(-delay)
		r.since = 0
	}
	r.burst += size + messageBytes
	r.since += size
	a.behind = r.behind
	a.bytes = min(r.burst, longBurst)
}

// receiveLarge reads a message when there is room for it, and gives up before Envoy does.
func (r *receiver) receiveLarge(ctx context.Context, a *arrival, size int) error {
	deadline := r.deadlines.of(a, a.began)
	if !r.large.enter(ctx, a.bytes, deadline) {
		return errBacklog
	}
	a.room = r.large
	m := new(message)
	done := make(chan error, 1)
	go func() {
		defer panics.Recover()
		done <- r.read(m, size)
	}()
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case err := <-done:
		a.message = *m
		return err
	case <-timer.C:
		return errBacklog
	}
}

func (r *receiver) read(m *message, size int) error {
	data, err := r.from.Read(size)
	if err != nil {
		return err
	}
	defer data.Free()
	if m.Decode(data.Materialize()) != nil {
		return errUnreadable
	}
	return nil
}
