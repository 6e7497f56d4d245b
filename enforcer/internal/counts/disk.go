package counts

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// disk is where a Store keeps its counts: a file, or a MemoryDisk. A Store never calls it concurrently.
type disk interface {
	// open reads at most maxCounts counts. After an error the disk cannot be written, but the content
	// may still be there.
	open(maxCounts int) (*content, error)

	// write applies all of a batch, or none of it. After an error for which isDamage holds, call open again.
	write(*batch) error

	size() int64 // in bytes
	close() error
}

// batch is one write.
type batch struct {
	number    uint64
	seed      gossip.Seed
	log       []byte               // nil: nothing has changed
	parts     map[int][]byte       // rewritten
	deleteLog uint64               // entries of the log below this number are in the parts
	holds     map[limit.Key][]byte // a nil value deletes the hold
}

// content is what a disk contains. Read all parts into it before the log, and the log in order.
type content struct {
	seed    gossip.Seed
	write   uint64 // number of the last write
	table   *table
	holds   holds
	damaged int  // values that could not be read
	rescued bool // the disk was damaged and is empty now, so everything must be written again

	partWrites [partCount]uint64 // number of the last write in each part
}

func newContent(maxCounts int) *content {
	return &content{table: newTable(maxCounts), holds: newHolds()}
}

func (c *content) readPart(key, value []byte) {
	write, err := decode(value, c.table.set)
	if err != nil || len(key) != 1 {
		c.damaged++
		return
	}
	c.partWrites[key[0]], c.write = write, max(c.write, write)
}

func (c *content) readLog(key, value []byte) {
	if len(key) != 8 {
		c.damaged++
		return
	}
	number := binary.BigEndian.Uint64(key)
	_, err := decode(value, func(k limit.Key, count Count) {
		if number > c.partWrites[partOf(k)] {
			c.table.set(k, count)
		}
	})
	if err != nil {
		c.damaged++
	}
	c.write = max(c.write, number)
}

func (c *content) readHold(key, value []byte) {
	if _, _, err := unseal(value); err != nil || len(key) != 16 {
		c.damaged++
		return
	}
	c.holds.values[limit.Key{Hi: binary.BigEndian.Uint64(key), Lo: binary.BigEndian.Uint64(key[8:])}] = slices.Clone(value)
}

// MemoryDisk is a volume for simulations. It has only what Store.Write has completed, so to simulate
// a crash, drop the Store and call OpenMemory again. The zero value is an empty volume.
type MemoryDisk struct {
	mu    sync.Mutex
	seed  gossip.Seed
	log   map[uint64][]byte
	parts [partCount][]byte
	holds map[limit.Key][]byte
}

// Clone returns a snapshot of the volume.
func (d *MemoryDisk) Clone() *MemoryDisk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &MemoryDisk{seed: d.seed, log: maps.Clone(d.log), parts: d.parts, holds: maps.Clone(d.holds)} // values are immutable
}

func (d *MemoryDisk) open(maxCounts int) (*content, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := newContent(maxCounts)
	c.seed = d.seed
	maps.Copy(c.holds.values, d.holds)
	for part, value := range &d.parts {
		if value != nil {
			c.readPart([]byte{byte(part)}, value)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(d.log)) {
		c.readLog(binary.BigEndian.AppendUint64(nil, number), d.log[number])
	}
	return c, nil
}

func (d *MemoryDisk) write(b *batch) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.log == nil {
		d.log, d.holds = map[uint64][]byte{}, map[limit.Key][]byte{}
	}
	d.seed = b.seed
	if b.log != nil {
		d.log[b.number] = b.log
	}
	for part, value := range b.parts {
		d.parts[part] = value
	}
	for k, value := range b.holds {
		if d.holds[k] = value; value == nil {
			delete(d.holds, k)
		}
	}
	maps.DeleteFunc(d.log, func(number uint64, _ []byte) bool { return number < b.deleteLog })
	return nil
}

func (d *MemoryDisk) size() int64 { return 0 }

func (d *MemoryDisk) close() error { return nil }
