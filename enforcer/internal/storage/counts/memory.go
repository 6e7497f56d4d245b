package counts

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
)

// MemoryDisk is a volume for simulations. It has only what Store.Write has completed, so to simulate
// a crash, drop the Store and call OpenMemory again. The zero value is an empty volume.
type MemoryDisk struct {
	mu    sync.Mutex
	files map[string]*memoryFile

	isDetached bool
}

type memoryFile struct {
	disk    *MemoryDisk
	buckets map[string]map[string][]byte // the values are immutable
}

// Clone returns a snapshot of the volume.
func (d *MemoryDisk) Clone() *MemoryDisk {
	d.mu.Lock()
	defer d.mu.Unlock()
	clone := &MemoryDisk{}
	for name, f := range d.files {
		for bucket, values := range clone.create(name).buckets {
			maps.Copy(values, f.buckets[bucket])
		}
	}
	return clone
}

// Detach says whether the files cannot be opened, like those of a volume that is not mounted yet.
func (d *MemoryDisk) Detach(isDetached bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isDetached = isDetached
}

func (d *MemoryDisk) create(name string) *memoryFile {
	f := &memoryFile{disk: d, buckets: map[string]map[string][]byte{}}
	for _, bucket := range buckets {
		f.buckets[bucket] = map[string][]byte{}
	}
	if d.files == nil {
		d.files = map[string]*memoryFile{}
	}
	d.files[name] = f
	return f
}

func (d *MemoryDisk) open(name string) (file, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isDetached {
		return nil, errors.New("the volume is not mounted")
	}
	if f := d.files[name]; f != nil {
		return f, nil
	}
	return d.create(name), nil
}

func (*MemoryDisk) shared([16]byte, func(file, *meta) error) ([]string, error) { return nil, nil }

func (d *MemoryDisk) setAside(name, suffix string) (string, error) {
	return renameAside(d, name, suffix)
}

func (d *MemoryDisk) earlier(name string, keys [16]byte) string { return renamedEarlier(d, name, keys) }

func (d *MemoryDisk) placesWith(prefix string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.files)), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func (d *MemoryDisk) rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[to] = d.files[from]
	delete(d.files, from)
	return nil
}

func (d *MemoryDisk) exists(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.files[name] != nil
}

func (f *memoryFile) each(bucket string, read func(key, value []byte)) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(f.buckets[bucket])) {
		read([]byte(key), f.buckets[bucket][key])
	}
	return nil
}

func (f *memoryFile) write(b *batch) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	err := b.each(func(bucket string, key, value []byte) error {
		f.buckets[bucket][string(key)] = value
		if value == nil {
			delete(f.buckets[bucket], string(key))
		}
		return nil
	})
	first := string(logKey(b.deleteLog))
	maps.DeleteFunc(f.buckets[b.in.log], func(key string, _ []byte) bool { return key < first })
	if b.dropsCounts {
		clear(f.buckets[plainLog.log])
		clear(f.buckets[plainLog.parts])
	}
	return err
}

func (f *memoryFile) release() error { return nil }

func (f *memoryFile) size() int64 { return 0 }

func (f *memoryFile) close() error { return nil }
