package transport

import (
	"net/netip"
	"sync"
)

// maxInboxBytes is how far the reader of a stream may be ahead of the node.
const maxInboxBytes = 128 << 10

// inbox passes the frames of one stream to the driver, which takes all that have arrived. A busy enforcer gives the
// driver a turn only every few milliseconds, so one frame for each turn would not keep up.
type inbox struct {
	from  netip.AddrPort
	taken chan struct{} // of size 1; filled when the driver has emptied the queue

	mu     sync.Mutex // guards queued
	queued queue

	spare queue // only the driver uses it
}

// put queues a frame, and waits while the inbox is full. It returns false if the driver has ended.
func (in *inbox) put(t *Transport, frame []byte) bool {
	in.mu.Lock()
	in.queued.add(frame)
	isFirst := len(in.queued.sizes) == 1
	in.mu.Unlock()
	if isFirst && !t.enqueue(in.deliver) {
		return false
	}
	for in.isFull() {
		select {
		case <-in.taken:
		case <-t.ended:
			return false
		}
	}
	return true
}

func (in *inbox) isFull() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.queued.bytes) >= maxInboxBytes
}

// deliver is the driver's task that passes the queued frames to the node.
func (in *inbox) deliver(d *driver) {
	in.mu.Lock()
	in.spare, in.queued = in.queued, in.spare
	in.mu.Unlock()
	signal(in.taken)
	for frame := range in.spare.frames {
		d.receive(in.from, frame)
	}
	in.spare.reset()
}
