package transport

// maxIdleBytes is the size of the largest buffer that an empty queue keeps. A peer on TCP has six queues.
const maxIdleBytes = MaxFrame

// queue holds frames in one buffer. The zero value is empty.
type queue struct {
	bytes []byte // all frames, one after the other
	sizes []int
}

// add appends a copy of a frame.
func (q *queue) add(frame []byte) {
	q.bytes = append(q.bytes, frame...)
	q.sizes = append(q.sizes, len(frame))
}

// frames yields the frames in order.
func (q *queue) frames(yield func([]byte) bool) {
	rest := q.bytes
	for _, size := range q.sizes {
		if !yield(rest[:size:size]) {
			return
		}
		rest = rest[size:]
	}
}

// reset removes all frames.
func (q *queue) reset() {
	*q = queue{q.bytes[:0], q.sizes[:0]}
	if cap(q.bytes) > maxIdleBytes {
		*q = queue{}
	}
}
