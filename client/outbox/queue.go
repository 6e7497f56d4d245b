package outbox

import (
	"cmp"
	"os"
	"slices"
	"sync"
)

// amount is a number of items, and their size in bytes.
type amount struct {
	items int
	bytes int64
}

func (a *amount) add(item *Item) {
	a.items++
	a.bytes += item.size
}

func (a amount) minus(b amount) amount { return amount{a.items - b.items, a.bytes - b.bytes} }

// queue has the items that wait. It is safe for concurrent use, but only one goroutine may call peek
// and remove.
type queue struct {
	added chan struct{} // has room for one

	mu      sync.Mutex
	store   *store // nil without a folder
	closed  bool
	front   []Item // the next items to send, by number; the others are only in the store
	waiting amount // all items
	last    uint64 // number of the newest item
}

func openQueue(o *Options) (*queue, error) {
	q := &queue{added: make(chan struct{}, 1)}
	if o.Dir == "" {
		return q, nil
	}
	var err error
	if q.store, q.last, err = openStore(o); err != nil {
		return nil, err
	}
	for _, s := range q.store.segments {
		q.waiting.items += s.unread.items
		q.waiting.bytes += s.unread.bytes
	}
	return q, nil
}

// add appends a copy of an item. It returns ErrFull if the queue would have more than maxBytes.
func (q *queue) add(item Item, maxBytes int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return os.ErrClosed
	}
	item.number = q.last + 1
	item.size = max(1, int64(len(item.Data)))
	var line []byte
	if q.store != nil {
		line = appendLine(nil, recordOf(&item))
		item.size = int64(len(line))
	}
	if item.size > maxBytes-q.waiting.bytes {
		return ErrFull
	}
	if q.store == nil {
		item.Data = slices.Clone(item.Data)
		q.front = append(q.front, item)
	} else if err := q.store.add(&item, line); err != nil {
		return err
	}
	q.last++
	q.waiting.add(&item)
	notify(q.added)
	return nil
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.items
}

// peek returns the first items, at most n.
func (q *queue) peek(n int) ([]Item, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.front) == 0 && q.waiting.items > 0 && !q.closed {
		if err := q.load(); err != nil {
			return nil, err
		}
	}
	if q.closed {
		return nil, nil
	}
	return slices.Clone(q.front[:min(n, len(q.front))]), nil
}

// load fills the front from the store. It releases the lock while it reads, so that Put does not wait.
func (q *queue) load() error {
	s := q.store.firstUnread()
	snapshot := *s
	q.mu.Unlock()
	part, err := snapshot.read(q.store.loaded, q.store.log)
	q.mu.Lock()
	if err != nil {
		return err
	}
	q.store.advance(s, &part)
	q.front = part.items
	q.waiting = q.waiting.minus(part.lost)
	return nil
}

// remove removes items of the front. They must be sorted by number.
func (q *queue) remove(items []Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	byNumber := func(item Item, number uint64) int { return cmp.Compare(item.number, number) }
	var removed amount
	for i := range items {
		// Moving the earlier items is cheap, because they are only the failed ones of one batch.
		at, _ := slices.BinarySearchFunc(q.front, items[i].number, byNumber)
		copy(q.front[1:], q.front[:at])
		q.front[0] = Item{} // frees the data
		q.front = q.front[1:]
		removed.add(&items[i])
	}
	q.waiting = q.waiting.minus(removed)
	switch {
	case q.store == nil || q.closed:
	case len(q.front) > 0:
		q.store.markSent(q.front[0].number - 1)
	default:
		q.store.markSent(q.store.loaded)
	}
}

func (q *queue) close() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.store == nil || q.closed {
		return nil
	}
	q.closed = true
	return q.store.close()
}
