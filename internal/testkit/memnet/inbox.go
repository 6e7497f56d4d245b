package memnet

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// socketDelay is how long data travels between two sockets. It is not 0, so that time passes for a caller that repeats a call.
const socketDelay = 100 * time.Microsecond

// parcel is a datagram, a part of a stream, or a new connection.
type parcel struct {
	data    []byte
	from    netip.AddrPort // of a datagram
	conn    *conn          // for a listener
	end     bool           // the sender has closed the stream
	arrives time.Time
}

// inbox has the parcels for one socket, in order. It has no limit, so a sender never waits.
type inbox struct {
	mu       sync.Mutex
	parcels  []parcel
	deadline time.Time // zero means none
	closed   bool
	changed  chan struct{} // closed at the next change; nil while no receiver waits
}

// change runs f under the lock, and wakes the receivers.
func (in *inbox) change(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f()
	if in.changed != nil {
		close(in.changed)
		in.changed = nil
	}
}

// put adds a parcel, unless the inbox is closed.
func (in *inbox) put(p parcel) (added bool) {
	p.arrives = time.Now().Add(socketDelay)
	in.change(func() {
		added = !in.closed
		if added {
			in.parcels = append(in.parcels, p)
		}
	})
	return added
}

// close returns the parcels that are still in the inbox.
func (in *inbox) close() (left []parcel) {
	in.change(func() {
		left = in.parcels
		in.parcels = nil
		in.closed = true
	})
	return left
}

// SetReadDeadline also applies to a read that already waits.
func (in *inbox) SetReadDeadline(t time.Time) error {
	in.change(func() { in.deadline = t })
	return nil
}

// Readable reports whether a parcel has arrived.
func (in *inbox) Readable() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.hasArrived()
}

func (in *inbox) hasArrived() bool {
	return len(in.parcels) > 0 && !time.Now().Before(in.parcels[0].arrives)
}

// take waits for the next parcel and passes it to use. The parcel stays in the inbox unless use reports that it is used up.
func (in *inbox) take(use func(*parcel) (usedUp bool)) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	for {
		switch {
		case in.closed:
			return net.ErrClosed
		case !in.deadline.IsZero() && !time.Now().Before(in.deadline):
			return os.ErrDeadlineExceeded
		case in.hasArrived():
			if use(&in.parcels[0]) {
				in.parcels = in.parcels[1:]
			}
			return nil
		}
		in.awaitChange()
	}
}

// awaitChange releases the lock until the inbox changes, a parcel arrives, or the deadline passes.
func (in *inbox) awaitChange() {
	next := in.deadline
	if len(in.parcels) > 0 && (next.IsZero() || in.parcels[0].arrives.Before(next)) {
		next = in.parcels[0].arrives
	}
	var due <-chan time.Time
	if !next.IsZero() {
		due = time.After(time.Until(next))
	}
	if in.changed == nil {
		in.changed = make(chan struct{})
	}
	changed := in.changed
	in.mu.Unlock()
	defer in.mu.Lock()
	select {
	case <-changed:
	case <-due:
	}
}
