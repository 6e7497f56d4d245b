package record

// numbering gives small numbers to the values that packed rows share, for as long as a row has them. Values with the same key
// share a number. The zero value is empty.
type numbering[K comparable, V any] struct {
	entries []numbered[K, V]
	numbers map[K]uint32
	free    []uint32
}

type numbered[K comparable, V any] struct {
	key   K
	value V
	rows  int
}

// use returns the number of a value, and counts one more row that has it.
func (t *numbering[K, V]) use(key K, value V) uint32 {
	number, ok := t.find(key)
	if !ok {
		number = t.add(key, value)
	}
	t.entries[number].rows++
	return number
}

// find returns the number of a key. Most shards have only a few rules and writers, and a search is then faster than the map.
func (t *numbering[K, V]) find(key K) (number uint32, ok bool) {
	const few = 8
	if len(t.entries) > few {
		number, ok = t.numbers[key]
		return number, ok
	}
	for i := range t.entries {
		if e := &t.entries[i]; e.rows > 0 && e.key == key {
			return uint32(i), true
		}
	}
	return 0, false
}

func (t *numbering[K, V]) add(key K, value V) uint32 {
	if len(t.free) == 0 {
		t.free = append(t.free, uint32(len(t.entries)))
		t.entries = append(t.entries, numbered[K, V]{})
	}
	if t.numbers == nil {
		t.numbers = map[K]uint32{}
	}
	number := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	t.entries[number] = numbered[K, V]{key: key, value: value}
	t.numbers[key] = number
	return number
}

// release reverses use.
func (t *numbering[K, V]) release(number uint32) {
	e := &t.entries[number]
	e.rows--
	if e.rows == 0 {
		delete(t.numbers, e.key)
		*e = numbered[K, V]{}
		t.free = append(t.free, number)
	}
}
